package draw

import (
	"fmt"
	"strings"
	"testing"

	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

func TestSpaces(t *testing.T) {
	for written, want := range map[string]string{
		"SMTP:*;1":                   "[*] 1",
		"SMTP:a.test;5 SMTP:*.net;5": "[a.test *.net] 5",
		"SMTP:a.test;10 SMTP:*;9":    "[a.test (cost 10) * (cost 9)] 9–10",
		"X400:c=no;a=x;7":            "[X400:c=no;a=x] 7",
		"":                           "[] ",
	} {
		patterns, cost := Spaces(exit("out", "a", strings.Fields(written)...))
		if got := fmt.Sprintf("%v %s", patterns, cost); got != want {
			t.Errorf("%s: got %q, want %q", written, got, want)
		}
	}
}

func TestEveryDrawingNamesAnExitByItsConnectorAndHost(t *testing.T) {
	for host, change := range map[string]func(*topologyv1.Connector){
		"relay.example:25":   func(*topologyv1.Connector) {},
		"dlp-1.example":      func(k *topologyv1.Connector) { k.SmartHosts = []string{"dlp-1.example", "dlp-2.example"} },
		"MX hosts":           func(k *topologyv1.Connector) { k.SmartHosts = nil },
		"gateway":            func(k *topologyv1.Connector) { k.SmartHosts, k.Kind = nil, "ForeignConnector" },
		"LMTP unix:/run/fax": func(k *topologyv1.Connector) { k.SmartHosts, k.NextHops = nil, []string{"LMTP unix:/run/fax"} },
		".example.net:587":   func(k *topologyv1.Connector) { k.SmartHosts[0] = strings.Repeat("x", 60) + "-7.example.net:587" },
		"folder /a\ufffd\ufffd\ufffd\ufffdb": func(k *topologyv1.Connector) {
			k.SmartHosts, k.NextHops = nil, []string{"folder /a\n\t\x1b\u202eb"}
		},
	} {
		k := exit("way-out", "a", "SMTP:*;7")
		change(k)
		m := &topologyv1.ShowResponse{Groups: []*topologyv1.Group{group("a", "a-1")}, Connectors: []*topologyv1.Connector{k}}
		if b := NewPlan(m).Boxes[1]; b.Title != "way-out" || !strings.Contains(b.Host, host) || b.Spaces != "for *" || b.W > 320 {
			t.Errorf("%s: the console's box is %+v", host, b)
		}
		if lines := newChart(m).nodes[1].lines(); lines[0] != "way-out" || !strings.Contains(lines[1], host) {
			t.Errorf("%s: the box has %q", host, lines)
		}
		for format, render := range renderers {
			var out strings.Builder
			if err := render(&out, m); err != nil {
				t.Fatal(err)
			}
			if got := out.String(); !strings.Contains(got, host) || strings.Contains(got, "SMTP:*") || strings.ContainsAny(got, "\t\x1b\u202e") {
				t.Errorf("%s as %s:\n%s", host, format, got)
			}
		}
	}
}
