package console

import (
	"slices"
	"strings"
	"time"

	"github.com/postroad/postroad/node/admin/client"
	"github.com/postroad/postroad/node/admin/view"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

const (
	// departuresAge is long, because every node logs every search.
	departuresAge = time.Minute
	// departuresRead is how many of the latest events one search reads.
	departuresRead = 200
)

// departures has the last event by which each connector's smart host has accepted a message. A sign-in leaves no such event.
type departures struct {
	last map[string]*trackingv1.Event
	// searched has the connectors that were looked for. It is true of those for which no record was left unread.
	searched map[string]bool
	gaps     bool // a node has not answered, or has not searched all its files
}

// lastMail says when a provider last accepted a message.
type lastMail struct{ Text, Link, Remark string }

func latestDepartures(r *request, connectors []*directoryv1.Object) func() reading[departures] {
	return latest(r, "departures", departuresAge, func(r *request) (departures, error) {
		d := departures{last: map[string]*trackingv1.Event{}, searched: map[string]bool{}}
		whole, err := d.search(r, "")
		for _, o := range connectors {
			name := o.GetMetadata().GetName()
			d.searched[name] = whole
			// Other mail hides that of a quiet connector. A search cannot name a connector, but it can name the host.
			if err == nil && !whole && d.last[name] == nil {
				_, err = d.search(r, bareHost(smartHostsOf(o)[0]))
			}
		}
		return d, err
	})
}

// bareHost takes the brackets and the port from a smart host.
func bareHost(smartHost string) string {
	if inside, bracketed := strings.CutPrefix(smartHost, "["); bracketed {
		host, _, _ := strings.Cut(inside, "]")
		return strings.TrimPrefix(host, "IPv6:")
	}
	host, _, _ := strings.Cut(smartHost, ":")
	return host
}

// search reports whether it has read all events. The host may be empty.
func (d *departures) search(r *request, host string) (whole bool, err error) {
	m, err := client.Search(r.Context(), r.conn, &trackingv1.SearchRequest{AllNodes: true, Host: host, Limit: departuresRead,
		Kinds: []trackingv1.EventKind{trackingv1.EventKind_EVENT_KIND_SEND}})
	for _, e := range slices.Backward(m.GetEvents()) {
		if e.GetNextNode() == "" && e.GetTimeUnixUs() > d.last[e.GetConnector()].GetTimeUnixUs() {
			d.last[e.GetConnector()] = e
		}
	}
	d.gaps = d.gaps || len(m.GetMissing())+len(m.GetIncomplete()) > 0
	return !m.GetLimited(), err
}

func lastMailOf(connector string, answer reading[departures], now time.Time) lastMail {
	const gaps = "The records of some nodes could not be read"
	d := answer.Value
	whole, searched := d.searched[connector]
	switch e := d.last[connector]; {
	case answer.absence() != "":
		return lastMail{Text: "unknown", Remark: answer.absence()}
	case e != nil:
		at := time.UnixMicro(e.GetTimeUnixUs())
		l := lastMail{Text: at.Format(zonedTime), Link: storyAddress(e.GetOriginId())}
		if age := now.Sub(at); age >= departuresAge {
			l.Text += ", " + view.RoughSpan(age) + " ago"
		}
		if d.gaps {
			l.Remark = gaps + ", so it is unknown whether mail was sent since."
		}
		return l
	case d.gaps:
		return lastMail{Text: "unknown", Remark: gaps + "."}
	case !searched:
		return lastMail{Text: "unknown", Remark: "The connector is new, and the next search follows within a minute."}
	case !whole:
		return lastMail{Text: "unknown", Remark: "The latest records of tracking have no mail to this provider."}
	}
	return lastMail{Text: "None found in message tracking.", Remark: "Send a test message to check that the provider accepts mail."}
}
