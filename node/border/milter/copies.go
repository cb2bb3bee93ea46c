package milter

import (
	"slices"
	"sync"

	"github.com/postroad/postroad/node/mail"
)

// remembered is how many added recipients are kept at least, and half of how many at most.
const remembered = 64 << 10

// copies remembers who has got a copy of which message, because a filter adds the same recipient
// at each attempt and for each next hop. To forget costs a second copy, never mail.
type copies struct {
	// making is held, by the message's origin, from the look until the copy is on disk.
	making [256]sync.Mutex

	mu         sync.Mutex
	young, old map[copyKey]bool
}

// passage is the same for the parts into which a node before has divided a message, and another
// when the message comes by again.
type passage struct {
	origin mail.ID
	hops   int
}

type copyKey struct {
	passage
	address string
}

// copy sends a message to added recipients. It is routed anew, for their way may be another one.
func (o *Outbound) copy(e mail.Envelope, content mail.Content, to []mail.Recipient) error {
	if len(to) == 0 {
		return nil
	}
	id := passage{e.Origin, e.Hops}
	source := e.Source()
	making := &o.copies.making[e.Origin[len(e.Origin)-1]]
	making.Lock()
	defer making.Unlock()
	if to = o.copies.missing(id, to); len(to) == 0 {
		return nil
	}
	e.Recipients = to
	e.Filtered = true
	e.Resolved = false
	e.Quarantine = ""
	e.Visited = nil
	e.Connector = mail.GUID{}
	e.Notified = false
	e.Inherited = nil
	e.FromNode = mail.GUID{}
	e.VirtualServer = source.VirtualServer
	e.ClientHost = source.Client
	e.ClientName = ""
	if err := o.Copy(&e, content); err != nil {
		return err
	}
	o.copies.note(id, to)
	return nil
}

func (c *copies) missing(id passage, to []mail.Recipient) []mail.Recipient {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.DeleteFunc(to, func(r mail.Recipient) bool {
		key := copyKey{id, r.Address.Key()}
		return c.young[key] || c.old[key]
	})
}

func (c *copies) note(id passage, to []mail.Recipient) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, r := range to {
		if c.young == nil || len(c.young) >= remembered {
			c.old = c.young
			c.young = map[copyKey]bool{}
		}
		c.young[copyKey{id, r.Address.Key()}] = true
	}
}
