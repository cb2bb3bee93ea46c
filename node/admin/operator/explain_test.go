package operator

import (
	"cmp"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/observe/track"
	"github.com/postroad/postroad/node/queue"
	"github.com/postroad/postroad/node/queue/ondisk"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

var organizations = flag.Int("organizations", 15, "how many random organisations TestExplainTellsWhatHappens draws")

// explainTellsWays follows real messages, the copies of their lists, and the reports about them.
func explainTellsWays(t *testing.T) {
	hosts := []string{startSink(t, 2), startSink(t, 3), startSink(t, 4), startSink(t, 5)}
	peer := startSink(t, 6)
	seen := map[string]int{}
	ran := 0
	for seed := range *organizations {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			w := &world{Rand: rand.New(rand.NewPCG(uint64(seed), 0)), hosts: hosts, peer: peer}
			organization := w.organization()
			defer func() {
				if t.Failed() {
					t.Logf("%s", organization)
				}
			}()
			c := comparison{t: t, op: startNode(t, organization), matches: w.matches, seen: seen}
			var sent []letter
			var answers []*topologyv1.ExplainResponse
			for n := range 30 {
				l := w.letter(n)
				said := c.explain(&topologyv1.ExplainRequest{
					Address: l.to, Sender: cmp.Or(l.from, "<>"), Size: int64(len(l.text)), Priority: l.priority, Local: l.local,
				})
				if refused := send(t, c.op, l); refused != "" || said.GetRefusal() != "" {
					c.refusal(l, said, refused)
				} else {
					sent, answers = append(sent, l), append(answers, said)
				}
			}
			run(t, c.op.stages.RunPickup) // only now, so that its first look finds all
			for i, l := range sent {
				what := fmt.Sprintf("from <%s>, %s, %d octets, local %t", l.from, l.priority, len(l.text), l.local)
				c.reports(l, c.await(what, l.id, answers[i]))
			}
			ran++
		})
	}
	t.Log(seen)
	for _, kind := range []string{
		"local", "sent", "node", "waits", "unreachable", "failed", "held", "returned", "refused", "report", "spread",
		"redirect applies", "redirect passed over", "journal applies", "bounce depends",
	} {
		if seen[kind] == 0 && ran >= 15 {
			t.Errorf("no message had the fate %q", kind)
		}
	}
}

// comparison holds explanations against the tracking log and the queues of a running node.
type comparison struct {
	t       *testing.T
	op      *Operator
	matches map[string]string
	seen    map[string]int // kinds of fate
}

func (c comparison) explain(req *topologyv1.ExplainRequest) *topologyv1.ExplainResponse {
	said, err := c.op.Explain(req)
	if err != nil {
		c.t.Fatalf("%v: %v", req, err)
	}
	effects := slices.Clone(said.GetJournals())
	for _, r := range said.GetRoutes() {
		effects = append(effects, r.GetRules()...)
		c.seen["spread"] += len(r.GetSpread())
	}
	for _, e := range effects {
		c.seen[e.GetAction()+" "+e.GetState()]++
		given := !regexp.MustCompile("header|client|virtualserver|submitter = relay").MatchString(c.matches[e.GetRule()])
		if e.GetState() == "depends" && (given || len(e.GetDependsOn()) == 0) {
			c.t.Errorf("%v: the question gives all that the rule needs: %v", req, e)
		}
	}
	return said
}

func (c comparison) refusal(l letter, said *topologyv1.ExplainResponse, refused string) {
	c.seen["refused"]++
	named := slices.ContainsFunc(said.GetRefusals(), func(r *topologyv1.Refusal) bool { return strings.Contains(r.GetReply(), " "+refused+" ") })
	if !named {
		c.t.Errorf("from <%s>: RCPT got %q, explained as %v", l.from, refused, said)
	}
}

// reports compares the reports that the sender of a letter has got about it.
func (c comparison) reports(l letter, id mail.ID) {
	linked, err := c.op.stages.Tracking.Find(track.Query{Message: id.String(), Limit: 1000})
	if err != nil {
		c.t.Fatal(err)
	}
	for _, e := range linked.Events {
		if e.Kind != mail.EventDSN || e.Linked != id || l.from == "" {
			continue
		}
		c.seen["report"]++
		said := c.explain(&topologyv1.ExplainRequest{Address: l.from, System: true, Size: e.Size, Priority: l.priority, Authenticated: l.local})
		c.await("a report", e.MessageID, said)
	}
}

// await waits until a message has fared as was said, and returns its queue ID.
func (c comparison) await(what, id string, said *topologyv1.ExplainResponse) mail.ID {
	for deadline := time.Now().Add(30 * time.Second); ; time.Sleep(5 * time.Millisecond) {
		got, events := c.fates(id)
		if agree(said, got) && len(events) > 0 {
			for _, list := range got.of {
				kind, _, _ := strings.Cut(list[0], " ")
				c.seen[kind]++
			}
			return events[0].ID
		}
		if time.Now().After(deadline) {
			said.Category = nil
			for _, r := range said.GetRoutes() {
				r.Candidates, r.Bridgeheads = nil, nil
			}
			c.t.Fatalf("%s\nhappened: %+v\nexplained: %v", what, got, said)
		}
	}
}

