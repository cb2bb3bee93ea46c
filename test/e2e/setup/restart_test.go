//go:build integration

package setup

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protojson"

	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
	"github.com/postroad/postroad/test/e2e/harness"
)

// starts has the start time of each node and member that answers.
func (h *host) starts() map[string]int64 {
	h.t.Helper()
	var list nodev1.NodesResponse
	harness.Must(h.t, protojson.UnmarshalOptions{DiscardUnknown: true}.Unmarshal([]byte(h.run("postroadctl node list -o json").Stdout), &list))
	at := map[string]int64{}
	for _, n := range list.GetNodes() {
		at["node "+n.GetName()] = n.GetStartedUnixMs()
	}
	for _, m := range list.GetEtcd() {
		at["member "+m.GetName()] = m.GetStartedUnixMs()
	}
	return at
}

// Three hosts of a strict organisation restart in turn, and none does while it is needed.
func TestRollingRestart(t *testing.T) {
	t.Parallel()
	o := newTrio(t)
	o.a.write("/copies.yaml", "{kind: RoutingGroup, name: office, spec: {secondCopy: {mode: require}}}")
	o.a.run("postroadctl apply -f /copies.yaml").OK(t)
	fails := func(h *host, line string, code int, text ...string) {
		t.Helper()
		if r := h.run(line); r.Code != code || harness.Contains(r.Stderr, text...) != nil {
			t.Fatalf("%s: exit code %d, want %d and %q:\n%s%s", line, r.Code, code, text, r.Stdout, r.Stderr)
		}
	}
	before := o.a.starts()

	fails(o.a, "postroadctl node restart", 2, "--all")
	fails(o.a, "postroadctl node restart paris-1 rome", 3, "rome")
	fails(o.b, "sudo postroadctl node restart paris-3", 1, "no administrator has signed", "nothing was restarted")
	fails(o.b, "sudo postroadctl node restart paris-2", 1, "no administrator has signed")
	config := o.c.read("/etc/postroad/node.yaml")
	o.c.write("/etc/postroad/node.yaml", config+"typo: 1\n")
	fails(o.a, "postroadctl node restart --all", 4, "paris-3 would not start again", "nothing was restarted")
	o.c.write("/etc/postroad/node.yaml", config)
	harness.Has(t, o.a.run("postroadctl node restart --all --dry-run").OK(t).Stdout, "paris-2: would restart the member paris-2")
	if now := o.a.starts(); fmt.Sprint(now) != fmt.Sprint(before) {
		t.Fatalf("a refused command has restarted something: %v, then %v", before, now)
	}

	// Doctor notices a key that was installed for the group of the node.
	key := o.b.path("/etc/postroad/etcd.key")
	harness.Must(t, os.Chown(key, 0, postroad))
	harness.Has(t, o.b.run("sudo postroadctl doctor --one --check etcd-key-shared").Stdout, "can read the key")
	harness.Must(t, os.Chown(key, 0, etcdUser))

	o.a.run("postroadctl node restart --all").OK(t)
	after := o.a.starts()
	last := int64(0)
	for _, name := range strings.Split("member paris-1,node paris-1,member paris-2,node paris-2,member paris-3,node paris-3", ",") {
		if after[name] == before[name] || after[name] <= last {
			t.Errorf("%s has not restarted in its turn: %v, then %v", name, before, after)
		}
		last = after[name]
	}
	harness.Must(t, errors.Join(o.a.send(o.b, "pat@partner.test", "ada@example.test", "second@partner.test"),
		o.a.send(o.c, "pat@partner.test", "ada@example.test", "third@partner.test")))
	o.a.receives("ada@example.test", "third")

	o.running[o.c].stop().OK(t)
	fails(o.a, "postroadctl doctor --may-stop paris-2 --restart", 1, "paris-2 is needed while paris-3 does not answer")
	if r := o.a.run("postroadctl node restart paris-2 --timeout 3s"); r.Code == 0 || o.a.starts()["member paris-2"] != after["member paris-2"] {
		t.Fatalf("etcd's majority was given up:\n%s%s", r.Stdout, r.Stderr)
	}
	waiting := o.a.start("postroadctl doctor --may-stop paris-2 --restart --wait")
	o.start(o.c)
	harness.Has(t, waiting.result().OK(t).Stdout, "paris-2 may be stopped now")
}
