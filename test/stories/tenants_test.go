package stories

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/node/admin/operator"
	"github.com/postroad/postroad/node/admin/verify"
	"github.com/postroad/postroad/node/queue/ondisk"
)

// tenants is a relay with the connector "main" for all mail, and two connectors that are reserved for some senders.
// Each connector has a smart host of its own name.
type tenants struct {
	*world
	senders map[string][]string // by connector
	extra   map[string]string   // more fields, by connector
}

func newTenants(t *testing.T) *tenants {
	return &tenants{world: newWorld(t), senders: map[string][]string{}, extra: map[string]string{}}
}

func (w *tenants) apply() {
	w.connectors = nil
	for _, name := range []string{"main", "shop", "club"} {
		fields := "smartHosts: [" + name + ".example], "
		if list := w.senders[name]; len(list) > 0 {
			fields += "senders: ['" + strings.Join(list, "', '") + "'], "
		} else if name != "main" {
			continue
		}
		w.connectors = append(w.connectors, connector{name, fields + w.extra[name]})
	}
	w.t.Log("connectors:", w.connectors)
	if w.relays == nil {
		w.start()
	} else {
		for _, r := range w.relays {
			r.directory <- w.objects()
		}
	}
	w.wait(5 * time.Second)
}

// deliveries returns the host that has accepted each message since the last call.
func (w *tenants) deliveries() map[string]string {
	hosts := map[string]string{}
	for _, e := range w.news() {
		switch e.kind {
		case duplicate, bounce:
			w.t.Errorf("%s: %s", e.subject, e.text)
		case delivery:
			name, _, _ := strings.Cut(e.subject, "(")
			hosts[name], _, _ = strings.Cut(e.text, " ")
		}
	}
	return hosts
}

// Each case queues a message of the scanner while all hosts are down, and then reserves the shop's connector for its domain.
func TestRestrictionsWhenSendersChange(t *testing.T) {
	const scanner, domain = "scanner@shop.example", "@shop.example"
	restricted := func(list, entry string) string { return "restrictions: {" + list + ": ['" + entry + "']}" }
	type fields = map[string]string
	for _, c := range []struct {
		name, reserved string
		before, after  fields
		want           string
	}{
		{"acceptFrom is widened too", scanner, fields{"shop": restricted("acceptFrom", scanner)}, fields{"shop": restricted("acceptFrom", domain)}, "shop"},
		{"only acceptFrom is widened", domain, fields{"shop": restricted("acceptFrom", scanner)}, fields{"shop": restricted("acceptFrom", "@*.example")}, "shop"},
		{"an old exception", "web@shop.example", fields{"shop": restricted("rejectFrom", scanner)}, fields{"shop": restricted("rejectFrom", scanner)}, "main"},
		{"an exception comes with the entry", "web@shop.example", nil, fields{"shop": restricted("rejectFrom", scanner)}, "main"},
		{"a later rejectFrom spares queued mail", domain, nil, fields{"shop": restricted("rejectFrom", scanner)}, "shop"},
		{"another connector keeps its result", "web@shop.example", nil,
			fields{"main": restricted("rejectFrom", domain), "shop": restricted("rejectFrom", scanner)}, "main"},
	} {
		t.Run(c.name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				w := newTenants(t)
				w.senders["shop"], w.extra = []string{c.reserved}, c.before
				w.apply()
				w.do("host main stops")
				w.do("host shop stops")
				w.do("mail from " + scanner)
				w.senders["shop"], w.extra = []string{domain}, c.after
				w.apply()
				w.do("host main recovers")
				w.do("host shop recovers")
				w.wait(15 * time.Minute)
				if got := w.deliveries()["m1"]; got != c.want {
					t.Errorf("sent through %q, want %s", got, c.want)
				}
			})
		})
	}
}

func TestAFrozenQueueKeepsItsMailWhenSendersChange(t *testing.T) {
	for _, main := range []string{"recovers", "stops"} {
		simulate(t, func(t *testing.T) {
			w := newTenants(t)
			w.senders["shop"] = []string{"scanner@shop.example"}
			w.apply()
			w.do("host main " + main)
			w.do("host shop stops")
			w.do("mail 20 every 1s from scanner@shop.example")
			queues := w.relays[0].Queues
			var names []string
			for _, q := range queues.List() {
				if q.Messages > 0 {
					names = append(names, q.Name)
				}
			}
			_, err := queues.FreezeQueues(names, ondisk.Note{By: "admin"})
			must(t, err)
			w.senders["shop"] = []string{"@shop.example"}
			// The frozen queue now leads to main, but its mail does not.
			w.moreObjects = "- {kind: MailRule, name: guard, spec: {match: 'connector = main', action: bounce}}"
			w.apply()
			w.do("host shop recovers")
			w.wait(15 * time.Minute)
			if sent := w.deliveries(); len(sent) > 0 {
				t.Fatalf("frozen mail was sent: %v", sent)
			}
			_, err = queues.ThawQueues(names)
			must(t, err)
			w.wait(time.Minute)
			sent := w.deliveries()
			for n := range 20 {
				if name := messageName(n + 1); sent[name] != "shop" {
					t.Errorf("%s was sent through %q", name, sent[name])
				}
			}
		})
	}
}

func TestMailAtABridgeheadStaysInItsTenant(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := newTenants(t)
		w.nodes = append(w.nodes, "edge")
		w.senders["shop"] = []string{"scanner@shop.example"}
		w.extra = map[string]string{"main": "localBridgeheads: [edge]", "shop": "localBridgeheads: [edge]"}
		w.apply()
		w.do("host shop at RCPT replies 451 4.2.0 Try later")
		w.do("mail 5 every 1s from scanner@shop.example")
		w.senders["shop"] = []string{"@shop.example"}
		w.apply()
		w.do("host shop recovers")
		w.wait(time.Hour)
		sent := w.deliveries()
		for n := range 5 {
			if name := messageName(n + 1); !strings.HasPrefix(sent[name], "shop") {
				t.Errorf("%s was sent through %q", name, sent[name])
			}
		}
	})
}

func TestADrainHoldsTheMailThatFollowsChangedSenders(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := newTenants(t)
		w.senders["shop"], w.extra["shop"] = []string{"scanner@shop.example"}, "drain: hard"
		w.apply()
		w.do("mail from scanner@shop.example")
		w.senders["shop"] = []string{"@shop.example"}
		w.apply()
		var drained []string
		for _, q := range operator.New(w.relays[0].Pipeline).WaitingQueues() {
			if q.GetMessages() > 0 {
				drained = append(drained, verify.DrainedConnectors(q.Queue)...)
			}
		}
		if sent := w.deliveries(); len(sent) > 0 || !slices.Equal(drained, []string{"shop"}) {
			t.Fatalf("sent %v, and the queues wait for the drain of %v", sent, drained)
		}
		clear(w.extra)
		w.apply()
		if got := w.deliveries()["m1"]; got != "shop" {
			t.Errorf("sent through %q", got)
		}
	})
}
