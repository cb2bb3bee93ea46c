package stories

import (
	"cmp"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net/netip"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/postroad/postroad/node/admin/operator"
	"github.com/postroad/postroad/node/admin/view"
	"github.com/postroad/postroad/node/inbound/pickup"
	"github.com/postroad/postroad/node/inbound/vserver"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/observe/track"
	"github.com/postroad/postroad/node/queue"
	simulator "github.com/postroad/postroad/node/simulate"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

var organisations = flag.Int("organisations", 30, "how many random organisations TestPredictionsComeTrue draws")

// The review and the replay predict the whole route of a message with package simulate, and `route explain` predicts what the first
// node does. Both are compared with what real nodes then do. The number of a subtest is its seed.
func TestPredictionsComeTrue(t *testing.T) {
	count := *organisations
	if testing.Short() {
		count /= 5
	}
	for seed := range count {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				w := newWorld(t)
				o := drawOrganisation(w, rand.New(rand.NewPCG(uint64(seed), 0)))
				p := startPredicting(w)
				for range 30 {
					p.compare(o.letter())
				}
				if t.Failed() {
					t.Logf("virtual servers: %s\n%s", w.virtualServer, w.moreObjects)
				}
			})
		})
	}
}

// predicting compares predictions with the fates of messages. A fate is a text such as "x@far.example queued".
type predicting struct {
	*world
	mu       sync.Mutex
	accepted []sighting
}

func startPredicting(w *world) *predicting {
	p := &predicting{world: w}
	w.witness = func(s sighting) {
		p.mu.Lock()
		defer p.mu.Unlock()
		if s.accepted && !strings.Contains(s.content, "multipart/report") {
			p.accepted = append(p.accepted, s)
		}
	}
	w.start()
	w.relays[0].run(w.t, w.relays[0].RunPickup)
	return p
}

// compare sends a message, and fails if a prediction differs from its fates.
func (p *predicting) compare(d draft, client int) {
	p.t.Helper()
	what := fmt.Sprintf("from %s to %s at %s, client %d, large %t", d.from, d.to[0], p.nodes[d.node], client, d.large)
	said, err := operator.New(p.relays[d.node].Pipeline).Explain(p.questionAbout(d, client))
	must(p.t, err)
	first, final, returned := p.fates(d, client)
	// A simulation follows each member of a group alone, so it counts two copies where rules redirect two members to one address.
	final = slices.Compact(final)
	for _, recorded := range []*vserver.Recorded{nil, {}} {
		if predicted := slices.Compact(p.simulated(d, client, recorded)); !slices.Equal(predicted, final) {
			p.t.Errorf("%s, recorded %t:\n simulated %q\n happened  %q", what, recorded != nil, predicted, final)
		}
	}
	// The routes leave out the actions of checks, which have a line of their own.
	byCheck := slices.ContainsFunc(said.GetCategory(), func(line string) bool { return strings.Contains(line, " takes the action ") })
	predicted := explained(said, client)
	if returned { // The first node's log then has more than its first decisions.
		first = slices.DeleteFunc(slices.Compact(first), func(fate string) bool { return !slices.Contains(predicted, fate) })
		predicted = slices.Compact(predicted)
	}
	if !byCheck && !slices.Equal(predicted, first) {
		p.t.Errorf("%s:\n explained %q\n happened  %q\n%s", what, predicted, first, view.Route(said))
	}
}

func sizeOf(d draft) int64 {
	if d.large {
		return 22_000
	}
	return 200
}

func (p *predicting) questionAbout(d draft, client int) *topologyv1.ExplainRequest {
	req := &topologyv1.ExplainRequest{Address: d.to[0], Sender: d.from, Size: sizeOf(d), Local: client == localProgram}
	if client != localProgram {
		req.Client, req.Helo = fmt.Sprint("198.51.100.", client), "scanner.example.com"
		req.VirtualServer = map[int]string{trustedClient: p.nodes[d.node], untrustedClient: "public", scannerClient: "scanned"}[client]
	}
	return req
}

var hostOrNode = regexp.MustCompile(`\b(h\d|relay|second|east)\b`)

func peerIn(text string) string {
	return hostOrNode.FindString(strings.ReplaceAll(text, scannerHost, "h0"))
}

