package judge

import (
	"strings"
	"testing"

	"github.com/google/uuid"

	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

const relays = `
- {kind: RoutingGroup, name: g}
- {kind: Server, name: s, spec: {routingGroup: g}}
- {kind: VirtualServer, name: printers, spec: {server: s, preset: relay, bindings: [":25"], relay: {networks: [10.1.0.7]},
    smartHost: "[10.0.0.1]:25, [IPv6:fd00::2]", unresolvedHost: "10.0.0.3:25", outbound: {dnsServers: [10.1.0.53]}}}
- {kind: VirtualServer, name: chosen, spec: {server: s, preset: relay, bindings: [":26"], clients: [10.7.0.0/24], relay: {networks: [10.7.0.1]}}}
- {kind: VirtualServer, name: grouped, spec: {routingGroup: g, bindings: [":25"], clients: [10.8.0.0/24], relay: {only: true}}}
- {kind: VirtualServer, name: users, spec: {server: s, bindings: [":587"], clients: [10.9.0.0/24], authentication: {required: true},
    protocol: {proxyNetworks: [10.0.0.5/32, 10.1.0.0/24]}}}
- {kind: MailRule, name: scan, spec: {action: redirect, to: "10.0.0.4:10024"}}
`

func TestTheHelpDeskAllowsOnlyOrdinaryDevices(t *testing.T) {
	for spec, because := range map[string]string{
		"addresses: [10.1.0.40]":                            "",
		"addresses: [10.1.0.7, 10.1.0.53, 10.9.0.9]":        "",
		"addresses: [10.7.0.9], virtualServers: [printers]": "",

		"addresses: [10.7.0.9]":                            "relay at VirtualServer/chosen",
		"addresses: [10.1.0.40, '::ffff:10.7.0.9']":        "relay at VirtualServer/chosen",
		"addresses: [10.1.0.40], virtualServers: [chosen]": "relay at VirtualServer/chosen",
		"addresses: [10.8.0.9]":                            "relay at VirtualServer/grouped",

		"addresses: [10.0.0.1]":  "VirtualServer/printers names",
		"addresses: ['fd00::2']": "VirtualServer/printers names",
		"addresses: [10.0.0.3]":  "VirtualServer/printers names",
		"addresses: [10.0.0.4]":  "MailRule/scan names",
		"addresses: [10.0.0.5]":  "VirtualServer/users names",
	} {
		objs, err := document.DecodeYAML(strings.NewReader("- {kind: Device, name: d, spec: {"+spec+"}}\n"+
			"- {kind: Device, name: d, spec: {addresses: [10.7.0.9], virtualServers: [printers]}}"+relays), "test")
		if err != nil {
			t.Fatal(err)
		}
		config := map[directory.Key]*directory.Object{}
		for _, o := range objs[2:] {
			o.Metadata.Guid = uuid.NewString()
			config[directory.KeyOf(o)] = o
		}
		for way, before := range map[string]*directory.Object{"new": nil, "changed": objs[1]} {
			err := HelpDeskMay(Case{Config: config, Changes: []directory.Change{{Before: before, After: objs[0]}}})
			if (err != nil) != (because != "") || err != nil && !strings.Contains(err.Error(), because) {
				t.Errorf("%s device with %s: got %v, want a refusal with %q", way, spec, err, because)
			}
		}
	}
}
