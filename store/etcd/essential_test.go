package etcd

import (
	"fmt"
	"strings"
	"testing"

	"github.com/postroad/postroad/node/authority/member"
	"github.com/postroad/postroad/store/directory"
)

func TestEssentialServersAreNotDeleted(t *testing.T) {
	e := startEtcd(t, member.Config{Name: "voter"})
	t.Cleanup(e.Stop)
	d := openDirectory(t, e.Endpoints())
	d.ProtectEssentialServers(func([]byte) string { return "issuer" })
	ctx := t.Context()
	base := decodeAll(t, "{kind: Organization, name: example}\n---\n{kind: RoutingGroup, name: paris}")
	apply(t, d, base...)
	other := decodeAll(t, "{kind: Schedule, name: other, spec: {}}")

	ways := map[string]func(name string, created int64, dryRun bool) error{
		"delete": func(name string, _ int64, dryRun bool) error {
			_, _, err := d.Delete(ctx, directory.KindServer, name, 0, dryRun)
			return err
		},
		"prune": func(_ string, _ int64, dryRun bool) error {
			_, _, _, err := d.ApplyLabelled(ctx, other, "git", true, dryRun)
			return err
		},
		"undo": func(_ string, created int64, dryRun bool) error {
			_, _, err := d.Undo(ctx, created, true, dryRun)
			return err
		},
		"apply and delete": func(name string, _ int64, dryRun bool) error {
			_, err := d.ApplyAndDelete(ctx, other, []*directory.Object{get(t, d, directory.KindServer, name)}, dryRun)
			return err
		},
	}
	for _, c := range []struct{ name, host, refusal string }{
		{"issuer", "192.0.2.1", "ca issuer"},
		{"voter", "192.0.2.2", "only member of etcd"},
		{"beside-voter", "127.0.0.1", "only member of etcd"},
		{"spare", "192.0.2.3", ""},
	} {
		server := decodeAll(t, fmt.Sprintf("{kind: Server, name: %s, spec: {routingGroup: paris, fqdn: mail.example.com, adminAddress: '%s:6910'}}", c.name, c.host))
		for way, remove := range ways {
			_, created, _, err := d.ApplyLabelled(ctx, server, "git", false, false)
			if err != nil {
				t.Fatal(err)
			}
			before := everything(t, d)
			for _, dryRun := range []bool{true, false} {
				err := remove(c.name, created, dryRun)
				explains := strings.Contains(fmt.Sprint(err), c.refusal) && strings.Contains(fmt.Sprint(err), "node remove "+c.name)
				if c.refusal == "" && err != nil || c.refusal != "" && !explains {
					t.Errorf("%s of %s, dry run %v: got %v, want the refusal %q", way, c.name, dryRun, err, c.refusal)
				} else if err != nil {
					requireIs(t, err, directory.ErrInvalid)
				}
			}
			if unchanged := everything(t, d) == before; unchanged != (c.refusal != "") {
				t.Errorf("%s of %s: unchanged is %v", way, c.name, unchanged)
			}
			if _, _, err := d.Restore(ctx, nil, base, 0, false); err != nil {
				t.Fatalf("a restore without %s: %v", c.name, err)
			}
		}
	}
}
