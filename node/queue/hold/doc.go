// Package hold keeps mail from bouncing while a smart host refuses it for a reason that is not the message's own.
//
// A [Hold] has the refused messages of one connector and one cause, and an [Alarm] describes it to the operator. Held mail is
// only deferred, and has nothing to do with a freeze. Other mail passes it, and each retry tests whether the cause is gone.
//
// The package is pure, and its times are Unix ms. The scheduler reports each event to the [Table], and acts on the result.
//
// # How a hold begins
//
//   - A reply names our account, such as a quota or a failed login: [Table.Refused], [Table.ConnectionRefused].
//   - Several messages in a row are refused permanently: [Table.Rejected].
//   - All mail is deferred for half an hour: [Table.Deferred], [Table.ConnectionDeferred], [Table.Sweep].
//
// # How a hold ends
//
// A hold of messages ends when its last message leaves the queue: [Table.Left]. As a rule, as for a quota, each message leaves at its own
// next retry. Only if the hold has a streak or backs off does an accepted message make all held mail due: [Table.EndStreak],
// [Table.EndBackoff]. Package codes says for each known reply whether it needs a backoff.
//
// These events end a hold at once:
//
//   - The host accepts a message: [Table.EndDeferrals] for a host that has deferred all mail, and [Table.Delivered] for refused
//     connections and for a hold whose mail has all gone elsewhere.
//   - A probe passes, after connections were refused and the mail has gone elsewhere: [Table.Probed].
//   - The host refuses a message for another cause, which proves that connections work: [Table.Refused].
//   - No refusal has come for a long time, or no mail is left that could meet one: [Table.Sweep].
//
// A hold for suspected spam can also turn into one for a fault; see spam.go.
//
// # The longer lifetime
//
// All mail of a refusing connector expires after [Lifetime] at the earliest. That outlasts the hold, so that the backlog can
// leave; see lifetime.go.
package hold
