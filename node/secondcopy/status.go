package secondcopy

import (
	"slices"
	"strings"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/secondcopy/custody"
)

// Status sums up a node's second copies.
type Status struct {
	// Of this node's messages that need a copy, Copied have one on a connected keeper and Without do not.
	Copied, Without int
	// Since startup, mode prefer has accepted AcceptedWithout messages without a copy, and mode
	// require has refused Refused times.
	AcceptedWithout, Refused int64

	Available bool           // some keeper takes copies
	Paused    bool           // deliveries wait for the keepers' lists
	Keepers   []KeeperStatus // by name
	Owners    []OwnerStatus  // by name
}

// KeeperStatus is a server that keeps, or may keep, copies for this one.
type KeeperStatus struct {
	Server    mail.GUID
	Connected bool
	Copies    int
	Problem   string // why the keeper takes no copies; empty if it takes them
}

// OwnerStatus is a server for which this one keeps copies.
type OwnerStatus struct {
	Server mail.GUID
	custody.Holding
}

func (o *owner) status() Status {
	o.mu.Lock()
	defer o.mu.Unlock()
	s := Status{AcceptedWithout: o.acceptedWithout.Load(), Refused: o.refused.Load(), Available: !o.core.Chosen().IsZero(), Paused: o.core.Paused()}
	s.Copied, s.Without = o.core.Count()
	s.Without = max(s.Without-len(o.waiting), 0) // these are not acknowledged yet
	for g, p := range o.peers {
		s.Paused = s.Paused || o.pausesDelivery(p)
		st := o.core.KeeperState(g)
		k := KeeperStatus{Server: g, Connected: st.Listed, Copies: st.Copies}
		switch {
		case !st.Listed:
			k.Problem = p.problem
		case !st.Wanted:
			k.Problem = "the settings no longer make it a keeper"
		case st.Stalled:
			k.Problem = errSilent.Error()
		case st.Full:
			k.Problem = "it is under back pressure, or its disk is full"
		}
		s.Keepers = append(s.Keepers, k)
	}
	slices.SortFunc(s.Keepers, func(a, b KeeperStatus) int { return strings.Compare(o.c.name(a.Server), o.c.name(b.Server)) })
	return s
}

// KeeperOf returns the keeper of a message's copy (zero if there is none), and whether the message should have a copy.
func (o *owner) KeeperOf(id mail.ID) (keeper mail.GUID, wanted bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.core.KeeperOf(id)
}

func (k *keeper) status() (all []OwnerStatus) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for g, w := range k.owners {
		if h := w.core.Holding(); h.Connected || h.Copies+len(h.Taken) > 0 {
			all = append(all, OwnerStatus{g, h})
		}
	}
	slices.SortFunc(all, func(a, b OwnerStatus) int { return strings.Compare(k.c.name(a.Server), k.c.name(b.Server)) })
	return all
}

// NameOf returns an owner's name, even if the server was deleted while this node was running.
func (k *keeper) NameOf(owner mail.GUID) string {
	if s, ok := k.c.server(owner); ok {
		return s.Name
	}
	return k.ownerState(owner).name
}

// Kept returns the number and total size of the copies that this node stores for others.
func (k *keeper) Kept() (messages, octets int64) {
	s := k.copySpool.Load()
	if s == nil {
		return 0, 0
	}
	stats := s.Stats()
	return stats.Messages, stats.Bytes
}

// KeptBlocked counts the copies of messages that a block holds at their owners.
func (k *keeper) KeptBlocked() (messages int64) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, w := range k.owners {
		messages += int64(w.core.Blocked())
	}
	return messages
}

func (c *Config) blocked(progress []byte) bool { return c.Blocked != nil && c.Blocked(progress) }
