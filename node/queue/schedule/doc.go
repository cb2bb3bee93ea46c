// Package schedule decides which queued message is sent when, and over which connection.
//
// The package is pure: it has no I/O, locks, clock or goroutines. The caller tells the [Scheduler] what has happened and at
// what time (Unix ms), and the scheduler answers with [Effect]s such as "dial" or "read more from disk". Package queue
// performs them.
//
// # Terms
//
//   - An entry ([Ref]) is one message in one queue, with some of its recipients. It is in flight from when a connection or an
//     effect takes it until its result is written. An [Action] on it, such as freeze or delete, waits until then.
//   - A queue holds the entries of one [ondisk.Key]: mainly a final destination, a class, and the routing groups already visited.
//   - A link is a next hop, with the queues that are routed over it now, its connections and its retry state.
//   - A connector is a configured route out of the routing group, and its bridgeheads are the nodes that send over it.
//   - A site is the links that lead to the same mail hosts, and that share limits. An account is a set of limits at a provider.
//   - A client is the login or the host that handed a message to the organisation. A lane is its mail in one queue.
//   - "Held" has three meanings. [ondisk.Key].Hold marks frozen messages. [ondisk.Key].Held marks mail for later delivery (RFC 4865),
//     and delay notices that wait. A provider hold defers mail that a smart host has refused.
//
// # Memory
//
// The spool stores the key as the queue's name, so a restart or a routing change finds the next hop without reading a message.
//
// Only the window of a queue is in memory: the entries with the smallest (due, ID). It has at most [Limits].Window entries, and
// fewer when all queues together approach the limit for entries in memory, [Limits].Held. Every entry up to the queue's cursor
// is in memory. Entries beyond the cursor are only on disk, except for a few of the newest (reconnect.go), and queue.more is set if there are any. A fill reads more when the
// window runs low. The caller announces a new entry with Reserve before writing it to the spool, and confirms it with Commit
// afterwards, so that a concurrent fill cannot load it twice. On a limited link the window has the first entries of each
// lane instead; see lane.go.
//
// # Connections
//
// Each next hop has an estimate of its times. A message gets another connection if it would wait longer for the open ones
// than opening one takes (demand.go). A connection takes a further message only while its round trip is the limit (underway.go).
// Connections to MX hosts share the slots of the uplink. Clients take turns for those, and at every limit.
//
// # Retries
//
// A failed connection delays its link, not its messages. The link makes a few quick attempts ("glitch retries"), and then
// follows the virtual server's retry intervals. A routing change that moves a queue to the link ends its wait. A message that
// the peer defers is retried at the same intervals on a timer of its own, while the link sends other mail. An entry stores when
// it was deferred, so changed intervals and forced retries also apply to entries on disk. A trouble of the host's own
// adds earlier attempts (recheck.go). Whatever makes mail due early, the retry budget of its next hop must allow the attempt
// (retry_budget.go). The same budget paces the logins at a host that ends its sessions (reconnect.go).
//
// A message that fails outside the cluster goes on to its next exit (failover.go). One whose connection to a node breaks returns to its
// old position. After [Limits].ProblemAfter breaks it is deferred, so that it cannot block other mail. A break counts only if its
// connection was dialled after the last counted break, because one crash ends all connections to a node. A bad message can therefore
// break each open connection once.
// A host that hangs leaves its connections open, so [Scheduler.Doubt] breaks silent connections to a
// host that link state reports as down. [Scheduler.Watch] is the watchdog for mail that is stuck for other reasons.
//
// # Design decisions
//
// The scheduler counts time and not messages, because one scan can fill a slow WAN link for minutes. A connection for
// each message would cost six round trips and an authentication, which providers count. A message behind a slow reply
// is not sent again, because the host may have it already (RFC 1047).
//
// Frozen mail does not expire, because somebody wants to decide about it. The client is not stored with an entry, so turns
// also apply to mail that was queued before a limit was set.
//
// # Packages
//
// These packages own their state, and know nothing of the scheduler. The named files connect them to it.
//
//   - [hold] keeps mail that a provider refuses, and says when that ends: refusal.go, holds.go.
//   - [fair] has the order in which clients take turns: turns.go.
//   - [uplink] has the slots of connections to MX hosts: uplink.go, uplink_wait.go, uplink_yield.go.
//   - [health] judges addresses and links: evidence.go, stall.go, judged.go, probes.go.
//   - [quota] counts the mail of each account: account*.go, usage.go, reserve.go.
//
// # Parts and files
//
// Scheduler embeds its parts. A method that needs only one part belongs to that part, and the methods of Scheduler itself
// are the events that change several.
//
//   - entries has the queues and their entries: entry.go, queue.go, lane.go, take.go, action.go. Package ondisk has the stored formats.
//   - connections has the links, connections and limits: link.go, due.go, pool.go, connection.go, rest.go, limits.go, concurrency.go,
//     opening.go, trigger.go; estimate.go, demand.go and underway.go for the times.
//   - policies has the retry policies, sites, accounts and provider holds: policy.go, backoff.go, recheck.go; site.go, slowdown.go,
//     bandwidth.go.
//   - ages corrects ages for clock steps (clockstep.go). The part deadlines embeds ages and policies, and computes when an
//     entry causes a delay notice or expires (late.go).
//   - freezes has the freezes (freeze.go, freeze_expiry.go), and effects has the output and the timers (effect.go, timers.go).
//
// [Scheduler.Finished] takes the result of every transaction (attempt.go), and fault.go has the table of who is to blame.
// hosts.go chooses addresses, and backup.go chooses connectors. read_mail.go keeps the mail that a gateway has read away from them.
//
// reasons.go explains why mail waits, and says how to add a reason. To follow a message, read entry.go, take.go, link.go and
// connection.go.
package schedule
