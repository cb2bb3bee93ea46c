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
	// Search queries the tracking of the cluster.
	Search       func(context.Context, *trackingv1.SearchRequest) (*trackingv1.SearchResponse, error)
	Since, Until time.Time
	// Servers are the names of all nodes. They tell hops within the cluster from deliveries to other hosts.
	Servers []string
	// Progress is told how many microseconds of the period have been read. It may be nil.
	Progress func(done, total int64)
}

// searchLimit is the greatest number of events that one search returns.
const searchLimit = 20_000

// ReadTracking passes each message and each refusal of the period to emit.
func ReadTracking(ctx context.Context, t Tracking, emit func(*Message)) (Summary, error) {
	p := &postroadParser{reader: newReader(emit), servers: t.Servers, gaps: map[string]string{}}
	p.messages.onEvict = p.finishMessage
	p.reader.noteFormat("Postroad tracking")
	if err := p.readPeriod(ctx, t); err != nil {
		return p.reader.Summary, err
	}
	p.messages.evictAll()
	for _, node := range slices.Sorted(maps.Keys(p.gaps)) {
		p.reader.Gaps = append(p.reader.Gaps, fmt.Sprintf("the tracking of %s is missing or incomplete: %s", node, p.gaps[node]))
	}
	return p.reader.Summary, nil
}

// postroadParser joins the tracking events of all nodes into messages. It groups them by origin ID, which a message gets
// at its first node and keeps on all others. A message stays in the table until the table is full or the period ends.
type postroadParser struct {
	reader   *reader
	servers  []string // These are the names of all nodes.
	messages table[string, *pendingMessage]
	gaps     map[string]string // For each node whose tracking is missing or incomplete, this has the reason.
}

// readPeriod processes all events of the period. A search that reaches searchLimit returns only the latest events, so
// the period is read in windows of time. A window that has too many events is tried again at a quarter of its length, and
// a window with few events makes the next window twice as long.
func (p *postroadParser) readPeriod(ctx context.Context, t Tracking) error {
	start := t.Since.UnixMicro()
	end := t.Until.UnixMicro()
	window := end - start
	for from := start; from < end; {
		to := min(from+window, end)
		events, limited, err := p.searchWindow(ctx, t, from, to)
		if err != nil {
			return err
		}
		if limited && to-from > 1 {
			window = max((to-from)/4, 1)
			continue
		}
		for _, event := range events {
			p.recordEvent(event)
		}
		from = to
		if len(events) < searchLimit/4 {
			window = min(2*window, end-start)
		}
		if t.Progress != nil {
			t.Progress(from-start, end-start)
		}
	}
	return nil
}

// searchWindow returns the events between two times in Unix microseconds. It needs one search for accepted mail and
// another for refusals. limited says that the events are incomplete, because a search has reached searchLimit. Otherwise
// searchWindow also notes the nodes that could not answer in full.
func (p *postroadParser) searchWindow(ctx context.Context, t Tracking, from, to int64) (events []*trackingv1.Event, limited bool, err error) {
	gaps := map[string]string{}
	for _, refused := range []bool{false, true} {
		res, err := t.Search(ctx, &trackingv1.SearchRequest{SinceUnixUs: from, UntilUnixUs: to, Refused: refused, Limit: searchLimit, AllNodes: true})
		if err != nil {
			return nil, false, err
		}
		events = append(events, res.GetEvents()...)
		if res.GetLimited() {
			return events, true, nil
		}
		maps.Copy(gaps, res.GetMissing())
		maps.Copy(gaps, res.GetIncomplete())
	}
	maps.Copy(p.gaps, gaps)
	return events, false, nil
}

// finishMessage emits a message that has left the table, or counts it as left out if no client's arrival was seen.
func (p *postroadParser) finishMessage(m *pendingMessage) {
	switch {
	case m.arrivalSeen:
		m.matchResultsToRecipients()
		m.undoRewrite()
		p.reader.emit(&m.Message)
	case m.notFromClient:
		p.reader.LeftOut[leftOutGenerated]++
	case len(m.Results) > 0:
		p.reader.LeftOut[leftOutBeforeLog]++
	}
}

