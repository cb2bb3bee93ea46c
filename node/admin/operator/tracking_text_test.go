package operator

import (
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/node/admin/view"
	"github.com/postroad/postroad/node/mail"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

const printerAndGates = `
{kind: Device, name: mfp3, spec: {addresses: [10.20.4.11, 10.20.5.0/30], virtualServers: [gate]}}
{kind: VirtualServer, name: gate, spec: {server: paris-1, bindings: ["127.0.0.2:0"], relay: {networks: [10.0.0.0/16]}}}
{kind: VirtualServer, name: inside, spec: {server: paris-1, bindings: ["127.0.0.3:0"], relay: {networks: [10.0.0.0/16], only: true}}}
{kind: VirtualServer, name: named, spec: {server: paris-2, bindings: ["127.0.0.4:0"], relay: {domains: [lan.test]}, senderPolicy: {refuseOwnDomains: false}}}`

// withEvents returns a function that lists the sources of the events that a search finds.
func withEvents(t *testing.T) func(*trackingv1.SearchRequest) (string, error) {
	op := withObjects(t, printerAndGates)
	for _, e := range []mail.Event{
		{Kind: mail.EventReceive, Source: "a", ID: mail.ID{1}, Peer: "mfp.lan.test [10.20.4.11]", Sender: "scan@mfp.test", MessageID: "one@mfp.test"},
		{Kind: mail.EventReceive, Source: "b", Peer: "pc [10.9.0.1]", Account: "shop", Recipients: []string{"scan@mfp.test"}},
		{Kind: mail.EventReceive, Source: "e", Peer: "pc [10.8.0.1]", Sender: "info@example.test", Account: "ada@example.test"},
		{Kind: mail.EventReceive, Source: "f", Peer: "pc [10.8.0.1]", Sender: "info@example.test", Account: "a.berg"},
		{Kind: mail.EventRefuse, Source: "c", Command: "AUTH", Peer: "pc [10.9.0.1]", Account: "ada@example.test"},
		{Kind: mail.EventRefuse, Source: "d", Command: "CONNECT", Peer: "[10.20.5.2]"},
	} {
		e.At = time.Now()
		op.stages.Tracking.Record(e)
	}
	return func(req *trackingv1.SearchRequest) (sources string, err error) {
		for _, req.Refused = range []bool{false, true} {
			m, err := op.Search(req)
			if err != nil {
				return "", err
			}
			for _, e := range m.GetEvents() {
				sources += e.GetSource()
			}
		}
		return sources, nil
	}
}

func TestOneTextFindsMailAndRefusals(t *testing.T) {
	search := withEvents(t)
	for text, want := range map[string]string{
		"scan@mfp.test": "ab", "Scanner <scan@mfp.test>": "ab", "mfp.test": "ab", "*.test": "abef", "<one@mfp.test>": "a", mail.ID{1}.String(): "a", "<>": "b",
		"10.9.0.1": "bc", "[10.20.5.2]": "d", "10.20.0.0/16": "ad", "10.20.5.1-10.20.5.9": "d", "MFP3": "ad", "mfp.lan.test": "a",
		"shop": "b", "ADA@example.test": "ec", "a.berg": "f", "nobody": "", "two words": "", "<": "",
	} {
		if got, err := search(&trackingv1.SearchRequest{Text: text}); got != want || err != nil {
			t.Errorf("%q finds %q (%v), want %q", text, got, err, want)
		}
	}
	if got, err := search(&trackingv1.SearchRequest{Client: "mfp3", Sender: "scan@mfp.test"}); got != "a" {
		t.Errorf("a device and a sender find %q (%v)", got, err)
	}
	if _, err := search(&trackingv1.SearchRequest{Client: "mfp4"}); err == nil || !strings.Contains(err.Error(), "name of a Device") {
		t.Errorf("an unknown device: %v", err)
	}
}

func FuzzSearchText(f *testing.F) {
	for _, text := range []string{"a@b", "<\u00a0>", "*", "[", "x:", ".", "::1%a", "a:b:c", "\u00a0.", "<@>", "0.0.0.0/33"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		got, err := withEvents(t)(&trackingv1.SearchRequest{Text: text})
		if everything := strings.TrimSpace(text) == "" || strings.ContainsAny(text, "/-"); err != nil || got == "abefcd" && !everything {
			t.Errorf("%q finds %q (%v)", text, got, err)
		}
	})
}

func TestExplainAClientThatMayNotRelay(t *testing.T) {
	op := withObjects(t, printerAndGates)
	for _, c := range []struct {
		to, client, server string
		denied             bool
		says               string
	}{
		{"pat@partner.test", "192.0.2.1", "gate", true, "192.0.2.1 may not relay at virtual server gate"},
		{"pat@partner.test", "192.0.2.1", "", true, "add a Device"},
		{"olav@example.test", "192.0.2.1", "gate", false, "olav@example.test: to node"},
		{"olav@example.test", "192.0.2.1", "inside", true, "refuses it by relay.only"},
		{"pat@partner.test", "10.20.4.11", "gate", false, "pat@partner.test:"},
		{"pat@partner.test", "10.20.4.11", "", false, "the route above is for the other virtual servers"},
		{"pat@partner.test", "192.0.2.1", "named", false, "by relay (depends on DNS)"},
	} {
		m, err := op.Explain(&topologyv1.ExplainRequest{Address: c.to, Client: c.client, VirtualServer: c.server})
		if err != nil {
			t.Fatal(err)
		}
		if text := view.Route(m); m.GetRelayDenied() != c.denied || c.denied && m.GetRefusal() != "5.7.1" || !strings.Contains(text, c.says) {
			t.Errorf("%+v: denied %v, refusal %q:\n%s", c, m.GetRelayDenied(), m.GetRefusal(), text)
		}
	}
}

func TestExplainAnAccountThatMayNotRelay(t *testing.T) {
	op := withObjects(t, printerAndGates+`
{kind: VirtualServer, name: closed, spec: {server: paris-1, bindings: ["127.0.0.5:0"], relay: {networks: [10.0.0.0/16], only: true, authenticatedMayNot: true}}}`)
	for _, c := range []struct {
		to, client, server string
		denied, told       bool
	}{
		{"pat@partner.test", "192.0.2.1", "closed", true, true},
		{"pat@partner.test", "", "closed", false, true},
		{"pat@partner.test", "192.0.2.1", "", false, true},
		{"pat@partner.test", "10.0.0.1", "closed", false, false},
		{"olav@example.test", "192.0.2.1", "closed", false, false},
		{"pat@partner.test", "192.0.2.1", "inside", false, false},
	} {
		m, err := op.Explain(&topologyv1.ExplainRequest{Address: c.to, Client: c.client, VirtualServer: c.server, Account: "ada"})
		if err != nil {
			t.Fatal(err)
		}
		if text := view.Route(m); m.GetRelayDenied() != c.denied || strings.Contains(text, "authenticatedMayNot") != c.told {
			t.Errorf("%+v: denied %v:\n%s", c, m.GetRelayDenied(), text)
		}
	}
}
