package operator

import (
	"slices"
	"strings"
	"testing"

	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
	"github.com/postroad/postroad/store/directory/document"
)

// A change that leaves the ways as they are may still send mail otherwise: to another host,
// for another time, under another name.
func TestSendingChanges(t *testing.T) {
	p := newOperator(t)
	const added = "kind: VirtualServer\nname: a\nspec:\n  server: paris-1\n  bindings: ['127.0.0.1:2598']\n"
	const internet = "kind: SMTPConnector\nname: internet\nspec:\n  routingGroup: paris\n  smartHosts: ['[127.0.0.1]:2599']\n  addressSpaces: ['SMTP:*;1']\n"
	const password = "  localBridgeheads: [paris-1, paris-2]\n  credentials: {user: relay, passwordFile: /etc/postroad/relay.password}\n"
	for name, c := range map[string]struct {
		change string
		want   []string // "servers over connector: setting before > after"
	}{
		"a listener": {added, nil},
		"another sender": {added + "  defaultSender: true\n  smartHost: relay.test\n  retry: {first: 1s, second: 2s, third: 5s, subsequent: 10s, delayNotice: 5m, expiration: 5h}\n  outbound: {masqueradeDomain: masked.test, tls: required}\n", []string{
			"paris-1 over : virtualServer paris-1-smtp > a",
			"paris-1 over : nextHop DNS (MX) > smart host relay.test",
			"paris-1 over : tls opportunistic > required",
			"paris-1 over : retry.expiration 1h > 5h",
			"paris-1 over : outbound.masqueradeDomain none > masked.test",
		}},
		"a default in writing": {added + "  defaultSender: true\n  retry: {first: 1s, second: 2s, third: 5s, subsequent: 10s, delayNotice: 5m, expiration: 1h}\n  outbound: {maxConnections: 1000}\n", []string{
			"paris-1 over : virtualServer paris-1-smtp > a",
		}},
		"connector": {internet + "  localBridgeheads: [paris-1/paris-1-smtp, paris-2]\n  tls: required\n", []string{
			"paris-1, paris-2 over internet: tls opportunistic > required",
		}},
		"a password": {internet + password, []string{
			"paris-1, paris-2 over internet: tls opportunistic > verified",
			"paris-1, paris-2 over internet: account none > relay",
		}},
		"a password for any certificate": {internet + password + "  tls: opportunistic\n", []string{
			"paris-1, paris-2 over internet: account none > relay",
		}},
		"its smart host and sender": {added + "  retry: {first: 1s, second: 2s, third: 5s, subsequent: 10s, delayNotice: 5m, expiration: 1h}\n---\n" + strings.Replace(internet, "127.0.0.1", "127.0.0.7", 1) + "  localBridgeheads: [paris-1/a]\n", []string{
			"paris-1 over internet: virtualServer paris-1-smtp > a",
			"paris-1 over internet: nextHop smart host [127.0.0.1]:2599 > smart host [127.0.0.7]:2599",
		}},
	} {
		t.Run(name, func(t *testing.T) {
			objs, err := document.DecodeYAML(strings.NewReader(c.change), "change.yaml")
			if err != nil {
				t.Fatal(err)
			}
			m, err := p.WhatIf(&topologyv1.WhatIfRequest{Objects: objs}, nil)
			if err != nil {
				t.Fatal(err)
			}
			var got []string
			for _, k := range m.GetSending() {
				for _, s := range k.GetSettings() {
					got = append(got, strings.Join(k.GetServers(), ", ")+" over "+k.GetConnector()+": "+s.GetSetting()+" "+s.GetBefore()+" > "+s.GetAfter())
				}
			}
			if !slices.Equal(got, c.want) {
				t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(c.want, "\n"))
			}
		})
	}
}
