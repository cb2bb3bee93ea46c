// Package journey turns the tracking events of a message into the state of each recipient. The submission
// API, `track find`, the console and webhooks all take their answer from here.
//
// A [Step] says what one attempt or one event means. [Summaries] groups the events into stays, each of
// which is the message on one node under one queue ID. It then follows every recipient from stay to stay.
// Only a mailbox, an outside host or a failure ends that way. A recipient waits only if the node's queues
// confirm it. In all other cases the state is unknown, with the reason and the node. The clocks of two
// nodes are never compared, and the text of a reply is never read.
//
// [Addressed] gives the same states for the addresses that the sender wrote.
//
// Any event can be missing, so nothing follows from an event's absence. Syncing the events would slow every message,
// and a removed node would still take its events along. The sender's addresses travel only as fingerprints, so that a
// node in the perimeter cannot read the Bcc recipients of other routes.
package journey
