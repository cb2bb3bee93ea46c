// Package fair decides which client's mail goes next, so that a long batch does not delay the mail of others.
//
// A client is the account or the host that has handed a message to the organisation. Clients take turns, one message or one
// connection each, wherever mail waits for something scarce:
//
//   - On one link of a connector with limits or a bandwidth, a [RoundRobin] orders the clients of each priority. In its turn, a
//     client sends its oldest message, whatever the queue.
//   - If several links wait for a limit of that connector, its [Arbiter] lets the client that has waited longest choose the link.
//   - At the limits that all connectors share, and at the uplink, thousands of links may wait. Each files [Claims] for the clients
//     of its due mail, and those clients are served round-robin.
//
// Elsewhere clients take no turns: a link without limits sends each of its queues oldest first. Claims see only the mail in memory.
//
// At the last two, the messages of one client also take turns if one of them has copies for many domains; see messages.go.
//
// The package is pure, and its times are Unix ms. It only keeps orders. The scheduler owns the mail, and decides what may be sent.
package fair
