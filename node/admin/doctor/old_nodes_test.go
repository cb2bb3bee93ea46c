package doctor

import (
	"strings"
	"testing"

	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
	"github.com/postroad/postroad/store/directory/document"
)

func TestFiltersThatAnOlderNodeIgnores(t *testing.T) {
	objs, err := document.DecodeYAML(strings.NewReader(strings.Join([]string{
		"{kind: Server, name: a, spec: {localSenders: [{user: spamd, scanner: inbound}]}}",
		"{kind: Server, name: b, spec: {localSenders: [{user: www}]}}",
		"{kind: VirtualServer, name: mx, spec: {server: a, checks: [{refuse: [pregreet]}]}}",
		"{kind: MailRule, name: all, spec: {to: 'unix:/scan'}}",
		"{kind: MailRule, name: one, spec: {to: 'unix:/scan', servers: [a]}}",
		"{kind: MailRule, name: smtp, spec: {to: scan.test}}",
		"{kind: VirtualServer, name: two, spec: {server: b, tls: {onlyTls13: true}, ndrCopyHeadersOnly: true}}",
		"{kind: ForeignConnector, name: fax, spec: {allowRelay: true}}",
		"{kind: ForeignConnector, name: idle, spec: {allowRelay: true, disabled: true}}",
	}, "\n---\n")), "test")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ node, version, want string }{
		{"a", "v0.4.0", "Server/a VirtualServer/mx MailRule/all MailRule/one ForeignConnector/fax"},
		{"a", "9f436889", "Server/a VirtualServer/mx MailRule/all MailRule/one ForeignConnector/fax"},
		{"b", "0.3.2", "MailRule/all VirtualServer/two VirtualServer/two ForeignConnector/fax"},
		{"a", "v0.4.0-57-g1234567", ""},
		{"a", "0.5.0", ""},
	} {
		facts := ClusterFacts{Nodes: []*nodev1.StatusResponse{{Name: c.node, Version: c.version}}, Servers: objs[:2], Filters: objs[2:]}
		var got []string
		for _, f := range facts.ignoredFilters() {
			got = append(got, f.Object)
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}
