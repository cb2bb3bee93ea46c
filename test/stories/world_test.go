package stories

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/postroad/postroad/internal/testnode"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/test/standin"
)

const (
	firstNode   = "relay"
	usualSender = "scan@example.com"
	usualDomain = "@example.net"
)

// world is an organisation and all that it sends mail to.
type world struct {
	*network
	t   *testing.T
	dir string

	nodes         []string
	sites         []string          // the nodes that have a routing group of their own, with their name
	connectors    []connector       // A deleted one leaves a gap without a name, so that the others keep their costs.
	rules         map[string]string // the fields of each mail rule
	relayOnly     bool
	organization  string // more fields
	virtualServer string
	secondCopy    string // the fields for the first routing group. By default it has none, so that stories can predict the mail of each node alone.
	officeDrain   string // the field that drains the first routing group
	moreObjects   string // entries of a YAML list
	truePorts     bool   // nodes see at which port a client has connected, without which they cannot replay its sessions

	emptied, removed string // the node at that step of `node remove`
	handsOver        bool   // nodes keep the record of removed hosts

	stored    []*directoryv1.Object // the last result of objects
	created   uint64
	revision  int64
	published int64 // the number of changes since the start
	reviews   bool  // each change is reviewed first

	lan       standin.Network // between nodes
	devices   standin.Network // without delay, so that submitting takes no time
	microsoft *microsoft
	relays    []*relay
	sent      int
	client    atomic.Int32             // the last octet of the address that submits mail, or 0 for the usual one
	inSpool   func(point string) error // is called before and after each write of a spool
	reports   bool                     // senders want them
}

type connector struct{ name, fields string }

func newWorld(t *testing.T) *world {
	w := &world{t: t, dir: t.TempDir(), nodes: []string{firstNode}, rules: map[string]string{}}
	w.network = &network{journal: &journal{messages: map[string]*message{}}, authority: standin.NewAuthority(t), names: map[string][]string{}}
	w.unknown = sync.OnceValue(func() *standin.Authority { return standin.NewAuthority(t) })
	w.lan.Delay = latency
	t.Cleanup(func() {
		for _, h := range w.hosts {
			h.stop()
		}
		w.sessions.Wait()
		time.Sleep(time.Second) // Time stops when the test ends, and data may still be on its way.
	})
	w.microsoft = newMicrosoft(t, w.network)
	w.setPassword(standin.Secret)
	return w
}

func (w *world) setPassword(password string) {
	must(w.t, os.WriteFile(filepath.Join(w.dir, "secret"), []byte(password), 0o600))
}

// warmUp lets the nodes find each other. It is odd, so that a story does not act in step with their tickers.
const warmUp = 5*time.Second + 37*time.Millisecond + 100*time.Microsecond

func (w *world) start() {
	w.journal.start = time.Now().Add(warmUp)
	for _, name := range w.nodes {
		w.relays = append(w.relays, startRelay(w, name, vfs.NewMem(), w.t.TempDir()))
		w.wait(13 * time.Millisecond)
	}
	w.wait(time.Until(w.journal.start))
}

// restart starts a node with its spool and its data folder. A node that runs is first stopped in good order.
func (w *world) restart(node int) {
	r := w.relays[node]
	r.stop()
	w.relays[node] = startRelay(w, w.nodes[node], r.disk, r.Data)
}

// running leaves out the nodes that are stopped.
func (w *world) running() []*relay {
	return slices.DeleteFunc(slices.Clone(w.relays), func(r *relay) bool { return r.stops == nil })
}

// groupOf returns the routing group of a node, or of a connector that is named after a site.
func (w *world) groupOf(name string) string {
	if slices.Contains(w.sites, name) {
		return name
	}
	return "office"
}

func (w *world) wait(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func (w *world) objects() []*directoryv1.Object {
	text := `
- {kind: Organization, name: example, spec: {}}
- {kind: RoutingGroup, name: office, spec: {secondCopy: {` + cmp.Or(w.secondCopy, "mode: off") + `}` + w.officeDrain + `}}
`
	for i, name := range w.nodes {
		drain := ""
		switch name {
		case w.removed:
			continue
		case w.emptied:
			drain = ", drain: hard, drainNote: {reason: " + directory.ReasonEmptied + "}"
		}
		text += fmt.Sprintf(`
- {kind: Server, name: %[1]s, spec: {routingGroup: %[4]s, fqdn: %[1]s.example.com, smtpAddress: "%[2]s:25", gossipAddress: "%[2]s:691"%[6]s}}
- {kind: VirtualServer, name: %[1]s, spec: {server: %[1]s, bindings: ["%[2]s:25", "%[2]s:2525"], relay: {networks: [198.51.100.0/24], only: %[5]t}, %[3]s}}
`, name, fmt.Sprint("198.51.100.", i+1), w.virtualServer, w.groupOf(name), w.relayOnly, drain)
	}
	if w.diagnosis {
		text += "- {kind: Channel, name: pager, spec: {type: webhook, urlFile: /etc/postroad/pager.url}}\n"
	}
	text = strings.Replace(text, "name: example, spec: {}", "name: example, spec: {"+w.organization+"}", 1)
	for _, site := range w.sites {
		text += fmt.Sprintf(`
- {kind: RoutingGroup, name: %[1]s, spec: {}}
- {kind: RoutingGroupConnector, name: to-%[1]s, spec: {sourceGroup: office, targetGroup: %[1]s, cost: 1}}
- {kind: RoutingGroupConnector, name: from-%[1]s, spec: {sourceGroup: %[1]s, targetGroup: office, cost: 1}}
`, site)
	}
	for i, c := range w.connectors {
		if c.name == "" {
			continue
		}
		fields := c.fields
		if !strings.Contains(fields, "addressSpaces:") {
			fields = fmt.Sprintf("addressSpaces: [{pattern: '*', cost: %d}], %s", 10*i+1, fields)
		}
		if !strings.Contains(fields, "routingGroup:") {
			fields = "routingGroup: " + w.groupOf(c.name) + ", " + fields
		}
		text += fmt.Sprintf("- {kind: SMTPConnector, name: %s, spec: {%s}}\n", c.name, fields)
	}
	for _, name := range slices.Sorted(maps.Keys(w.rules)) {
		text += fmt.Sprintf("- {kind: MailRule, name: %s, spec: {%s}}\n", name, w.rules[name])
	}
	secret := filepath.Join(w.dir, "secret")
	text = strings.NewReplacer(
		"$password", fmt.Sprintf("{user: %s, passwordFile: %q}", usualSender, secret),
		"$oauth", fmt.Sprintf("{user: %s, oauth: {tenant: %s, clientId: %s, secretFile: %q}}", usualSender, standin.Tenant, standin.ClientID, secret),
	).Replace(text + w.moreObjects)
	objects := testnode.Objects(w.t, []byte(text))
	w.store(objects)
	must(w.t, directory.Invalid(directory.Validate(objects)))
	return objects
}

// news returns the events since the last call.
func (w *world) news() []event {
	for _, r := range w.running() {
		must(w.t, r.Tracking.Flush())
	}
	w.microsoft.report(w.journal)
	return w.journal.take()
}