// fates are what has become of a message and its copies so far.
type fates struct {
	of         map[string][]string // by recipient
	redirected map[string]bool     // recipients whom a rule has redirected
	journals   []string
}

var sinkAddress = regexp.MustCompile(`127\.0\.0\.\d`)

func (c comparison) fates(id string) (fates, []mail.Event) {
	f := fates{of: map[string][]string{}, redirected: map[string]bool{}}
	add := func(recipients []string, fate string) {
		for _, to := range recipients {
			f.of[to] = append(f.of[to], fate)
		}
	}
	waiting, err := c.op.stages.Queues.Find(queue.Search{Limit: 1000})
	if err != nil {
		c.t.Fatal(err)
	}
	for _, m := range waiting.Messages {
		switch {
		case m.MessageID != id:
		case m.Hold != "":
			add(m.Recipients, "held by "+ondisk.RuleOf(m.Hold))
		case m.State == "scheduled":
			add(m.Recipients, "waits for "+cmp.Or(sinkAddress.FindString(m.NextHop), m.NextHop))
		case m.NextHop == "currently unreachable":
			add(m.Recipients, "unreachable")
		default:
			add(m.Recipients, "node "+m.NextHop) // or it is still moving
		}
	}
	found, err := c.op.stages.Tracking.Find(track.Query{Message: id, Limit: 1000})
	if err != nil {
		c.t.Fatal(err)
	}
	for _, e := range found.Events {
		_, rule, byRule := strings.Cut(e.Detail, "refused by rule ")
		switch {
		case e.MessageID != id:
		case e.Kind == mail.EventDeliver:
			add(e.Recipients, "local")
		case e.Kind == mail.EventSend:
			add(e.Recipients, "sent to "+sinkAddress.FindString(e.Peer)+" over "+e.Connector)
		case e.Kind == mail.EventFail && byRule:
			add(e.Recipients, "returned by "+rule)
		case e.Kind == mail.EventFail:
			add(e.Recipients, "failed "+e.Status)
		case e.Kind == mail.EventRedirect && e.Source == "JOURNAL":
			f.journals = append(f.journals, e.Recipients...)
		case e.Kind == mail.EventRedirect && e.Source == "ADMIN":
			for _, to := range e.Recipients {
				f.redirected[to] = true
			}
		}
	}
	return f, found.Events
}

// agree says whether each recipient has one of the fates that the answer allows, and nobody else has any.
func agree(said *topologyv1.ExplainResponse, got fates) bool {
	left := maps.Clone(got.of)
	for _, r := range said.GetRoutes() {
		to, ways := r.GetRecipient(), r.GetSpread()
		if len(ways) == 0 {
			ways = []*topologyv1.Route{r}
		}
		i := slices.IndexFunc(left[to], func(fate string) bool {
			return slices.ContainsFunc(ways, func(way *topologyv1.Route) bool { return allows(way, fate, got.redirected[to]) })
		})
		if i < 0 {
			return false
		}
		if left[to] = slices.Delete(slices.Clone(left[to]), i, i+1); len(left[to]) == 0 {
			delete(left, to)
		}
	}
	journals := got.journals
	for _, e := range said.GetJournals() {
		if e.GetState() == "applies" && !slices.Contains(got.journals, e.GetTo()) {
			return false
		}
		journals = slices.DeleteFunc(slices.Clone(journals), func(to string) bool { return to == e.GetTo() })
	}
	return len(left)+len(journals) == 0
}

func allows(r *topologyv1.Route, fate string, redirected bool) bool {
	for _, e := range r.GetRules() {
		by := map[string]string{"hold": "held by ", "bounce": "returned by "}[e.GetAction()]
		switch {
		case e.GetState() == "depends" && e.GetAction() == "redirect":
			if redirected && (strings.HasPrefix(e.GetTo(), "connector:") || fate == "sent to "+sinkAddress.FindString(e.GetTo())+" over ") {
				return true
			}
		case e.GetState() == "depends" && fate == by+e.GetRule():
			return true
		case e.GetState() == "applies" && by != "":
			return fate == by+e.GetRule() && r.GetResult() == map[string]string{"hold": "held", "bounce": "failed"}[e.GetAction()]
		case e.GetState() == "applies" && !redirected:
			return false
		}
	}
	next := cmp.Or(sinkAddress.FindString(r.GetNextHop()), r.GetNextHop())
	if r.GetWaitsFor() != "" {
		return fate == "waits for "+next
	}
	return fate == map[string]string{
		"local": "local", "unreachable": "unreachable", "failed": "failed " + r.GetStatus(), "node": "node " + next,
		"smart host": "sent to " + next + " over " + r.GetConnector(),
	}[r.GetResult()]
}
