package queue

import (
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/node/mail"
)

// RefusingSpare is an exit that has refused mail which was going round a degraded connector.
type RefusingSpare struct {
	Connector string // empty for mail that leaves without a connector
	NextHop   string
	Around    mail.GUID    // the degraded connector
	Reply     string       // the latest refusal
	Sender    mail.Address // of that message; it is zero for an untrusted client
	Refused   int          // the recipients that it has refused while it was listed
	At        time.Time
}

// refusingSpares remembers those exits until they take such mail, or for spareMemory.
type refusingSpares struct {
	mu   sync.Mutex
	list []RefusingSpare
}

const spareMemory = 24 * time.Hour

func (r *refusingSpares) refused(hop mail.Hop, e *mail.Envelope, o *mail.Outcome, log *zap.Logger) {
	r.mu.Lock()
	defer r.mu.Unlock()
	i := slices.IndexFunc(r.list, func(s RefusingSpare) bool { return s.Connector == hop.ConnectorName })
	if i < 0 {
		i = len(r.list)
		r.list = append(r.list, RefusingSpare{Connector: hop.ConnectorName})
		log.Warn("spare_refused", zap.String("connector", hop.ConnectorName), zap.String("next_hop", hop.Name), zap.String("reason", o.Text))
	}
	s := &r.list[i]
	s.NextHop, s.Around, s.Reply, s.At = hop.Name, hop.Around, o.Text, o.At
	if o.Backup != mail.NoBackup {
		s.NextHop = o.Remote
	}
	s.Sender = mail.Address{}
	if e.Ours() {
		s.Sender = e.From
	}
	s.Refused++
}

func (r *refusingSpares) took(hop mail.Hop, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	// One refusal may be about a size or a sender, so other mail that passes does not clear it for an hour.
	r.list = slices.DeleteFunc(r.list, func(s RefusingSpare) bool { return s.Connector == hop.ConnectorName && now.Sub(s.At) > time.Hour })
}

// RefusingSpares lists the exits of this server that have lately refused mail on a detour.
func (d *dispatcher) RefusingSpares() []RefusingSpare {
	r := d.c.spares
	r.mu.Lock()
	defer r.mu.Unlock()
	r.list = slices.DeleteFunc(r.list, func(s RefusingSpare) bool { return d.c.Now().Sub(s.At) > spareMemory })
	return slices.Clone(r.list)
}
