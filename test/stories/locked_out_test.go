package stories

import (
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/node/alerting/channel"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// office has a scanner that has sent mail through the first node, and takes note of the alerts about refused clients.
type office struct {
	*world
	alerts []channel.Notice
}

func newOffice(t *testing.T, moreNodes ...string) *office {
	w := newWorld(t)
	w.diagnosis, w.truePorts = true, true
	w.nodes = append(w.nodes, moreNodes...)
	w.connectors = []connector{{"internet", "smartHosts: [gw.example]"}}
	w.host("gw")
	w.start()
	w.submit(draft{from: usualSender, large: true})
	w.wait(time.Minute)
	return &office{world: w}
}

func (o *office) change(edit func(*world)) {
	edit(o.world)
	o.publish()
	o.wait(time.Second)
}

// keepsTrying offers three different messages that must be refused, within half an hour.
func (o *office) keepsTrying(d draft) (refusal string) {
	o.t.Helper()
	for range 3 {
		if _, refusal = o.offer(d); refusal == "" {
			o.t.Fatal("the message is accepted")
		}
		o.wait(11 * time.Minute)
	}
	return refusal
}

// hasAlerts compares the number of alerts and of their ends, after the time that these need.
func (o *office) hasAlerts(began, ended int) {
	o.t.Helper()
	o.wait(5 * time.Minute)
	for _, p := range o.journal.takePages() {
		o.alerts = append(o.alerts, slices.DeleteFunc(p.notices, func(n channel.Notice) bool { return n.Code != doctor.ClientsLockedOut })...)
	}
	ends := slices.DeleteFunc(slices.Clone(o.alerts), func(n channel.Notice) bool { return !n.Ended })
	if len(o.alerts)-len(ends) != began || len(ends) != ended {
		o.t.Fatalf("want %d alerts and %d ends, got %+v", began, ended, o.alerts)
	}
}

func inVirtualServer(fields string) func(*world) { return func(w *world) { w.virtualServer = fields } }

func inRule(match string) func(*world) {
	return func(w *world) { w.rules["stop"] = "action: refuse, match: '" + match + "'" }
}

func inConnector(fields string) func(*world) {
	return func(w *world) { w.connectors[0].fields = "smartHosts: [gw.example], " + fields }
}

func withoutSettings(w *world) {
	w.virtualServer, w.organization, w.moreObjects = "", "", ""
	clear(w.rules)
	w.connectors = []connector{{"internet", "smartHosts: [gw.example]"}}
}

func TestEverySettingThatRefusesAllMailOfAClientRaisesAnAlert(t *testing.T) {
	for name, c := range map[string]struct {
		edit func(*world)
		fix  string
	}{
		"authentication":   {inVirtualServer("authentication: {required: true}"), "authentication.required"},
		"check":            {inVirtualServer(`checks: [{match: 'sender = "scan@example.com"', action: REJECT}]`), "checks[0]"},
		"deferring check":  {inVirtualServer(`checks: [{match: 'sender = "scan@example.com"', action: DEFER}]`), "checks[0]"},
		"size":             {inVirtualServer("limits: {maxMessageSize: 10KiB}"), "limits.maxMessageSize"},
		"header lines":     {inVirtualServer("limits: {maxHeaderLines: 2}"), "limits.maxHeaderLines"},
		"rule for senders": {inRule(`sender = "scan@example.com"`), "MailRule stop"},
		"rule for content": {inRule(`header.Subject =~ "."`), "MailRule stop"},
		"connector's size": {inConnector("restrictions: {maxMessageSize: 10KiB}"), "size limit"},
		"connector's list": {inConnector("restrictions: {acceptFrom: [boss@example.com]}"), "route explain"},
		"connectorsOnly": {func(w *world) {
			inConnector("addressSpaces: [partner.example]")(w)
			w.virtualServer = "connectorsOnly: true"
		}, "route explain"},
		"message filter": {func(w *world) {
			w.moreObjects = "- {kind: MessageFilter, name: stop, spec: {senders: [scan@example.com]}}\n"
		}, "MessageFilter stop"},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				o := newOffice(t)
				o.change(c.edit)
				refusal := o.keepsTrying(draft{from: usualSender, large: true})
				o.hasAlerts(1, 0)
				if a := o.alerts[0]; !strings.Contains(a.Text, "198.51.100.99") || !strings.Contains(a.Text, refusal[:9]) || !strings.Contains(a.Cure, c.fix) {
					t.Errorf("want the client, %q and %q in %+v", refusal, c.fix, a)
				}
				o.restart(0)
				o.hasAlerts(1, 0)
				o.change(withoutSettings)
				o.send(usualSender)
				o.hasAlerts(1, 1)
			})
		})
	}
}

