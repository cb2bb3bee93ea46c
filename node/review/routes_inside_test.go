package review

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/postroad/postroad/internal/testsize"
	"github.com/postroad/postroad/linkstate"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/simulate"
	"github.com/postroad/postroad/store/directory"
)

func siteWithTwoServers(i int) string {
	return fmt.Sprintf(`
{kind: RoutingGroup, name: g%[1]d}
{kind: Server, name: a%[1]d, spec: {routingGroup: g%[1]d, fqdn: a%[1]d.example.test}}
{kind: Server, name: b%[1]d, spec: {routingGroup: g%[1]d, fqdn: b%[1]d.example.test}}`, i)
}

// link arrives at the server a of a site, and leaves from its server b.
func link(name string, from, to int, more string) string {
	return fmt.Sprintf("\n{kind: RoutingGroupConnector, name: %s, spec: {sourceGroup: g%d, targetGroup: g%d, localBridgeheads: [b%[2]d], remoteBridgeheads: [a%[3]d], %s}}",
		name, from, to, more)
}

// checkRisks follows the mail of each server to each routing group, and returns how many routes are lost and how many were spared.
func checkRisks(t *testing.T, req Request) (lost, spared int) {
	t.Helper()
	warnings := only(t, func(c *comparison, _ context.Context) {
		mailboxes := groupTargets(c.lastingServers())
		mailboxes = slices.DeleteFunc(mailboxes, func(to probeTarget) bool {
			s, _ := c.after.conf.ServerByGUID(to.Destination.Server)
			return s.Spec.GetDrain() != 0
		})
		for _, from := range c.lastingServers() {
			risky := c.atRisk(from.GUID, mailboxes)
			for i, to := range mailboxes {
				if len(mailboxes) < 10 { // Long routes would only repeat this slowly.
					checkReaches(t, c.after.cluster.Server(from.GUID), to)
				}
				effect := c.lastingEffect(from.GUID, probeSender{}, to.Target)
				if effect.verb == "" && c.outage.concerns(from.GUID) {
					effect = c.outageEffect(from.GUID, probeSender{}, to.Target)
				}
				switch isRisky := slices.Contains(risky, &mailboxes[i]); {
				case !isRisky && effect.verb != "":
					t.Errorf("the route from %s to %s is not checked, but the change %s its mail%s", from.Name, to.text, effect.verb, effect.rest)
				case !isRisky:
					spared++
				case effect.verb != "":
					lost++
				}
			}
		}
	}, req)
	if len(warnings) > 0 {
		t.Errorf("%q", warnings)
	}
	return lost, spared
}

// checkReaches follows the mail that is said to get to a routing group.
func checkReaches(t *testing.T, from *simulate.Server, to probeTarget) {
	for _, env := range []mail.Envelope{{}, {System: true}, {Size: 5 << 20}} {
		if !from.Reaches(env, "", to.Destination.Server) {
			continue
		}
		if o := from.Route(env, "", to.Target)[0]; !o.Fate.Arrives() && o.Hop.Kind != mail.HopNode { // which means too many hops
			t.Errorf("mail from %s does not reach %s: %s", from.Name, to.text, o.Text)
		}
	}
}

func TestNoRouteThatIsLostIsSpared(t *testing.T) {
	settings := []string{"", "", "", "", "", "cost: 30", "cost: 1", "disabled: true", "drain: hard", "drain: soft", "onLinkDown: hold",
		"restrictions: {noUserMessages: true}", "restrictions: {maxMessageSize: 1MB}", `restrictions: {acceptFrom: ["@shop.test"]}`}
	allLost, allSpared := 0, 0
	for seed := range testsize.Cases(uint64(1000)) {
		r := rand.New(rand.NewPCG(seed, 0))
		sites := 2 + r.IntN(4)
		randomLink := func(i int) string {
			from := r.IntN(sites)
			to := (from + 1 + r.IntN(sites-1)) % sites
			if r.IntN(15) == 0 {
				return fmt.Sprintf("\n{kind: SMTPConnector, name: c%d, spec: {routingGroup: g%d, connectedGroups: [{group: g%d}], %s}}",
					i, from, to, []string{"", "smartHosts: [gw.test]"}[r.IntN(2)])
			}
			return link(fmt.Sprint("c", i), from, to, settings[r.IntN(len(settings))])
		}
		text := "{kind: Organization, name: example}"
		for i := range sites {
			text += siteWithTwoServers(i)
		}
		for i := range 2 * sites {
			text += randomLink(i)
		}
		stored := objects{}
		stored.apply(t, text)
		req := Request{Stored: stored.inMemory(), Links: stored.randomOutage(t, r, sites)}
		req.Changes = stored.apply(t, []string{
			randomLink(0), randomLink(0) + randomLink(1), randomLink(99),
			"{kind: Server, name: b0, spec: {routingGroup: g0, fqdn: b0.example.test, drain: hard}}",
		}[r.IntN(4)])
		lost, spared := checkRisks(t, req)
		if allLost, allSpared = allLost+lost, allSpared+spared; t.Failed() {
			t.Fatalf("seed %d", seed)
		}
	}
	if allLost == 0 || allSpared < allLost {
		t.Errorf("%d routes were lost, and %d spared", allLost, allSpared)
	}
}

