package pipeline

import (
	"testing"
	"time"

	"github.com/postroad/postroad/deploy/scenarios"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/observe/track"
)

func TestEventsNameTheDeviceAndTheSiteOfEntry(t *testing.T) {
	p := pipelineOf(t, string(scenarios.ThreeSites)+`
---
{kind: Device, name: mfp, spec: {addresses: [10.9.0.7]}}
---
{kind: VirtualServer, name: of-server, spec: {server: oslo-1, bindings: [":2601"]}}
---
{kind: VirtualServer, name: of-group, spec: {routingGroup: berlin, bindings: [":2602"]}}
`)
	conf := p.Catalog.Config()
	ofServer, _ := conf.VirtualServer("of-server")
	ofGroup, _ := conf.VirtualServer("of-group")
	oslo, _ := conf.Group("oslo")
	paris, _ := conf.Group("paris")
	node, way := mail.GUID{9}, []mail.GUID{oslo.GUID, paris.GUID}
	for name, c := range map[string]struct {
		envelope     mail.Envelope
		device, site string
	}{
		"on the first node": {mail.Envelope{VirtualServer: ofServer.GUID, ClientHost: "10.9.0.7"}, "mfp", "oslo"},
		"another client":    {mail.Envelope{VirtualServer: ofGroup.GUID, ClientHost: "10.9.0.8"}, "", "berlin"},
		"on a later node": {mail.Envelope{FromNode: node, VirtualServer: ofServer.GUID, ClientHost: "10.9.0.8",
			Entry: mail.Source{VirtualServer: ofGroup.GUID, Client: "10.9.0.7"}}, "mfp", "berlin"},
		"a node at a device's address":   {mail.Envelope{FromNode: node, ClientHost: "10.9.0.7", Visited: way}, "", "oslo"},
		"a bounce":                       {mail.Envelope{System: true, VirtualServer: ofGroup.GUID, Visited: way}, "", "oslo"},
		"a virtual server that has gone": {mail.Envelope{VirtualServer: mail.GUID{8}, Visited: way}, "", "oslo"},
		"taken over":                     {mail.Envelope{TakenOver: true, VirtualServer: ofGroup.GUID, Visited: way[1:]}, "", "berlin"},
		"local mail that was taken over": {mail.Envelope{TakenOver: true, Visited: way[1:]}, "", ""},
	} {
		e := mail.Event{Tally: c.envelope.Tally(0)}
		if allocations := testing.AllocsPerRun(10, func() { nameEntry(&e, conf) }); e.Device != c.device || e.Site != c.site || allocations > 0 {
			t.Errorf("%s: the device %q at the site %q, with %v allocations; want %q at %q", name, e.Device, e.Site, allocations, c.device, c.site)
		}
	}
}

func TestARefusalHasTheSiteOfItsNode(t *testing.T) {
	p := newPipeline(t)
	p.refused(mail.Event{Kind: mail.EventRefuse, At: time.Now()})
	found, err := p.Tracking.Find(track.Query{Refused: true})
	if want := p.Self.Spec.GetRoutingGroup(); err != nil || len(found.Events) != 1 || found.Events[0].Site != want {
		t.Errorf("found %+v, %v; want the site %s", found, err, want)
	}
}

func TestMailFromThisHostCrossesNoNetwork(t *testing.T) {
	for want, envelopes := range map[mail.TLS][]mail.Envelope{
		"local":         {{}, {TLS: mail.ClearText}, {UserID: "33", ClientHost: "192.0.2.1"}},
		"none":          {{TLS: mail.ClearText, ClientHost: "192.0.2.1"}},
		"encrypted 1.3": {{TLS: "encrypted 1.3", ClientHost: "192.0.2.1"}, {TLS: "encrypted 1.3", FromNode: mail.GUID{1}}},
	} {
		for i, e := range envelopes {
			if got := arrivalTLS(&e); got != want {
				t.Errorf("envelope %d: %q, want %q", i, got, want)
			}
		}
	}
}