func TestEverydayRefusalsRaiseNoAlert(t *testing.T) {
	scan := draft{from: usualSender, large: true}
	for name, story := range map[string]func(*office){
		"mistyped recipients": func(o *office) {
			o.change(func(w *world) {
				w.moreObjects = "- {kind: RecipientPolicy, name: default, spec: {domains: [{domain: example.com}]}}\n"
			})
			o.keepsTrying(draft{from: usualSender, to: []string{"pta@example.com"}})
		},
		"recipient that a rule forbids": func(o *office) {
			o.change(inRule(`recipient = "rival@example.org"`))
			o.keepsTrying(draft{from: usualSender, to: []string{"rival@example.org"}})
		},
		"one oversized scan": func(o *office) {
			o.change(inVirtualServer("limits: {maxMessageSize: 10KiB}"))
			for range 4 {
				o.sent = 1 // the same message again
				o.offer(scan)
				o.wait(11 * time.Minute)
			}
		},
		"larger scans than ever": func(o *office) {
			o.change(inVirtualServer("limits: {maxMessageSize: 10KiB}"))
			o.client.Store(98)
			o.send(usualSender)
			o.keepsTrying(scan)
		},
		"client that never worked": func(o *office) {
			o.change(inRule(`header.Subject =~ "."`))
			o.client.Store(98)
			o.keepsTrying(scan)
		},
		"drained connector with a backup for others": func(o *office) {
			o.change(func(w *world) {
				inConnector("drain: hard")(w)
				w.connectors = append(w.connectors, connector{"backup", "smartHosts: [gw.example], restrictions: {acceptFrom: [boss@example.com]}"})
			})
			for range 3 {
				o.offer(scan)
				o.wait(11 * time.Minute)
			}
		},
		"drained node": func(o *office) {
			objects := o.objects()
			server := slices.IndexFunc(objects, func(x *directoryv1.Object) bool { return x.GetServer() != nil })
			objects[server] = proto.CloneOf(objects[server])
			objects[server].GetServer().Drain = directoryv1.DrainMode_DRAIN_MODE_HARD
			o.relays[0].directory <- objects
			o.wait(time.Second)
			o.keepsTrying(scan)
			o.keepsTrying(scan)
			o.keepsTrying(scan)
		},
		"rate limit": func(o *office) {
			o.change(inVirtualServer("rateLimits: [{per: client, messages: 1, period: 2h}]"))
			o.offer(scan)
			o.keepsTrying(scan)
			o.keepsTrying(scan)
			o.keepsTrying(scan)
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				o := newOffice(t)
				story(o)
				o.hasAlerts(0, 0)
			})
		})
	}
}

func refusesAt(node string) func(*world) {
	return inRule(`sender = "scan@example.com" and node = "` + node + `"`)
}

func TestAClientThatMovesToANodeThatRefusesItRaisesAnAlert(t *testing.T) {
	simulate(t, func(t *testing.T) {
		o := newOffice(t, "second")
		o.change(refusesAt("second"))
		o.offer(draft{from: usualSender, node: 1})
		o.hasAlerts(1, 0)
		o.restart(1)
		o.hasAlerts(1, 0)
		o.send(usualSender)
		o.hasAlerts(1, 1)
	})
}

func TestAClientThatFailsOverToItsUsualNodeRaisesNoAlert(t *testing.T) {
	simulate(t, func(t *testing.T) {
		o := newOffice(t, "second")
		o.change(refusesAt("second"))
		for range 4 {
			o.offer(draft{from: usualSender, node: 1})
			o.send(usualSender)
			o.wait(11 * time.Minute)
		}
		o.hasAlerts(0, 0)
	})
}

func TestTheAlertEndsWhenTheClientHasMovedToAnotherNode(t *testing.T) {
	simulate(t, func(t *testing.T) {
		o := newOffice(t, "second")
		o.change(refusesAt(firstNode))
		o.offer(draft{from: usualSender})
		o.hasAlerts(1, 0)
		o.submit(draft{from: usualSender, node: 1})
		o.wait(time.Hour)
		o.hasAlerts(1, 1)
	})
}
