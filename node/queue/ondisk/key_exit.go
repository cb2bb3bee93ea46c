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
	k.Visited = KeyOf(k.Destination, k.Class, append(k.without(mark).Visited, mark)).Visited
	return k
}

func (k Key) without(mark mail.GUID) Key {
	k.Visited = slices.DeleteFunc(slices.Clone(k.Visited), func(g mail.GUID) bool { return g == mark })
	return k
}

// Unpinned returns the key by which mail that was sent back may fail over again.
func (k Key) Unpinned() Key { return k.without(mail.NoDetour()) }
