// Package queue keeps every accepted message moving until each of its recipients is settled: delivered, bounced or deleted.
// Package schedule decides what happens next and defines the terms entry, queue, link, hold, site, account and alarm. This
// package does the I/O.
//
// # Terms
//
//   - The categorizer resolves a message's recipients into targets. The stored list of targets is the message's plan. A message
//     without a plan is "unrouted", and waits in the intake at one of its stages, such as directory lookup or routing.
//   - An effect is work that the scheduler asks for, such as a dial. An outcome is what a delivery attempt did for one target.
//     A result is the change to an entry in the spool that follows from outcomes, an expiration or an action.
//   - An [Action] is an operation of an administrator or a mail rule on entries: freeze, thaw, delete or redirect. A note says
//     who froze an entry, when and why.
//   - A filter is a content filter, such as a milter. Only package filter and its types mean the language that selects
//     messages.
//   - Quarantine has two meanings. Suspect mail is frozen because a filter or an inbound check objected (suspect.go). Damaged
//     messages are set aside by the part named quarantine.
//   - The control record stores the freezes and the unfinished actions in the spool.
//   - A report is a delivery status notification. The ledger is the spool's count of how recipients ended.
//   - The owner of a message is the node that has it queued, and a keeper is a node with a second copy. The keeper takes the
//     message over if the owner fails.
//
// # Parts and files
//
// [Runner] embeds these parts, listed in the order in which a message meets them:
//
//   - intake holds the unrouted messages (intake.go, stage.go), and planner queues them (categorize.go, plan.go).
//   - dispatcher calls the scheduler and performs its effects (dispatcher.go, connection.go).
//   - settler turns outcomes, expirations and actions into results (outcome.go, action_settle.go, suspect.go).
//   - A round collects the results that share a report (round.go, round_split.go, round_report.go).
//   - committer writes the results (commit.go), and the receipts that are owed for earlier deliveries (receipt.go, receipt_note.go).
//   - delay_notice.go lets a stuck delay notice wait for its message, and drops it if the message leaves.
//   - departures.go remembers whether that message has only moved sideways to another node.
//   - webhooks.go turns results into delivery events, which are written with them.
//   - quarantine sets aside messages that are unreadable or cause crashes (quarantine.go, crash.go).
//   - ruleSet has the mail rules (rules.go, require.go, recall.go), and controlRecord the control record (control.go, pending.go, unrouted.go).
//   - block.go has the blocks of clients, which the control record stores, and block_hold.go holds their mail.
//   - reader lists, searches, samples and forecasts (list.go, search.go, sample.go, forecast.go).
//
// [Runner.Act] applies an action, and an actionRun is the state of one such call (action.go, action_pass.go, action_choose.go).
// The rules share one pass over the spool, and so do the blocks (action_together.go). For second copies, [Progress] describes a
// message's state, [Runner.Inherit] continues from that state at the keeper, and [Runner.Relinquish] removes the message at the old owner.
//
// # Locks
//
// Each part has its own lock. Locks are taken in this order: ruleSet or quarantine, controlRecord, dispatcher, actionRun,
// pendingActions. All remaining locks are held only briefly, and no lock is taken under them.
//
// # Commits
//
// One goroutine commits the results of all connections, so that many share a sync. No outcome is written before its
// report, or without a note that its receipt is owed. A crash repeats only the deliveries in flight, the few whose results were
// not yet synced, and the failed attempts of open rounds.
package queue