// randomOutage lets some servers stop or refuse mail, and some connectors fail.
func (stored objects) randomOutage(t *testing.T, r *rand.Rand, sites int) *linkstate.Table {
	var records []*linkstate.Record
	for i := range 2 * sites {
		record := &linkstate.Record{Server: linkstate.GUID(stored.guid(t, directory.KindServer, fmt.Sprint("ab"[i%2:i%2+1], i/2))), Status: linkstate.Alive}
		failing := directory.Key{Kind: directory.KindRoutingGroupConnector, Name: fmt.Sprint("c", r.IntN(2*sites))}
		switch fault := r.IntN(12); {
		case fault == 0:
			record.Status = linkstate.Down
		case fault == 1:
			record.Refusal = "the disk is full"
		case stored[failing] != nil:
			state := linkstate.ConnectorState{Connector: linkstate.GUID(stored.guid(t, failing.Kind, failing.Name)), Down: true}
			if fault%2 == 0 {
				state.Degraded, state.SuppressedUntil = linkstate.Deferring, 1
			}
			record.Connectors = []linkstate.ConnectorState{state}
		}
		records = append(records, record)
	}
	return linkstate.TableOf(records)
}

func TestARouteThatBecomesTooLongIsNotSpared(t *testing.T) {
	const sites = 36
	text := "{kind: Organization, name: example}"
	for i := range sites {
		text += siteWithTwoServers(i) + link(fmt.Sprint("c", i), i, (i+1)%sites, "")
	}
	stored := objects{}
	stored.apply(t, text+link("short", 0, sites-1, ""))
	if lost, _ := checkRisks(t, Request{Stored: stored.inMemory(), Changes: stored.apply(t, "delete RoutingGroupConnector short")}); lost == 0 {
		t.Error("no route is too long")
	}
}

// hubAndSpokes is the relay, to whose site paris the others have connectors.
func hubAndSpokes(t *testing.T, spokes int) objects {
	var sites strings.Builder
	for i := range spokes {
		fmt.Fprintf(&sites, `%[2]s
{kind: RoutingGroupConnector, name: out%[1]d, spec: {sourceGroup: g%[1]d, targetGroup: paris}}
{kind: RoutingGroupConnector, name: in%[1]d, spec: {sourceGroup: paris, targetGroup: g%[1]d}}`, i, siteWithTwoServers(i))
	}
	stored := objects{}
	stored.apply(t, relay+sites.String())
	return stored
}

func TestALargeOrganizationNeedsNoSample(t *testing.T) {
	stored := hubAndSpokes(t, 300)
	got := only(t, (*comparison).routes, Request{Stored: stored.inMemory(), Changes: stored.apply(t, "delete RoutingGroupConnector in57")})
	if len(got) != 1 || !strings.Contains(got[0].Error(), "more to the routing group g57 waiting") {
		t.Errorf("got %q", got)
	}
}

func TestAReviewAllocatesInProportionToTheSites(t *testing.T) {
	allocations := func(spokes int) float64 {
		stored := hubAndSpokes(t, spokes)
		req := Request{Stored: stored.inMemory(), Changes: stored.apply(t, "delete RoutingGroupConnector in7")}
		return testing.AllocsPerRun(1, func() { Of(t.Context(), req) })
	}
	if few, many := allocations(25), allocations(100); many > 6*few {
		t.Errorf("%.0f allocations for 25 sites, and %.0f for 100", few, many)
	}
}

func TestASampleOfTheServersWithUnknownQueuesIsReported(t *testing.T) {
	for spokes, want := range map[int]int{5: 0, 150: 1} {
		stored := hubAndSpokes(t, spokes)
		req := Request{Stored: stored.inMemory()}
		req.Changes = stored.apply(t, "{kind: RoutingGroupConnector, name: in3, spec: {sourceGroup: paris, targetGroup: g3, cost: 7}}")
		got := review(t.Context(), req, []check{{run: (*comparison).queuedMail}})
		if len(got.Warnings) != want || got.Incomplete != (want > 0) || want > 0 && !strings.Contains(got.Texts()[0], "of 302 servers") {
			t.Errorf("%d spokes: got %q", spokes, got.Texts())
		}
	}
}
