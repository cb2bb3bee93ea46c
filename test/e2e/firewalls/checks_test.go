//go:build integration

package firewalls

import (
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

// networkChecks are the checks of doctor that a firewall can upset. Many others fail here for lack of DNS.
const networkChecks = "network-partition,node-silent,node-not-reached,host-hidden,path-mtu,etcd-down,etcd-member-down,etcd-unreachable,etcd-members-apart"

// nodeList is the output of `node list`.
type nodeList struct {
	Nodes   []struct{}
	Missing map[string]string
	Via     map[string]string
}

func (o *organization) nodes(at string) (list nodeList, err error) {
	o.Helper()
	r := o.ctl(at, "node list -o json")
	if err := json.Unmarshal([]byte(r.Stdout), &list); err != nil {
		return list, fmt.Errorf("node list at %s: %w\n%s%s", at, err, r.Stdout, r.Stderr)
	}
	return list, nil
}

// awaitHealthy waits until each of these nodes gets an answer from all nodes, and finds no fault in the network.
func (o *organization) awaitHealthy(names ...string) {
	o.Helper()
	for _, at := range names {
		o.eventually(func() error {
			list, err := o.nodes(at)
			if err == nil && len(list.Nodes) != len(o.running) {
				return fmt.Errorf("%s lists %d of %d nodes, and misses %v", at, len(list.Nodes), len(o.running), list.Missing)
			}
			return err
		})
		o.await(at, "doctor -o json --check "+networkChecks, "RESULT_PASS", "!RESULT_WARN", "!undecided\": true")
	}
}

// awaitVia waits until a node reaches the target through one of the neighbours, and returns that one. "" stands for the direct path.
func (o *organization) awaitVia(at, target string, neighbours ...string) (via string) {
	o.Helper()
	o.eventually(func() error {
		list, err := o.nodes(at)
		if err != nil {
			return err
		}
		via = list.Via[target]
		if list.Missing[target] != "" || !slices.Contains(neighbours, via) {
			return fmt.Errorf("%s reaches %s via %q, want one of %q; missing: %v", at, target, via, neighbours, list.Missing)
		}
		return nil
	})
	return via
}

// addMailbox changes the configuration through the node "at".
func (o *organization) addMailbox(at, user, home string) {
	o.Helper()
	o.apply(at, fmt.Sprintf("{kind: Recipient, name: %[1]s, spec: {addresses: [%[1]s@example.test], mailbox: {homeServer: %s}}}", user, home))
}

// deliver waits until the entry node accepts mail for the user, and the mail is in the mailbox. It returns the Message-ID.
func (o *organization) deliver(entry, user, home string) string {
	o.Helper()
	id := user + "." + entry + "@partner.test"
	o.eventually(func() (err error) {
		o.hosts[pager].Visit(o, func() {
			err = harness.SendLetter(o, o.hosts[entry].Addr.String()+":25", "pat@partner.test", id, "Hello.", user+"@example.test")
		})
		return err
	})
	dir := o.hosts[home].Path("/var/lib/postroad/maildir/" + user + "@example.test")
	harness.Arrives(o, timeout, func() []string { return harness.Maildir(o, dir) }, id)
	return id
}

const shortLifetime = 45 * time.Second

// renew makes the nodes renew twice: to a short certificate, and with that to one of the usual lifetime.
func (o *organization) renew(names ...string) {
	o.Helper()
	o.shortenCertificates(names...)
	o.await(hub, "patch Organization certificateLifetime=")
	o.awaitUsualCertificates(names...)
}

func (o *organization) shortenCertificates(names ...string) {
	o.Helper()
	o.await(hub, "patch Organization certificateLifetime="+shortLifetime.String())
	o.awaitCertificates(names, func(left time.Duration) bool { return left < time.Hour })
}

func (o *organization) awaitUsualCertificates(names ...string) {
	o.Helper()
	o.awaitCertificates(names, func(left time.Duration) bool { return left > 24*time.Hour })
}

// awaitCertificates waits until the remaining validity of each node's renewed certificate is as wanted.
func (o *organization) awaitCertificates(names []string, wanted func(left time.Duration) bool) {
	o.Helper()
	for _, name := range names {
		o.eventually(func() error {
			text, err := os.ReadFile(o.hosts[name].Path("/var/lib/postroad/trust/renewed.crt"))
			block, _ := pem.Decode(text)
			if block == nil {
				return fmt.Errorf("%s has no renewed certificate: %v", name, err)
			}
			c, err := x509.ParseCertificate(block.Bytes)
			if err == nil && !wanted(time.Until(c.NotAfter)) {
				return fmt.Errorf("the certificate of %s is valid until %v", name, c.NotAfter)
			}
			return err
		})
	}
}
