package document

import (
	"strings"
	"testing"
)

func fileWith(kind, spec string) string {
	return "kind: " + kind + "\nname: a\nspec:\n  " + spec + "\n"
}

func TestBlankFieldsAreRefused(t *testing.T) {
	for _, c := range []struct{ kind, spec, want string }{
		{"SMTPConnector", "senders:\n  # - billing@example.test", "line 4: SMTPConnector/a: senders: is empty, which would mean all senders; add an entry, or remove the field"},
		{"SMTPConnector", "senders: []", "senders: is empty, which would mean all senders"},
		{"SMTPConnector", "senders:\n  -", "senders[0]: is empty"},
		{"SMTPConnector", "smart_hosts: ~", "MX hosts of each recipient; add an entry, or remove the field if you mean that; to turn it off, set `disabled: true`"},
		{"SMTPConnector", "smartHosts: []", "smartHosts: is empty"},
		{"SMTPConnector", "localBridgeheads:", "all servers of the routing group"},
		{"SMTPConnector", "restrictions: {acceptFrom: null}", "restrictions.acceptFrom: is empty, which would mean all senders"},
		{"SMTPConnector", "tls:", "tls: is empty"},
		{"VirtualServer", "clients:", "clients: is empty, which would mean all clients"},
		{"VirtualServer", "clients: []", "clients: is empty"},
		{"VirtualServer", "bindings:", "on all addresses of the host"},
		{"VirtualServer", "smartHost:", "smartHost: is empty, which would mean the MX hosts"},
		{"VirtualServer", "authentication: {required: }", "authentication.required: is empty"},
		{"VirtualServer", "checks: [{match: , refuse: [invalid-helo]}]", "checks[0].match: is empty"},
		{"VirtualServer", "{preset: relay, clients: [10.0.0.0/8], relay: {networks: }}", "relay.networks: is empty"},
		{"MailRule", "match:\n  action: journal", "match: is empty, which would mean all messages; write a value, or remove the field"},
		{"MailRule", "match: >-\n  action: rewrite", "match: is empty"},
		{"MailRule", "{action: require, connectors: }", "any route"},
		{"Account", "sendAs:", "any address"},
		{"Recipient", "restrictions: {acceptFrom: []}", "all senders"},
		{"Webhook", "filter:", "all mail"},
		{"SignIn", "ldap: {filter: }", "all users"},
	} {
		if _, err := DecodeYAML(strings.NewReader(fileWith(c.kind, c.spec)), "f"); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s %q:\n got %v\nwant %s", c.kind, c.spec, err, c.want)
		}
	}
}

func TestHarmlessBlanksAreLeftOut(t *testing.T) {
	for _, c := range [][2]string{
		{"VirtualServer", "relay: {networks: [], domains: }"},
		{"VirtualServer", "relay:\n  greeting:\n  milters:\n  protocolLog: {fields: }"},
		{"SMTPConnector", "{localBridgeheads: [], restrictions: {rejectFrom: }}"},
		{"MessageFilter", "senders:"},
		{"Recipient", "group: {members: , filter: }"},
		{"MailRule", "{action: hold, connectors: }"},
		{"SRS", "secrets:"},
	} {
		if _, err := DecodeYAML(strings.NewReader(fileWith(c[0], c[1])), "f"); err != nil {
			t.Errorf("%q: %v", c, err)
		}
	}
}

func TestBackupMayHaveBlanks(t *testing.T) {
	text := "kind: Backup\nspec: {format: 1}\n---\n" + fileWith("SMTPConnector", "{senders: , smartHosts: [], detection: {probeInterval: 1.500s}}") + endMarker
	if objs, err := DecodeYAML(strings.NewReader(text), "f"); err != nil || len(objs) != 1 {
		t.Errorf("%v, %v", objs, err)
	}
}