// envelope is the sender and the recipients of a message.
type envelope struct {
	sender     string
	recipients []string
}

// undoRewrite puts back the addresses as the client gave them, if address rewriting changed them at arrival. A replay
// applies the rewriting rules again, so it must start from the original addresses. The two lists of recipients correspond
// by position, and nothing is put back if their lengths differ.
func (m *pendingMessage) undoRewrite() {
	if m.beforeRewrite == nil || len(m.beforeRewrite.recipients) != len(m.envelopeRecipients) {
		return
	}
	originalOf := make(map[string]string, len(m.envelopeRecipients))
	for i, to := range m.envelopeRecipients {
		originalOf[to] = m.beforeRewrite.recipients[i]
	}
	m.Sender = m.beforeRewrite.sender
	for i := range m.Results {
		m.Results[i].Recipient = originalOf[m.Results[i].Recipient]
	}
}

// parsePeer reads the peer of an event in the form "name [192.0.2.1]:25", in which the name and the port are optional.
// ok is false if the peer has no IP address.
func parsePeer(peer string) (host loggedHost, ok bool) {
	bracket := strings.LastIndexByte(peer, '[')
	if bracket < 0 {
		return host, false
	}
	host, _, ok = cutHost(peer[bracket:])
	host.name = strings.TrimSpace(peer[:bracket])
	return host, ok
}

// messageOf builds a message without results from the event of an arrival or a refusal. ok is false if the event's peer
// is neither a local user nor a host with an IP address.
func messageOf(event *trackingv1.Event) (m Message, ok bool) {
	m = Message{
		Time:          time.UnixMicro(event.GetTimeUnixUs()),
		Place:         Place{File: event.GetOriginId()},
		Server:        event.GetNode(),
		VirtualServer: event.GetVirtualServer(),
		Sender:        event.GetSender(),
		Size:          event.GetSize(),
	}
	if uid, local := strings.CutPrefix(event.GetPeer(), string(phrase.LocalUser)); local {
		m.Client.User = uid
		return m, true
	}
	peer, ok := parsePeer(event.GetPeer())
	m.Client = Client{Addr: peer.addr, Hello: peer.name, Account: event.GetAccount(), SignedIn: event.GetAccount() != ""}
	return m, ok
}

// recordRefusal emits a refused connection or command as a message of its own. An event whose detail is not a 4xx or
// 5xx reply stands for mail that was discarded in the dialogue.
func (p *postroadParser) recordRefusal(event *trackingv1.Event) {
	m, ok := messageOf(event)
	command := event.GetCommand()
	if !ok || !slices.Contains([]string{"CONNECT", "MAIL", "RCPT", "DATA", "BDAT"}, command) {
		return
	}
	// A replay has neither the TLS handshake nor the commands of the client, so it cannot judge their faults.
	handshakeFailed := command == "CONNECT" && !isRefusal(event.GetDetail())
	protocolError := strings.HasPrefix(event.GetStatus(), "5.5.")
	if handshakeFailed || protocolError {
		return
	}
	result := Result{Fate: Refused, Text: event.GetDetail(), ByContent: command == "DATA" || command == "BDAT"}
	if !isRefusal(result.Text) {
		result.Fate = Discarded
	}
	for _, to := range event.GetRecipients() {
		result.Recipient = to
		result.Final = to
		m.Results = append(m.Results, result)
	}
	if len(m.Results) == 0 {
		m.Results = []Result{result}
	}
	p.reader.emit(&m)
}

