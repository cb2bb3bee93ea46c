package doctor

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

func strictWith(t *testing.T, objects ...string) *directory.Configuration {
	t.Helper()
	text := strings.Join(append(objects, "{kind: Organization, name: example, spec: {security: strict}}"), "\n---\n")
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
	return conf
}

func TestJudgeDKIMKeys(t *testing.T) {
	const (
		server = "{kind: Server, name: mx, spec: {routingGroup: dmz, perimeter: true}}"
		inside = "{kind: Server, name: mail, spec: {routingGroup: dmz}}"
		own    = `{kind: SMTPConnector, name: out, spec: {routingGroup: dmz, addressSpaces: ["*"]}}`
		other  = `{kind: SMTPConnector, name: out, spec: {routingGroup: office, addressSpaces: ["*"]}}`
	)
	key := func(spec string) string { return "{kind: DKIMKey, name: k, spec: {" + spec + "}}" }
	has, lacks := key("state: signing, privateKey: secret"), key("state: signing")
	for _, c := range []struct {
		want    string
		objects []string
	}{
		{"", []string{server, own, has}},
		{"", []string{server, other, lacks}},
		{"lacks private DKIM keys", []string{server, own, lacks}},
		{"etcd gives it", []string{server, other, has}},
		{"in the perimeter", []string{server, has}},
		{"lets every server", []string{server, inside, own, has}},
		{"", []string{server, inside, strings.Replace(own, "dmz,", "dmz, localBridgeheads: [mx],", 1), has}},
		{"has not been confirmed", []string{server, other, key("state: next")}},
		{"no node has taken that step", []string{server, other, key(`state: seen, due: "2020-01-01T00:00:00Z"`)}},
		{"", []string{server, other, key(`state: seen, due: "` + time.Now().Format(time.RFC3339) + `"`)}},
		{"", []string{server, other, key(`state: seen, due: "2999-01-01T00:00:00Z"`)}},
	} {
		conf := strictWith(t, c.objects...)
		self, _ := conf.Server("mx")
		if found := JudgeDKIMKeys(conf, self, time.Now()); len(found) != min(len(c.want), 1) || c.want != "" && !strings.Contains(found[0].Text, c.want) {
			t.Errorf("%q: got %+v, want %q", c.objects, found, c.want)
		}
	}
}

func TestJudgeClientLimits(t *testing.T) {
	for _, c := range []struct{ all, each, want int32 }{{0, 0, 0}, {0, 50, 0}, {50, 50, 1}, {100, 0, 0}, {100, 100, 1}} {
		l := Listener{Strangers: true, Addresses: []netip.Addr{netip.MustParseAddr("11.0.0.1")}}
		l.Spec = &directoryv1.VirtualServer{Limits: &directoryv1.InboundLimits{MaxConnections: c.all, MaxConnectionsPerAddress: c.each}}
		if found := JudgeClientLimits([]Listener{l}); len(found) != int(c.want) {
			t.Errorf("%d of %d: got %+v", c.each, c.all, found)
		}
	}
}
