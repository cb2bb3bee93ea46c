// Package spool stores accepted messages durably until every recipient is delivered or has failed. It
// handles bytes, keys and message IDs, and knows nothing of SMTP.
//
// A spool is a folder with one Pebble database (the store), and a file for each body that is larger than a chunk of
// 256 KiB. Pebble appends each batch to its log, holds it in a memtable, and later writes it to tables, which consist
// of checksummed blocks. Accept, Settle and Remove return once their change is durable; concurrent calls share a sync.
//
// An accepted message is submitted until the caller stores its plan, the result of routing. A target is one destination in
// the plan, and an outcome is a target's latest delivery result. An entry is a message's place in one queue, and its tag
// says which targets it covers. To settle an entry is to record a delivery attempt; a message without entries left is
// finished and deleted. A report is a message, such as a bounce, that is stored atomically with the change that caused it.
// The ledger counts mail in and out; a line is one of its categories, and a posting adds to a line. Unreadable messages are
// set aside in quarantine. Envelopes, plans, outcomes and tags are opaque to this package. So are the control record, one
// value in which the queue stores administrators' standing actions, and notes, which are key-value pairs that the caller
// stores beside the messages.
//
// Each Open has an epoch, which counts up, and a run, which is random. A [Mark] is a run and a counter, and names a
// position in the write history. The ledger's totals are split into 16 stripes, so that writers do not contend for one key.
// The file FORMAT has the spool's format version and identity.
//
// [Spool] (spool.go, types.go) consists of these parts, each with its own state and lock:
//
//	store       store.go, failure.go, keys.go   reads and writes Pebble until it is closed or the disk fails
//	sharedSync  shared_sync.go                  lets settlements and notes use the sync of the next accept
//	messages    messages.go                     caches and locks messages
//	writer      change.go, accept.go, plan.go,  changes messages, with one batch for each call
//	            settle.go, delete.go, transfer.go, notes.go
//	lists       lists.go, scan_damaged.go       lists messages, queues and entries
//	bodies      body.go, body_file.go           streams message content in and out
//	quarantine  quarantine.go                   tracks the quarantined messages
//	ledger      ledger.go, ledger_audit.go      counts the mail that came in and left
//	marks       marks.go                        lets other nodes detect that the spool was rolled back
//	counts      counts.go                       counts the current contents, for Stats
//	space       space.go                        watches free disk space
//	orphans     orphans.go                      deletes bodies that belong to no message
//	folder      folder.go, identity.go          creates, opens and migrates the store
//	repairer    repair*.go                      repairs damaged tables during Open
//	compactor   compaction.go                   handles errors in Pebble's compactions
//	tidier      compaction.go, erase.go         frees disk space and erases finished mail while no mail arrives
//
// Package disk is the file system under Pebble, and package salvage reads damaged tables.
//
// # Keys
//
//	0x00 "epoch"               how often the spool was opened           4 octets
//	0x00 "format"              the format of all keys; absent: 1        4 octets (folder.go)
//	0x00 "ledger" stripe       one part of the ledger's totals          sums by line (ledger.go)
//	0x00 "since"               the ledger's last epoch and start time   12 octets
//	0x00 "control"             the control record (SetControl)          caller's octets
//	0x00 "controllost"         that record was in a lost block          -
//	0x00 "reclaim" message     there may be orphaned bodies             -
//	0x00 "mark" run            the last mark of one Open                8 octets (marks.go)
//	0x00 "note" key            a note (notes.go)                        caller's octets
//	'b' body chunk             256 KiB of a body, the last one less     octets of the body
//	'm' message 'e'            the envelope                             flags, body, chunks, size, file, caller's octets
//	'm' message 'o' target     the last outcome of a target             caller's octets
//	'm' message 'p'            the plan                                 caller's octets
//	'm' message 'q' due queue  the message is in that queue             the entry's tag
//	'o' body                   an open body: format 1, no envelope yet  -
//	'q' queue due message      an entry of a queue                      the entry's tag
//	'r' body message           an envelope of a shared body             -
//	's' message                submitted: accepted and not planned      -
//	'x' message                in quarantine                            entries with their tags, caller's octets
//
// The ledger changes in the batch of what it counts, by Pebble's Merge, so it is
// right after every crash; Audit and Check compare it with the messages.
//
// The caller chooses a message's ID (16 octets). The spool chooses a body's ID: the epoch and a number (12 octets).
// Numbers are big-endian and queue names are terminated, so keys sort by both (keys.go). A body of one chunk is in the
// store and a larger one is in a file, except that large bodies from format 1 stay in the store as several chunks.
//
// # States
//
// Every key of a message belongs to exactly one of these states; the tests read all keys to verify that.
//
//	state       keys                                        entered by
//	absent      none
//	streaming   none; a file if it is large                 Body.Write
//	submitted   b or a file, m.e, s; r if the body is shared  Accept, or as a report of Plan, Settle, Remove
//	planned     as before without s; m.p, m.q and q (pairs),  Plan
//	            m.o
//	quarantine  as submitted or planned, with x in place      SetAside
//	            of s, or of some of the q (m.q stays)
//
// # Transitions
//
// Each transition is one batch, so a crash leaves the state before it or after it. The log is written
// in order, so a batch is durable once it or any later batch is synced. The table shows each
// transition's [FaultPoints], what a crash there may leave, and how that is repaired.
//
//	transition               points                    a crash leaves            repaired by
//	(nothing) -> store       open.created, .marked     a store without FORMAT    Open begins again: nothing was accepted yet
//	absent -> streaming      body.chunk, .written      an unreferenced file      Open removes it in the background
//	streaming -> absent      body.discarded            the same                  the same
//	streaming -> submitted   accept.begin              the same; no 250 was sent the same
//	                         body.synced               the same                  the same
//	                         accept.synced             submitted, unanswered     nothing: the client resends, a duplicate
//	                                                                             (RFC 5321 section 4.2.5 accepts it)
//	submitted -> planned     plan.begin, .applied      submitted or planned      the queue plans again what Submitted lists
//	planned -> planned       settle.begin, .applied    the entry before or       the queue attempts again: the peer may get a
//	                         settle.synced             after the attempt         duplicate, never nothing
//	planned -> absent        the same                  planned or absent         the same
//	any -> absent            remove.begin, .applied    before or after           the administrator sees it and asks again
//	                         remove.synced
//	any <-> quarantine       aside.begin, .synced      before or after           the queue meets it again; the administrator sees it
//	absent <-> submitted     transfer.begin, .synced   before or after           the caller, by its notes
//	'o' key -> absent        sweep.begin, .done        before or after           the next Open
//	(no change of state)     erase.begin, .files,      text of finished mail     the first pause after the next Open
//	                         .logs, .done
//
// A plan is not synced, because losing it is harmless: no visible effect (a 250, a settled recipient,
// a report) can be durable without the plan that precedes it in the log. Body files are not in the
// log, so each is synced before the batch with its envelope.
//
// Messages of one Accept may share a body, which is deleted with the last of its r keys. Unreferenced files
// are kept as long as any envelope is unreadable, because that envelope may refer to one of them.
//
// # Deletion
//
// Except for outcomes, quarantine records and keys that begin with 0x00, a key is never set twice without a deletion
// in between. Pebble's SingleDelete requires that. In return a key and its deletion cancel out, so mail that is
// delivered within the life of a memtable reaches the log but never a table. Calls check a message's state under its
// lock before they set or delete a key. Pebble reports violations, and the tests fail on such a report.
//
// # Locks
//
// Locks are taken in this order:
//
//  1. tidier.mu, which is taken only with TryLock
//  2. the shards of messages, ascending
//  3. messages.references, or marks.mu
//  4. Pebble's own locks
//  5. scheduler.mu (the scheduler of compactions), which is released while Pebble is called
//  6. all others: quarantine, counts, space, orphans, sharedSync, files of bodies. Nothing else is locked,
//     and no disk is waited for, while one of these is held, except for space.mu, which is taken only with TryLock.
//
// A shard may stay locked for as long as the disk is full. Calls that only read therefore try the lock, and read from disk
// if they do not get it. store.pins makes Close wait for background jobs and snapshots: they read-lock it with TryRLock,
// and Close locks it permanently.
//
// # Full and failing disks
//
// New mail is refused with [ErrFull] while less than Options.MinFree is free. This reserve is for tables and for
// settling accepted mail. If other programs fill the disk anyway, Pebble sees no error: package disk retries its
// writes until there is room. New calls get ErrFull at once, but calls in progress wait. An Accept may therefore last
// as long as the disk is full, and a client that gives up may send again a message that is accepted after all.
//
// Any other failed write to the log cannot be retried safely, nor can any failed sync of it (which on
// some file systems includes lack of room). The spool has then failed ([ErrFailed], Spool.Failed) and
// its disk is frozen: reads work, writes fail, no call waits, and only a new process can reopen the
// folder (failure.go). Close does not wait for Pebble then, whose goroutines stay until the process
// ends. No acknowledged mail is lost. A failed write of a table is retried a limited number of times.
//
// A disk that does not answer for Options.DiskTimeout fails in the same way, also during Open. System calls that wait
// for it stay blocked until the process ends. A failed Open leaks Pebble's goroutines if it had written a table.
//
// # Damage
//
// An unreadable block affects only the messages in it: calls for them return [ErrCorrupt] and
// spool_corrupt is logged. The queue then quarantines them (Spool.SetAside) for an administrator.
// Unreadable lists are computed from the messages (lists.go).
//
// A table with such a block is no longer compacted (spool_merging_stalled) until the next Open repairs it.
// repair.go describes the steps and their crash safety, and repair_keys.go how lost keys are restored.
// [Spool.Check] (check.go) reads everything and reports the damage; with Options.ReadOnly it changes nothing.
//
// # Memory
//
// A spool uses at most four memtables (Options.MemTable each), a block cache of 32 MiB, a cache of up
// to 131,072 recently used messages (about 200 octets each), one counter for each non-empty queue, and
// one chunk for each body that is being written or read. An annex has smaller caches; see also Options.ForMemory.
package spool
