package troubles

import (
	"maps"
	"slices"
	"time"
)

const (
	// ClaimEvery is how often the sender tells the other nodes that it lives.
	ClaimEvery = 10 * time.Second
	claimLasts = 3 * ClaimEvery
	firstWave  = 4
)

// Lease says whether this node is the sender. A node takes that role when neither it nor any node that
// it reaches has heard a claim for a while. So each side of a partition gets a sender, and a node that
// restarts or that the sender cannot reach takes nothing away. Of two senders, the first by name wins.
type Lease struct {
	self    string
	lasts   time.Duration
	quiet   time.Time // since when no claim was heard
	heard   map[string]time.Time
	sending bool
}

// NewLease returns the lease of a node that has just started.
func NewLease(self string, speed Speed, now time.Time) *Lease {
	// A fast test must not shorten the lease below the time that a call to a silent node takes.
	return &Lease{self: self, lasts: max(speed.Of(claimLasts), 5*time.Second), quiet: now, heard: map[string]time.Time{}}
}

// Sending says whether this node watches the cluster and sends the notices.
func (l *Lease) Sending() bool { return l.sending }

// Sender returns the first node by name whose claim still holds, or nothing.
func (l *Lease) Sender(now time.Time) string {
	maps.DeleteFunc(l.heard, func(_ string, at time.Time) bool { return now.Sub(at) >= l.lasts })
	names := slices.Collect(maps.Keys(l.heard))
	if l.sending {
		names = append(names, l.self)
	}
	if len(names) == 0 {
		return ""
	}
	return slices.Min(names)
}

// Asks says whether this node should call the others now: with a claim if it is the sender, and
// otherwise to learn whether they know of one. ahead counts the nodes that take part and come first by name.
//
// All nodes miss the sender at the same moment, and each would connect to all others. So they ask in
// waves, one claim apart: the first 4 nodes, then the first 16, then the first 64.
func (l *Lease) Asks(ahead int, now time.Time) bool {
	wait := l.lasts
	for ; ahead >= firstWave; ahead /= firstWave {
		wait += l.lasts / (claimLasts / ClaimEvery)
	}
	return l.sending || now.Sub(l.quiet) >= wait
}

// Heard notes the claim of another node.
func (l *Lease) Heard(node string, now time.Time) {
	l.heard[node] = now
	l.quiet = now
	l.sending = l.sending && l.self < node
}

// Answered takes the senders that the other nodes have named in their answers. So two nodes that
// reach only a third still agree.
func (l *Lease) Answered(senders []string, now time.Time) {
	wins := func(other string) bool { return other != "" && other != l.self && (!l.sending || other < l.self) }
	l.sending = !slices.ContainsFunc(append(senders, l.Sender(now)), wins)
}

// Resign leaves the role to the others.
func (l *Lease) Resign() { l.sending = false }
