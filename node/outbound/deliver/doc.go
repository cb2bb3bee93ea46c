// Package deliver is the client side of SMTP and LMTP. It takes messages for one next hop from a
// [mail.Feed], sends them, and reports an outcome for each target, that is, each final recipient. It knows
// no queue.
//
// A delivery is one message with its targets, which the feed calls a transaction. A flight is one SMTP
// transaction, from MAIL to the final reply. A delivery needs several flights if it has more recipients
// than the peer takes at once. The window holds the flights that are not answered yet. Endpoints are the
// addresses at which the next hop may be dialled.
//
// Mail for maildirs and drop directories is handed to a [LocalStore]. Mail for Microsoft Graph gets the same
// plan as for any smart host, and then goes by HTTPS (graph.go).
//
// One call of [Agent.Serve] is the life of one connection. For the kinds of hop
// that speak SMTP or LMTP it has three parts:
//
//	open     endpoints -> dial -> greeting, EHLO, STARTTLS, EHLO, AUTH  (open.go, greet.go)
//	session  writer and reader over one FIFO of expected replies        (session.go, reader.go)
//	close    drain the window, QUIT
//
// The writer is the goroutine that called Serve. The reader is a second one, so the peer cannot make one
// block the other. Before the writer sends a command, it adds the expected reply to the FIFO, with the
// stream offset at which the command ends. A positive reply that comes before its command was written, or
// a reply to no command at all, shows that the peer is out of step. That ends the connection, but never
// bounces a message.
//
// The peer's extensions decide how much is sent ahead:
//
//	PIPELINING + CHUNKING  one whole flight; to a node, up to Options.Window back to back
//	PIPELINING             MAIL, RCPT, DATA in one group; the next group directly after the final dot
//	neither                one command at a time
//
// These are upper bounds. The feed hands out only as much as the round trip needs, and learns that from the
// times that each transaction records (progress.go).
//
// Each delivery is reported exactly once. A flight is complete when the peer has answered it and the writer
// has stopped reading its content. The goroutine that completes the last flight of a delivery reports it,
// so Feed.Done may run at the same time as Feed.Next or Feed.Wait.
//
// A host that has accepted mail and then answers MAIL with 421 only wants a new connection. That is a
// clean end: the mail in flight is carried over to another connection without a deferral. A lost
// connection defers the unanswered mail with 4.4.2, and a peer that is out of step defers it with 4.5.0.
// Recipients that were refused before the connection was lost stay refused. The queue decides about failover:
// it chooses the addresses ([mail.Chooser]), and has a message carried over that needs another one.
//
// A third goroutine watches TCP's acknowledgements (stall.go). When data stalls, the mail in flight is
// carried over to another connection that uses small packets, because the likely cause is a path that
// silently drops large ones (an MTU black hole).
//
// TCP_USER_TIMEOUT cannot detect such a stall, because it also ends a connection whose host has closed its window while
// it works.
package deliver
