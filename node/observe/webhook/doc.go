// Package webhook tells programs what becomes of mail, by HTTP requests that are signed as Standard Webhooks specifies.
//
// The queue asks [Set.Notes] for the notes of each delivery event, and writes them to the spool in the batch of the outcome. A
// note holds the body of one request. It is deleted once the receiver has answered 2xx, so each event arrives at least once.
// Each webhook has a goroutine of its own, and the queue never waits for it.
//
//	"w" webhook            the number of dropped events, and the time of the last   16 octets
//	"w" webhook time ID    an event                                                 JSON
//
// A backlog in memory has the keys of a webhook's notes, and says which to send when. It is rebuilt from the notes at the start.
//
// An event's ID is a hash of what has happened, so a delivery that a crash repeats keeps its ID. A full backlog drops
// new events, because refusing mail would let one application's outage stop everybody's mail.
//
// event.go has the format, set.go follows the configuration, backlog.go decides, sender.go does the I/O, and request.go signs.
package webhook
