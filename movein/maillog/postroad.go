package maillog

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/postroad/postroad/internal/phrase"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

// Tracking says which part of a cluster's own message tracking to read.
type Tracking struct {
	Search       func(context.Context, *trackingv1.SearchRequest) (*trackingv1.SearchResponse, error)
	Since, Until time.Time
	// Servers are the names of all nodes.
	Servers []string
	// Progress is told how many of all microseconds are read. It may be nil.
	Progress func(done, total int64)
}

// pageEvents is how many events are asked for at a time.
const pageEvents = 20_000

// ReadTracking hands each message and each refusal of the period to take.
func ReadTracking(ctx context.Context, t Tracking, take func(*Message)) (Summary, error) {
	p := &postroad{r: newReader(take), servers: t.Servers, gaps: map[string]string{}}
	p.r.found("Postroad tracking")
	p.messages.evict = func(e *entry) {
		switch {
		case e.began:
			e.attribute()
			e.restore()
			take(&e.Message)
		case e.own:
			p.r.LeftOut[leftOwn]++
		case len(e.Results) > 0:
			p.r.LeftOut[leftEarlier]++
		}
	}
	// A search gives the latest events only, so the period is read in windows that are small enough.
	first, end := t.Since.UnixMicro(), t.Until.UnixMicro()
	for from, window := first, end-first; from < end; {
		to := min(from+window, end)
		events, limited, err := p.window(ctx, t, from, to)
		if err != nil {
			return p.r.Summary, err
		}
		if limited && to-from > 1 {
			window = max((to-from)/4, 1)
			continue
		}
		for _, e := range events {
			p.event(e)
		}
		if from = to; len(events) < pageEvents/4 {
			window = min(2*window, end-first)
		}
		if t.Progress != nil {
			t.Progress(from-first, end-first)
		}
	}
	p.messages.shrink(0)
	for _, node := range slices.Sorted(maps.Keys(p.gaps)) {
		p.r.Gaps = append(p.r.Gaps, fmt.Sprintf("the tracking of %s is missing or incomplete: %s", node, p.gaps[node]))
	}
	return p.r.Summary, nil
}

// postroad joins the events of all nodes by the origin ID.
type postroad struct {
	r        *reader
	servers  []string
	messages table[string, *entry]
	gaps     map[string]string
}

func (p *postroad) window(ctx context.Context, t Tracking, from, to int64) (events []*trackingv1.Event, limited bool, err error) {
	gaps := map[string]string{}
	for _, refused := range []bool{false, true} {
		m, err := t.Search(ctx, &trackingv1.SearchRequest{SinceUnixUs: from, UntilUnixUs: to, Refused: refused, Limit: pageEvents, AllNodes: true})
		if err != nil {
			return nil, false, err
		}
		if events = append(events, m.GetEvents()...); m.GetLimited() {
			return events, true, nil
		}
		maps.Copy(gaps, m.GetMissing())
		maps.Copy(gaps, m.GetIncomplete())
	}
	maps.Copy(p.gaps, gaps)
	return events, false, nil
}

// written is an envelope as its client gave it.
type written struct {
	sender     string
	recipients []string
}

// restore puts back the addresses that were rewritten at arrival, since the rules will meet them again.
func (e *entry) restore() {
	if e.written == nil || len(e.written.recipients) != len(e.listed) {
		return
	}
	was := make(map[string]string, len(e.listed))
	for i, to := range e.listed {
		was[to] = e.written.recipients[i]
	}
	e.Sender = e.written.sender
	for i := range e.Results {
		e.Results[i].Recipient = was[e.Results[i].Recipient]
	}
}

// cutPeer reads "name [192.0.2.1]:25", of which only the address is always there.
func cutPeer(peer string) (r Result, ok bool) {
	i := strings.LastIndexByte(peer, '[')
	if i < 0 {
		return r, false
	}
	_, r.Addr, r.Port, _, ok = cutHost(peer[i:])
	r.Host = strings.TrimSpace(peer[:i])
	return r, ok
}

func messageOf(e *trackingv1.Event) (m Message, ok bool) {
	m = Message{
		Time: time.UnixMicro(e.GetTimeUnixUs()), Place: Place{File: e.GetOriginId()}, Server: e.GetNode(), VirtualServer: e.GetVirtualServer(),
		Sender: e.GetSender(), Size: e.GetSize(),
	}
	if uid, local := strings.CutPrefix(e.GetPeer(), string(phrase.LocalUser)); local {
		m.Client.User = uid
		return m, true
	}
	peer, ok := cutPeer(e.GetPeer())
	m.Client = Client{Addr: peer.Addr, Hello: peer.Host, Account: e.GetAccount(), SignedIn: e.GetAccount() != ""}
	return m, ok
}

