package troubles

import (
	"cmp"
	"maps"
	"slices"
	"time"

	noticev1 "github.com/postroad/postroad/proto/postroad/notice/v1"
)

const (
	// ClaimEvery is how often the sender tells the other nodes that it lives.
	ClaimEvery = 10 * time.Second
	claimLasts = 3 * ClaimEvery
	firstWave  = 4
	// betterFor is how long a node must reach more nodes than the sender before it takes over. Two nodes notice a restart
	// or a death at different times. Speed does not shorten it, because the dialers have their own timers.
	betterFor = time.Minute
	// gainsFor is longer than the sender takes to notice that a node is back.
	gainsFor = 30 * time.Second
)

// Claim is a node's statement that it is the sender. The zero value stands for no sender.
type Claim struct {
	Node string
	// Standing is nil if the other node takes this one for a perimeter node.
	Standing *noticev1.Standing
}

// beats compares by name alone if a claim has no standing.
func (c Claim) beats(other Claim) bool {
	switch {
	case c.Node == "" || other.Node == "":
		return c.Node != ""
	case c.Standing != nil && other.Standing != nil && c.Standing.GetTerm() != other.Standing.GetTerm():
		return c.Standing.GetTerm() > other.Standing.GetTerm()
	}
	return c.Node < other.Node
}

// best gives the same result for any order of the claims.
func best(claims []Claim) (winner Claim) {
	slices.SortFunc(claims, func(a, b Claim) int { return cmp.Compare(a.Node, b.Node) })
	for _, c := range claims {
		if c.beats(winner) || c.Node == winner.Node && winner.Standing == nil {
			winner = c
		}
	}
	return winner
}

type heardClaim struct {
	Claim
	at time.Time
}

// Lease says whether this node is the sender. A node takes that role when neither it nor any node that
// it reaches has heard a claim for a while. So each side of a partition gets a sender, and a node that
// restarts or that the sender cannot reach takes nothing away. Of two senders, the first by name wins.
//
// A node that keeps reaching more nodes than the sender takes over with a higher term, which counts before the name.
// Each such change adds to the nodes that are watched, so the role cannot go back and forth.
type Lease struct {
	self      string
	lasts     time.Duration
	quiet     time.Time // since when no claim was heard
	heard     map[string]heardClaim
	sending   bool
	term      uint64
	unreached []string
	// named is the sender that the other nodes have last named.
	named heardClaim
	// outdone is the sender that has reached fewer nodes than this one from its time on, if there is one.
	outdone heardClaim
	// gaining is since when this node reaches a node that the sender misses, or zero.
	gaining time.Time
}

// NewLease returns the lease of a node that has just started.
func NewLease(self string, speed Speed, now time.Time) *Lease {
	// A fast test must not shorten the lease below the time that a call to a silent node takes.
	return &Lease{self: self, lasts: max(speed.Of(claimLasts), 5*time.Second), quiet: now, heard: map[string]heardClaim{}}
}

// Sending says whether this node watches the cluster and sends the notices.
func (l *Lease) Sending() bool { return l.sending }

// Own returns the claim that this node makes while it is the sender.
func (l *Lease) Own() Claim {
	return Claim{l.self, &noticev1.Standing{Term: l.term, Unreached: l.unreached}}
}

// Sender returns the best of the claims that still hold.
func (l *Lease) Sender(now time.Time) Claim {
	maps.DeleteFunc(l.heard, func(_ string, c heardClaim) bool { return now.Sub(c.at) >= l.lasts })
	var claims []Claim
	for _, c := range l.heard {
		claims = append(claims, c.Claim)
	}
	if l.sending {
		claims = append(claims, l.Own())
	}
	return best(claims)
}

// Rival is Sender, but also knows a sender whose claims do not arrive here. It must not be passed on, or it would never expire.
func (l *Lease) Rival(now time.Time) Claim {
	if c := l.Sender(now); c.Node != "" || now.Sub(l.named.at) >= l.lasts {
		return c
	}
	return l.named.Claim
}

// Reaches notes the nodes at which this node's calls do not arrive, for its claims.
func (l *Lease) Reaches(unreached []string) { l.unreached = unreached }

// Gains notes whether this node reaches a node that the sender misses, and says whether it should now call all nodes to
// compare. ahead is as for Asks. If all nodes did that at once, each would connect to all others. So a wave waits until
// the one before has had the time to take over.
func (l *Lease) Gains(gains bool, ahead int, now time.Time) bool {
	if !gains {
		l.gaining = time.Time{}
		return false
	}
	if l.gaining.IsZero() {
		l.gaining = now
	}
	wait := gainsFor
	for ; ahead >= firstWave; ahead /= firstWave {
		wait += 2 * betterFor
	}
	return now.Sub(l.gaining) >= wait
}

// Compared notes whether this node reaches more nodes than the sender.
func (l *Lease) Compared(sender Claim, better bool, now time.Time) {
	switch {
	case !better:
		l.outdone = heardClaim{}
	case l.outdone.Node != sender.Node:
		l.outdone = heardClaim{sender, now}
	}
}

func (l *Lease) takesOver(now time.Time) bool {
	return l.outdone.Node != "" && now.Sub(l.outdone.at) >= betterFor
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
	return l.sending || l.takesOver(now) || now.Sub(l.quiet) >= wait
}

// Heard notes the claim of another node.
func (l *Lease) Heard(c Claim, now time.Time) {
	l.heard[c.Node] = heardClaim{c, now}
	l.quiet = now
	l.sending = l.sending && l.Own().beats(c)
}

// Answered takes the senders that the other nodes have named in their answers. So two nodes that
// reach only a third still agree.
func (l *Lease) Answered(senders []Claim, now time.Time) {
	others := slices.DeleteFunc(append(senders, l.Sender(now)), func(c Claim) bool { return c.Node == "" || c.Node == l.self })
	l.named = heardClaim{best(others), now}
	contends := l.sending
	switch {
	case l.sending:
	case l.takesOver(now):
		contends, l.term = true, l.outdone.Standing.GetTerm()+1
		l.outdone = heardClaim{}
	default:
		l.term = 0
	}
	l.sending = !slices.ContainsFunc(others, func(c Claim) bool { return !contends || c.beats(l.Own()) })
}

// Resign leaves the role to the others.
func (l *Lease) Resign() { l.sending = false }