// fates sends a message. It returns what the first node has done with it, and what has become of it in the end.
// returned says that another node has sent it back to the first.
func (p *predicting) fates(d draft, client int) (first, final []string, returned bool) {
	name, refusal := p.hand(d, client)
	if refusal != "" {
		return []string{"refused"}, []string{"refused"}, false
	}
	p.wait(30 * time.Second)
	received := false
	for node, r := range p.relays {
		var ends []string
		add := func(list *[]string, recipients []string, fate string) {
			for _, to := range recipients {
				*list = append(*list, to+" "+fate)
			}
		}
		id := name + "@example.com"
		must(p.t, r.Tracking.Flush())
		found, err := r.Tracking.Find(track.Query{Message: id, Limit: 1000})
		must(p.t, err)
		for _, e := range found.Events {
			switch {
			case e.MessageID != id:
			case e.Kind == mail.EventReceive:
				received = true
			case e.Kind == mail.EventDeliver:
				add(&ends, e.Recipients, "delivered")
			case e.Kind == mail.EventFail && e.Source == mail.SourceRule:
				add(&ends, e.Recipients, "discarded")
			case e.Kind == mail.EventFail:
				add(&ends, e.Recipients, "failed")
			case e.Kind == mail.EventSend && node == d.node:
				add(&first, e.Recipients, "sent to "+peerIn(e.Peer))
			case e.Kind == mail.EventSend:
				returned = returned || peerIn(e.Peer) == p.nodes[d.node]
			}
		}
		waiting, err := r.Queues.Find(queue.Search{Limit: 1000})
		must(p.t, err)
		for _, m := range waiting.Messages {
			if m.MessageID == id {
				add(&ends, m.Recipients, "queued")
			}
		}
		if final = append(final, ends...); node == d.node {
			first = append(first, ends...)
		}
	}
	if !received {
		return []string{"dropped"}, []string{"dropped"}, false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, s := range p.accepted {
		for _, to := range s.to {
			final = append(final, to+" sent to "+s.host+" from "+s.from)
		}
	}
	p.accepted = nil
	return slices.Sorted(slices.Values(first)), slices.Sorted(slices.Values(final)), returned
}

func (p *predicting) hand(d draft, client int) (name, refusal string) {
	if client != localProgram {
		p.client.Store(int32(client))
		d.parameters = fmt.Sprint(" SIZE=", sizeOf(d))
		if client == scannerClient { // A prediction assumes that no require rule has applied before the scanner.
			d.header = mail.ProtectedField + ": " + mail.FormatProtected("", "") + "\r\n"
		}
		return p.offer(d)
	}
	p.sent++
	name = messageName(p.sent)
	p.journal.submitted(name, d.to)
	text := fmt.Sprintf("From: %s\r\nSubject: %s\r\nMessage-ID: <%[2]s@example.com>\r\n\r\n%s", d.from, name, strings.Repeat("A page.\r\n", int(sizeOf(d)/10)))
	must(p.t, pickup.Leave(filepath.Join(p.relays[0].Data, pickup.Folder), func(f io.Writer) error {
		return pickup.Compose(f, p.localEnvelope(d), 0, "", false, strings.NewReader(text))
	}))
	return name, ""
}

func (p *predicting) localEnvelope(d draft) *mail.Envelope {
	from, err := mail.ParseAddress(d.from)
	must(p.t, err)
	to, err := mail.ParseAddress(d.to[0])
	must(p.t, err)
	return &mail.Envelope{From: from, Recipients: []mail.Recipient{{Address: to, Notify: mail.NotifyNever}}, Local: true, Size: sizeOf(d), SentSize: sizeOf(d)}
}

func (p *predicting) outcomes(d draft, client int, recorded *vserver.Recorded) []simulator.Outcome {
	r := p.relays[d.node]
	server := simulator.New(r.Catalog, simulator.Options{}).Server(r.Self.GUID)
	if client == localProgram {
		return server.Accept(p.localEnvelope(d))[0]
	}
	return server.Try(p.t.Context(), simulator.Session{
		Local: netip.MustParseAddrPort(fmt.Sprintf("198.51.100.%d:2525", d.node+1)),
		Attempt: vserver.Attempt{Client: netip.AddrFrom4([4]byte{198, 51, 100, byte(client)}), NameKnown: true, Hello: "scanner.example.com",
			Sender: d.from, Recipients: d.to, Size: sizeOf(d), Recorded: recorded},
	}).Outcomes[0]
}

func (p *predicting) simulated(d draft, client int, recorded *vserver.Recorded) (fates []string) {
	words := map[simulator.Fate]string{simulator.Delivered: "delivered", simulator.Bounced: "failed", simulator.Discarded: "discarded", simulator.Held: "queued"}
	for _, o := range p.outcomes(d, client, recorded) {
		switch {
		case o.Fate == simulator.Refused:
			fates = append(fates, "refused")
		case o.Fate == simulator.Discarded && o.Final == "":
			fates = append(fates, "dropped")
		case o.Fate == simulator.Sent:
			fates = append(fates, fmt.Sprintf("%s sent to %s from <%s>", o.LeavesTo, cmp.Or(peerIn(fmt.Sprint(o.Hop.Hosts)), exchanger), o.LeavesFrom))
		default:
			fates = append(fates, o.Final+" "+words[o.Fate])
		}
	}
	return slices.Sorted(slices.Values(fates))
}

func explained(said *topologyv1.ExplainResponse, client int) (fates []string) {
	if said.GetRefusal() != "" {
		return []string{"refused"}
	}
	if client != localProgram && slices.ContainsFunc(said.GetRefusals(), func(r *topologyv1.Refusal) bool { return strings.HasPrefix(r.GetReply(), "250") }) {
		return []string{"dropped"}
	}
	words := map[string]string{"local": "delivered", "failed": "failed", "discarded": "discarded", "held": "queued", "unreachable": "queued",
		"mx": "sent to " + exchanger}
	for _, r := range said.GetRoutes() {
		if r.GetResult() != "redirected" {
			fates = append(fates, r.GetRecipient()+" "+cmp.Or(words[r.GetResult()], "sent to "+peerIn(r.GetNextHop())))
		}
	}
	return slices.Sorted(slices.Values(fates))
}