func (p *postroad) refusal(event *trackingv1.Event) {
	m, ok := messageOf(event)
	command := event.GetCommand()
	if !ok || !slices.Contains([]string{"CONNECT", "MAIL", "RCPT", "DATA", "BDAT"}, command) {
		return
	}
	// A replay has neither the TLS handshake nor the commands of the client, so it cannot judge their faults.
	if command == "CONNECT" && !isRefusal(event.GetDetail()) || strings.HasPrefix(event.GetStatus(), "5.5.") {
		return
	}
	r := Result{Fate: Refused, Text: event.GetDetail(), ByContent: command == "DATA" || command == "BDAT"}
	if !isRefusal(r.Text) {
		r.Fate = Discarded
	}
	for _, to := range event.GetRecipients() {
		r.Recipient, r.Final = to, to
		m.Results = append(m.Results, r)
	}
	if len(m.Results) == 0 {
		m.Results = []Result{r}
	}
	p.r.take(&m)
}

func (p *postroad) event(event *trackingv1.Event) {
	p.r.Lines++
	if event.GetKind() == trackingv1.EventKind_EVENT_KIND_REFUSE {
		p.refusal(event)
		return
	}
	key := event.GetOriginId()
	e, ok := p.messages.get(key)
	if !ok {
		e = &entry{}
		p.messages.add(key, e)
	}
	switch event.GetKind() {
	case trackingv1.EventKind_EVENT_KIND_RESOLVE:
		if event.GetSource() == "REWRITE" && !e.queued && e.written == nil { // later ones are of departures
			e.written = &written{event.GetSender(), event.GetRecipients()}
		}
	case trackingv1.EventKind_EVENT_KIND_DSN:
		e.own = true
	case trackingv1.EventKind_EVENT_KIND_RECEIVE:
		switch m, ok := messageOf(event); {
		case !ok || !slices.Contains([]string{"SMTP", "HTTP", "GRPC"}, event.GetSource()):
			e.own = e.own || event.GetQueueId() == key
		case !e.began:
			m.Results = e.Results
			e.Message, e.began, e.listed = m, true, event.GetRecipients()
		}
	default:
		p.outcome(e, event)
	}
	p.messages.weigh(key, e.weight())
}

func (p *postroad) outcome(e *entry, event *trackingv1.Event) {
	r, remote := cutPeer(event.GetPeer())
	e.queued = e.queued || event.GetKind() == trackingv1.EventKind_EVENT_KIND_ROUTE
	if first, _ := word(event.GetPeer()); slices.Contains(p.servers, first) {
		return // the next node tells the rest
	}
	switch kind := event.GetKind(); {
	case kind == trackingv1.EventKind_EVENT_KIND_ROUTE && phrase.ByMX.In(event.GetPeer()):
		r = Result{Fate: Sent, ByMX: true, provisional: true}
	case kind == trackingv1.EventKind_EVENT_KIND_ROUTE:
		return
	case kind == trackingv1.EventKind_EVENT_KIND_DELIVER:
		r = Result{Fate: Delivered, Text: event.GetPeer()}
	case kind == trackingv1.EventKind_EVENT_KIND_FREEZE:
		r = Result{Fate: Held, Text: event.GetDetail(), provisional: true}
	case remote && event.GetSource() == "QUEUE":
		r.Fate, r.provisional = Sent, kind == trackingv1.EventKind_EVENT_KIND_DEFER
	case kind == trackingv1.EventKind_EVENT_KIND_FAIL && event.GetSource() == "RULE":
		r = Result{Fate: Discarded, Text: event.GetDetail()}
	case kind == trackingv1.EventKind_EVENT_KIND_FAIL && event.GetSource() != "ADMIN":
		r = Result{Fate: Bounced, Text: event.GetDetail(), ByContent: event.GetSource() == "MILTER"}
	default:
		return
	}
	for _, to := range event.GetRecipients() {
		r := r
		if i := e.find(to, to); i >= 0 {
			r.ByMX = r.ByMX || e.Results[i].ByMX
		}
		r.Recipient, r.Final = to, to
		e.set(r)
	}
}
