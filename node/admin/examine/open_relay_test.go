package examine

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/postroad/postroad/internal/testnode"
	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/store/directory"
)

func openConnector(spaces string) string {
	return fmt.Sprintf("---\n{kind: SMTPConnector, name: out, spec: {routingGroup: paris, allowRelay: true, addressSpaces: [%s]}}", spaces)
}

func TestOpenRelayByConnector(t *testing.T) {
	const public, private = "192.0.2.1", "10.0.0.1"
	const gateway = "---\n{kind: ForeignConnector, name: out, spec: {routingGroup: paris, allowRelay: true, addressSpaces: ['*.de'], dropDirectory: /d}}"
	const forced = "---\n{kind: SMTPConnector, name: out, spec: {routingGroup: paris, allowRelay: true, forceOpenRelay: true, addressSpaces: ['*']}}"
	for _, c := range []struct{ connector, address, want, object string }{
		{openConnector("'*.com'"), public, "FAIL open-relay", "SMTPConnector/out"},
		{openConnector("'*.de'"), public, "FAIL open-relay", "SMTPConnector/out"},
		{openConnector("partner.example, '*.co.uk'"), private, "WARN open-relay", "SMTPConnector/out"},
		{forced, public, "FAIL open-relay", "SMTPConnector/out"},
		{gateway, public, "FAIL open-relay", "ForeignConnector/out"},
		{openConnector("'*.example.com', '*.internal'"), public, "", ""},
	} {
		for _, f := range newWorldRig(t, withSettings("")+c.connector, "", c.address).expect(c.want, doctor.OpenRelay) {
			if f.GetObject() != c.object {
				t.Errorf("%s: the finding blames %s", c.connector, f.GetObject())
			}
		}
	}
}

// Validation cannot ask the rules of sessions who may send, so this test holds the two together.
func TestConnectorIsAnOpenRelayWhereSessionsTakeTheInternet(t *testing.T) {
	for settings, open := range map[string]bool{
		"":                    true,
		"relay: {only: true}": true,
		"connectionControl: {networks: [198.51.100.0/24]}":        true,
		"connectionControl: {networks: [0.0.0.0/0]}":              true,
		"connectionControl: {only: true, networks: [12.0.0.0/7]}": true,
		"clients: ['2000::/3']":                                   true,
		"connectionControl: {networks: [0.0.0.0/0, '::/0']}":      false,
		"connectionControl: {only: true, networks: [10.0.0.0/8]}": false,
		"connectionControl: {only: true, domains: [example.com]}": false,
		"clients: [10.0.0.0/8, 192.0.2.0/24]":                     false,
		"preset: relay, relay: {networks: [10.0.0.0/8]}":          false,
		"preset: submission":                                      false,
		"authentication: {required: true}":                        false,
		"state: stopped":                                          false,
	} {
		t.Run(settings, func(t *testing.T) {
			yaml := withSettings(settings) + openConnector("'*.org'")
			r := newWorldRig(t, yaml, "", "192.0.2.1")
			sessions := slices.ContainsFunc(r.node.newWorld().listeners(), func(l doctor.Listener) bool { return l.Strangers })
			validation := slices.ContainsFunc(directory.Warnings(testnode.Objects(t, []byte(yaml))), func(w directory.Problem) bool {
				return w.Name == "out" && strings.HasSuffix(w.Rule, "[open-relay]")
			})
			if sessions != open || validation != open {
				t.Errorf("sessions take the Internet: %t, validation warns: %t, want %t", sessions, validation, open)
			}
			r.expect(map[bool]string{true: "FAIL open-relay"}[open], doctor.OpenRelay)
		})
	}
}
