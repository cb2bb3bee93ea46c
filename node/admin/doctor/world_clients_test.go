package doctor

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/google/uuid"

	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

func serverWith(t *testing.T, specs ...string) (*directory.Configuration, directory.Server) {
	text := "kind: Server\nname: mail\nspec: {fqdn: mail.example.test}\n"
	for i, s := range specs {
		text += fmt.Sprintf("---\nkind: VirtualServer\nname: vs%d\nspec: {server: mail, %s}\n", i, s)
	}
	objs, err := document.DecodeYAML(strings.NewReader(text), "test")
	if err != nil {
		t.Fatal(err)
	}
	for _, o := range objs {
		o.Metadata.Guid = uuid.NewString()
	}
	conf, err := directory.NewConfiguration(1, objs)
	if err != nil {
		t.Fatal(err)
	}
	self, _ := conf.Server("mail")
	return conf, self
}

func expectFinding(t *testing.T, found []Finding, want string) {
	t.Helper()
	if want == "" && len(found) > 0 || want != "" && (len(found) != 1 || !strings.Contains(found[0].Text, want)) {
		t.Errorf("got %v, want %q", found, want)
	}
}

func TestJudgeSharedPort(t *testing.T) {
	for _, c := range []struct{ first, second, want string }{
		{"", "preset: relay, clients: [10.0.0.0/8]", ""},
		{"", "clients: [10.1.0.0/16], protocol: {without: [STARTTLS]}", ""},
		{"", "clients: [10.0.0.0/8], protocol: {without: [STARTTLS]}", "The entry 10.0.0.0/8 of clients leads it"},
		{"clients: [10.1.0.0/16]", "clients: [10.2.0.0/16]", "no virtual server on port 25"},
	} {
		conf, self := serverWith(t, c.first, c.second)
		expectFinding(t, JudgeSharedPort(conf, self, []directory.NodeAddress{{Node: "other", IP: netip.MustParseAddr("10.0.0.2")}}), c.want)
	}
}
