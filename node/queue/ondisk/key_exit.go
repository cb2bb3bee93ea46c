package ondisk

import (
	"slices"

	"github.com/postroad/postroad/node/mail"
)

// PinnedTo returns the queue that leads to an exit even while that is degraded, because an administrator has chosen it.
func (k Key) PinnedTo(exit mail.GUID) Key {
	k.Destination.Connector = exit
	return k.without(exit).with(mail.NoDetour())
}

// BackTo is like PinnedTo for mail that a backup has sent back. The exit among the visited tells the two apart.
func (k Key) BackTo(exit mail.GUID) Key { return k.PinnedTo(exit).with(exit) }

func (k Key) with(mark mail.GUID) Key {
	k.Visited = KeyOf(mail.Destination{Place: mail.PlaceForeign}, k.Class, append(k.without(mark).Visited, mark)).Visited // local mail too
	return k
}

func (k Key) without(mark mail.GUID) Key {
	k.Visited = slices.DeleteFunc(slices.Clone(k.Visited), func(g mail.GUID) bool { return g == mark })
	return k
}

// Unpinned returns the key by which mail that was sent back may fail over again.
func (k Key) Unpinned() Key { return k.without(mail.NoDetour()) }

// At returns the queue for mail that failover takes to an exit, which may be its own. Routing keeps to that exit while it is healthy.
func (k Key) At(exit, own mail.GUID) Key {
	k.Destination.Connector, k.Part = exit, 0
	return k.Unpinned().with(own)
}

// Chosen returns the key for mail whose exit another node has chosen.
func (k Key) Chosen() Key { return k.with(mail.Chosen()) }

// Travelled returns the key for mail that has come back several times.
func (k Key) Travelled(nearHopLimit bool) Key {
	if nearHopLimit {
		k = k.with(mail.NearHopLimit())
	}
	return k.with(mail.Travelled())
}

// Redirected reports whether an administrator or a rule has chosen the exit.
func (k Key) Redirected() bool {
	return k.Via != "" || slices.Contains(k.Visited, mail.NoDetour()) && !mail.SentBack(k.Destination, k.Visited)
}

// ByRule reports whether a rule has redirected the mail.
func (k Key) ByRule() bool { return slices.Contains(k.Visited, mail.ByRule()) }

// WithByRule returns the key for which [Key.ByRule] has this result.
func (k Key) WithByRule(is bool) Key {
	if is {
		return k.with(mail.ByRule())
	}
	return k.without(mail.ByRule())
}

// unanswered stands among the visited groups of a queue, where older versions ignore it. It does not travel with the mail.
func unanswered() mail.GUID { return mail.GUID{0: 0xff, 15: 0xdd} }

// Unanswered reports whether a host may have the mail already, so that only its schedule or an administrator may retry it.
func (k Key) Unanswered() bool { return slices.Contains(k.Visited, unanswered()) }

// WithUnanswered returns the key for which [Key.Unanswered] has this result.
func (k Key) WithUnanswered(is bool) Key {
	if is {
		return k.with(unanswered())
	}
	return k.without(unanswered())
}

// WasReadBy reports whether a gateway of a connector has deferred the mail after reading it.
func (k Key) WasReadBy(connector mail.GUID) bool {
	return slices.Contains(k.Visited, mail.ReadBy(connector))
}

// ReadBy returns the key for such mail.
func (k Key) ReadBy(connector mail.GUID) Key { return k.with(mail.ReadBy(connector)) }