// recordEvent adds one tracking event to its message.
func (p *postroadParser) recordEvent(event *trackingv1.Event) {
	p.reader.Lines++
	if event.GetKind() == trackingv1.EventKind_EVENT_KIND_REFUSE {
		p.recordRefusal(event)
		return
	}
	key := event.GetOriginId()
	m, ok := p.messages.get(key)
	if !ok {
		m = &pendingMessage{}
		p.messages.add(key, m)
	}
	switch event.GetKind() {
	case trackingv1.EventKind_EVENT_KIND_RESOLVE:
		// Only the first rewrite before routing happened at arrival. Later rewrites apply to mail that leaves.
		if event.GetSource() == "REWRITE" && !m.queued && m.beforeRewrite == nil {
			m.beforeRewrite = &envelope{sender: event.GetSender(), recipients: event.GetRecipients()}
		}
	case trackingv1.EventKind_EVENT_KIND_DSN:
		m.notFromClient = true
	case trackingv1.EventKind_EVENT_KIND_RECEIVE:
		m.recordReceive(event)
	default:
		p.recordOutcome(m, event)
	}
	p.messages.setWeight(key, m.weight())
}

// recordReceive processes a RECEIVE event. The first arrival from a client supplies the client and the envelope, and later
// arrivals are hops within the cluster. If a message has its origin in an event without a client, a node generated it.
func (m *pendingMessage) recordReceive(event *trackingv1.Event) {
	arrival, hasClient := messageOf(event)
	fromClient := hasClient && slices.Contains([]string{"SMTP", "HTTP", "GRPC"}, event.GetSource())
	if !fromClient {
		if event.GetQueueId() == event.GetOriginId() {
			m.notFromClient = true
		}
		return
	}
	if m.arrivalSeen {
		return
	}
	arrival.Results = m.Results // The events of another node may have come first.
	m.Message = arrival
	m.arrivalSeen = true
	m.envelopeRecipients = event.GetRecipients()
}

// recordOutcome records the result that an event gives to its recipients, if it gives any.
func (p *postroadParser) recordOutcome(m *pendingMessage, event *trackingv1.Event) {
	if event.GetKind() == trackingv1.EventKind_EVENT_KIND_ROUTE {
		m.queued = true
	}
	if peerName, _ := cutWord(event.GetPeer()); slices.Contains(p.servers, peerName) {
		return // The mail goes to another node, whose events have the result.
	}
	outcome, ok := resultOfEvent(event)
	if !ok {
		return
	}
	for _, to := range event.GetRecipients() {
		result := outcome
		result.Recipient = to
		result.Final = to
		if i := m.findResult(to, to); i >= 0 && m.Results[i].ByMX { // Only the earlier ROUTE event knows of the MX lookup.
			result.ByMX = true
		}
		m.setResult(result)
	}
}

// resultOfEvent translates an event into a result without addresses. ok is false if the event decides no recipient's
// fate. Any attempt at another host counts as Sent, even if it failed, because it shows the chosen route.
func resultOfEvent(event *trackingv1.Event) (result Result, ok bool) {
	kind := event.GetKind()
	source := event.GetSource()
	peer, peerIsHost := parsePeer(event.GetPeer())
	switch {
	case kind == trackingv1.EventKind_EVENT_KIND_ROUTE && phrase.ByMX.In(event.GetPeer()):
		return Result{Fate: Sent, ByMX: true, provisional: true}, true
	case kind == trackingv1.EventKind_EVENT_KIND_ROUTE:
		return Result{}, false
	case kind == trackingv1.EventKind_EVENT_KIND_DELIVER:
		return Result{Fate: Delivered, Text: event.GetPeer()}, true
	case kind == trackingv1.EventKind_EVENT_KIND_FREEZE:
		return Result{Fate: Held, Text: event.GetDetail(), provisional: true}, true
	case peerIsHost && source == "QUEUE":
		deferred := kind == trackingv1.EventKind_EVENT_KIND_DEFER
		return Result{Fate: Sent, Host: peer.name, Addr: peer.addr, Port: peer.port, provisional: deferred}, true
	case kind == trackingv1.EventKind_EVENT_KIND_FAIL && source == "RULE":
		return Result{Fate: Discarded, Text: event.GetDetail()}, true
	case kind == trackingv1.EventKind_EVENT_KIND_FAIL && source != "ADMIN":
		return Result{Fate: Bounced, Text: event.GetDetail(), ByContent: source == "MILTER"}, true
	}
	return Result{}, false
}
