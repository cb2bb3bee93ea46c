package directory_test

import (
	"testing"

	"github.com/postroad/postroad/node/mail"
)

func TestNodesNeedTLSUnlessTLSIsSet(t *testing.T) {
	for _, c := range []struct {
		connector, virtualServer string
		joins, want              bool
	}{
		{"", "", true, true},
		{"", "", false, false},
		{"tls: opportunistic", "", true, false},
		{"tls: none", "", true, false},
		{"", "outbound: {tls: opportunistic}", true, false},
	} {
		conf := siteConfiguration(t,
			`{kind: SMTPConnector, name: far, spec: {routingGroup: paris, addressSpaces: [far.test], smartHosts: [far.test], `+c.connector+`}}`,
			`{kind: VirtualServer, name: out, spec: {server: a, bindings: [":26"], defaultSender: true, `+c.virtualServer+`}}`)
		sender, _ := conf.SendsAs("a")
		hop := mail.Hop{Kind: mail.HopSmartHost, ConnectorName: "far", VirtualServer: sender.GUID, Options: mail.HopOptions{Joins: c.joins}}
		if got := conf.NodesNeedTLS("a", hop); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}
