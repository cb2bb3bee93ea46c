package mail

import (
	"context"
	"strconv"
	"strings"
	"time"
)

// Transfer is what a connection has measured of one transaction. It stays zero if nothing was sent by SMTP or LMTP.
type Transfer struct {
	// Began is when the first command was written, Sent when the content had left, and Answered when the last reply came.
	Began, Sent, Answered time.Time
	// Previous is when the connection got its reply to the transaction before. It is zero for the first one.
	Previous time.Time
	// Reconnecting is the time spent on further connections, after the first one did not settle the transaction.
	Reconnecting time.Duration
	// Split says that the host got the message more than once, as it does for many recipients.
	Split bool

	// RoundTrip is the time of the quickest exchange while the connection was opened. Unlike TCP's, it includes any proxy.
	RoundTrip time.Duration
	// Depth is how many transactions the host's extensions let the connection have under way.
	Depth int
	// Node says that the host is a node of the organisation.
	Node bool
	// Line is zero for most transactions of a busy connection, because each report covers all since the last.
	Line Line
}

// TransferProgress says how far the oldest unanswered transaction of a connection has come.
type TransferProgress struct {
	Message     ID
	Size, Acked int64 // octets of the message, and those of them that the host has acknowledged
	// Moved says that the host has acknowledged more, or has replied to a command, since the last report.
	Moved bool
	// Rate is the number of octets acknowledged in a second. It is 0 unless the line was the limit since the last report.
	Rate int64
	// Awaits names the command whose reply is missing, such as "RCPT". It is empty while the content is being sent.
	Awaits string
	// Unacked says that packets are on their way, and Ended that the host may have all of the message.
	Unacked, Ended bool
	// Connecting says that a further connection is being opened for the transaction. No report follows until it is open.
	Connecting bool
	// Resumable says that the host keeps what has arrived, so that a new connection would go on from there.
	Resumable bool
	Line      Line
}

// OpeningTrips is about the number of round trips until a connection with TLS and a sign-in can carry mail.
const OpeningTrips = 8

// Opening lets the time limits of a new connection follow its line.
type Opening interface {
	// Delay is the longest round trip that the line has had lately, or 0.
	Delay() time.Duration
	// Measured is told the shortest round trip of the new connection, if that is long.
	Measured(roundTrip time.Duration)
	// Waiting is called several times a second while a host outside the cluster has acknowledged all packets. It has owed its
	// greeting or reply for so long.
	Waiting(owed time.Duration)
}

type openingKey struct{}

// WithOpening returns a context whose connections are opened with o.
func WithOpening(ctx context.Context, o Opening) context.Context {
	return context.WithValue(ctx, openingKey{}, o)
}

// OpeningOf returns the Opening of a context, or nil.
func OpeningOf(ctx context.Context) Opening {
	o, _ := ctx.Value(openingKey{}).(Opening)
	return o
}

// Watcher is told of transfers that take long.
type Watcher interface {
	// Progressed is called several times a second. If it returns true, the connection is broken and what it has not sent is discarded.
	Progressed(TransferProgress) (giveUp bool)
	// Stalled gives the reason why a transfer does not move, or "" when it moves again.
	Stalled(reason string)
}

// Delays splits the time that a message has spent on one node until the end of an attempt. It has the seconds of waiting,
// connecting, sending and the reply, as in "12.5/0.31/0.002/0.55".
type Delays string

// NewDelays rounds the four times to milliseconds. A negative time, after the clock was set, counts as none.
func NewDelays(waiting, connecting, sending, reply time.Duration) Delays {
	b := make([]byte, 0, 40)
	for _, d := range [...]time.Duration{waiting, connecting, sending, reply} {
		ms := max(d.Round(time.Millisecond).Milliseconds(), 0)
		b = append(strconv.AppendFloat(b, float64(ms)/1000, 'f', -1, 64), '/')
	}
	return Delays(b[:len(b)-1])
}

// Millis returns the four times in their order. ok is false if the text is empty or damaged.
func (d Delays) Millis() (ms [4]int64, ok bool) {
	parts := strings.Split(string(d), "/")
	if len(parts) != len(ms) {
		return ms, false
	}
	for i, seconds := range parts {
		t, err := time.ParseDuration(seconds + "s")
		if err != nil || t < 0 {
			return [4]int64{}, false
		}
		ms[i] = t.Milliseconds()
	}
	return ms, true
}
