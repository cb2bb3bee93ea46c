package gossip

import (
	"strings"
	"time"

	"github.com/postroad/postroad/internal/lazyregexp"
	"github.com/postroad/postroad/linkstate"
	"github.com/postroad/postroad/node/mail"
	linkstatev1 "github.com/postroad/postroad/proto/postroad/linkstate/v1"
)

// Names turns GUIDs into what people call the objects. A name that is not known
// is given as the GUID's text by whoever implements it.
type Names struct {
	Server    func(mail.GUID) string
	Group     func(server mail.GUID) string
	Connector func(mail.GUID) string
}

// List is the table and the neighbours as LinkStateService shows them; Node and
// Nodes are left to the caller.
func (r *Runner) List(n Names) *linkstatev1.ListResponse {
	table := r.Table()
	now := r.conf.Now()
	out := &linkstatev1.ListResponse{Digest: table.Digest().String(), Version: table.Version()}
	for _, record := range table.All() {
		e := entry(record, table.Changed(record.Server), now, n)
		if mail.GUID(record.Server) == r.conf.Self {
			r.addWholeReasons(e, record)
		}
		out.Entries = append(out.Entries, e)
	}
	for _, p := range r.Neighbours() {
		x := &linkstatev1.Neighbour{
			Server: n.Server(p.Server), Connected: p.Connected, SinceUnixMs: p.Since.UnixMilli(), LastError: p.LastError,
			Protocol: p.Protocol, Carrier: string(p.Carrier),
		}
		if !p.DivergedSince.IsZero() {
			x.DivergedSinceUnixMs = p.DivergedSince.UnixMilli()
		}
		out.Neighbours = append(out.Neighbours, x)
	}
	return out
}

// maxWholeReason bounds what is kept of a host's reply, in octets.
const maxWholeReason = 1000

// replyCode finds an SMTP reply, which is kept whole. Of a network error, the last clause says enough.
var replyCode = lazyregexp.New(`(^| )[45][0-5]\d[ -]`)

// wholeReason makes a reason one bounded line. It marks a cut, so that redaction hides an address that has lost its "@".
func wholeReason(reason string) string {
	if len(reason) > maxWholeReason {
		reason = reason[:maxWholeReason] + "…"
	}
	return strings.Join(strings.Fields(strings.ToValidUTF8(reason, "?")), " ")
}

// addWholeReasons gives this server's own entry the reasons that link state has cut off or does
// not know. Link state keeps the first reason of a link, or each retry could cost a record.
func (r *Runner) addWholeReasons(e *linkstatev1.TableEntry, own *linkstate.Record) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for i, c := range own.Connectors {
		latest, ok := r.failures[mail.GUID(c.Connector)]
		if !c.IsDown() {
			latest, ok = r.verdicts[mail.GUID(c.Connector)]
		}
		if brief := linkstate.Brief(latest); !strings.HasSuffix(brief, "…") && !replyCode().MatchString(latest) {
			latest = brief
		}
		if ok && (c.IsDown() || c.Degraded != linkstate.Sound) && latest != c.Reason {
			e.Connectors[i].WholeReason = &latest
		}
	}
}

func entry(r *linkstate.Record, changed, now time.Time, n Names) *linkstatev1.TableEntry {
	e := &linkstatev1.TableEntry{
		Server: n.Server(mail.GUID(r.Server)),
		Group:  n.Group(mail.GUID(r.Server)),
		Record: EncodeRecord(r),
		AgeMs:  max(now.Sub(changed).Milliseconds(), 0),
	}
	for _, c := range r.Connectors {
		k := &linkstatev1.ConnectorEntry{
			Connector: n.Connector(mail.GUID(c.Connector)), Up: !c.IsDown(), SinceUnixMs: c.Since, Reason: c.Reason,
			Degraded: linkstatev1.Degradation(c.Degraded), Avoided: c.Down && !c.IsDown(),
		}
		if c.IsDown() {
			k.SuppressedUntilUnixMs = c.SuppressedUntil
		}
		e.Connectors = append(e.Connectors, k)
	}
	return e
}
