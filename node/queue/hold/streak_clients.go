package hold

import (
	"slices"

	"github.com/postroad/postroad/node/mail"
)

// A filter may refuse all mail from the Internet and accept a printer's scans, or the reverse. So refusals are also counted for
// trusted and for untrusted clients alone, and only an accepted message of the same kind ends such a count.
//
// The count of all mail stays, so that a host that refuses everything bounces two messages and not two of each kind. A refused
// report of our own counts only there, because bounces of spam are refused every day. An accepted report counts as trusted mail.
// Otherwise a quiet relay would hold the third message for one blocked recipient, although each sender gets the bounce.

// ClientKind says who has brought a message.
type ClientKind uint8

const (
	noClient ClientKind = iota // a report or a probe
	trustedClient
	untrustedClient
)

// KindOf returns the kind of client that has brought a message.
func KindOf(e *mail.Envelope) ClientKind {
	switch {
	case e.System:
		return noClient
	case e.Ours():
		return trustedClient
	}
	return untrustedClient
}

// ByClient has the refusals of each kind of client.
type ByClient struct {
	Trusted, Untrusted Rejections
}

// countsOf returns the counts that the mail of a kind of client belongs to, the narrowest first.
func (k *Streak) countsOf(from ClientKind) []*Rejections {
	switch from {
	case trustedClient:
		return []*Rejections{&k.ByClient.Trusted, &k.Rejections}
	case untrustedClient:
		return []*Rejections{&k.ByClient.Untrusted, &k.Rejections}
	}
	return []*Rejections{&k.Rejections}
}

func (k *Streak) counts() []*Rejections {
	return []*Rejections{&k.ByClient.Trusted, &k.ByClient.Untrusted, &k.Rejections}
}

// holdsMail reports whether any count holds mail. A smart host without refusals has a nil streak.
func (k *Streak) holdsMail() bool {
	return k != nil && slices.ContainsFunc(k.counts(), (*Rejections).holds)
}

// holdsAsFault reports whether a count holds mail that spam cannot explain.
func (k *Streak) holdsAsFault() bool {
	return k != nil && slices.ContainsFunc(k.counts(), func(n *Rejections) bool { return n.holds() && !n.OnlySpam })
}

// clone returns a streak that shares nothing that changes. If an older version has saved the streak, its hold applies to each
// kind of client whose mail it may have. Otherwise the next accepted scan would bounce all the held Internet mail.
func (k Streak) clone() Streak {
	var by ByClient
	switch {
	case k.ByClient != nil:
		by = *k.ByClient
	case k.holds() && k.OnlySpam:
		by.Untrusted = k.Rejections
	case k.holds():
		by = ByClient{k.Rejections, k.Rejections}
	}
	k.ByClient = &by
	for _, n := range k.counts() {
		n.Refused = slices.Clone(n.Refused)
	}
	k.Deferred.Passed = slices.Clone(k.Deferred.Passed)
	k.Deferred.Few = slices.Clone(k.Deferred.Few)
	return k
}
