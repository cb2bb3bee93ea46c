//go:build integration

package install

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/node/authority/trust"
	"github.com/postroad/postroad/node/authority/trustsync"
	"github.com/postroad/postroad/store/etcd"
	"github.com/postroad/postroad/store/etcd/protocol"
	"github.com/postroad/postroad/test/e2e/harness"
)

const patience = time.Minute

const threeServers = `
{kind: Organization, name: example, spec: {}}
---
{kind: RoutingGroup, name: paris, spec: {}}
---
{kind: Server, name: a, spec: {routingGroup: paris, fqdn: a.example.test}}
---
{kind: Server, name: c, spec: {routingGroup: paris, fqdn: c.example.test}}
`

// holder reads the present files of a certificate.
func (d *directory) holder(name string) *trust.Identity {
	d.t.Helper()
	id, err := trust.Load(trust.Files{CA: d.path("ca", "ca.crt"), Cert: d.path("ca", name+".crt"), Key: d.path("ca", name+".key")})
	harness.Must(d.t, err)
	return id
}

// open connects to one member.
func (d *directory) open(as *trust.Identity, member string, timeout time.Duration) *etcd.Directory {
	d.t.Helper()
	c, err := etcd.Open(context.Background(), etcd.Config{
		Endpoints: []string{"https://" + d.clients[member]}, TLS: as.EtcdTLS(), Organization: "example", RequestTimeout: timeout,
	})
	harness.Must(d.t, err)
	d.t.Cleanup(func() { c.Close() })
	return c
}

func (d *directory) read(c *etcd.Directory) error {
	_, err := c.Get(d.t.Context(), "Server", "a")
	return err
}

func (d *directory) askPeer(config *tls.Config, member string) error {
	client := http.Client{Transport: &http.Transport{TLSClientConfig: config, DisableKeepAlives: true}, Timeout: patience}
	r, err := client.Get("https://" + d.peers[member] + "/members")
	if err != nil {
		return err
	}
	defer r.Body.Close()
	if r.StatusCode != http.StatusOK {
		return errors.New(r.Status)
	}
	return nil
}

// shutsOut waits until a member refuses a certificate on both ports, and says why on the client port.
func (d *directory) shutsOut(member string, id *trust.Identity, because string) {
	d.t.Helper()
	c := d.open(id, member, patience)
	harness.Eventually(d.t, patience, func() error {
		write := func() error {
			return c.ChangeTrustRecord(d.t.Context(), func([]byte) ([]byte, error) { return []byte("{}"), nil })
		}
		// The read comes first. Until the member has heard of the change, the write would erase the record.
		for _, try := range []func() error{func() error { return d.read(c) }, write} {
			if err := try(); err == nil || !strings.Contains(err.Error(), because) {
				return fmt.Errorf("the client port of %s answers %v, want %q", member, err, because)
			}
		}
		if d.askPeer(id.EtcdTLS(), member) == nil {
			return fmt.Errorf("the peer port of %s is open", member)
		}
		return nil
	})
}

func (d *directory) awaitLog(member, text string) {
	d.t.Helper()
	harness.Shows(d.t, patience, d.running[member].Output, text)
}

// After a lost host's Server and member are deleted, its hand-made etcd certificate opens nothing.
// No flag and no setting is needed for that.
func TestLostMemberOpensNothing(t *testing.T) {
	t.Parallel()
	d := newDirectory(t, memberNames...)
	d.ca("issue", "--server", "late")
	d.load(threeServers)
	for _, name := range memberNames {
		d.awaitStart(name, 1)
	}
	ada := d.open(d.holder("ada"), "a", patience)
	lost := d.holder("etcd-c")
	late := d.holder("late")
	harness.Must(d.t, d.read(d.open(lost, "a", patience)))
	harness.Must(d.t, d.askPeer(lost.EtcdTLS(), "a"))
	harness.Must(d.t, d.read(d.open(late, "a", patience)))

	// A certificate is dated to the second, so it is older only than a removal in a later second.
	time.Sleep(time.Until(trust.IssuedAt(late.Certificate().Leaf).Add(time.Second)))
	d.kill("c")
	harness.Eventually(t, patience, func() error {
		_, _, err := ada.RemoveMember(t.Context(), "c")
		return err
	})
	_, _, err := ada.Delete(t.Context(), "Server", "c", 0, false)
	harness.Must(d.t, err)
	const because = "older than the last removal"
	d.shutsOut("a", lost, because)
	d.shutsOut("b", lost, because)

	t.Log("its member hears that it was removed, and cannot join with an empty folder")
	d.start("c")
	d.awaitLog("c", "this member was removed")
	d.kill("c")
	harness.Must(d.t, os.RemoveAll(d.path("c")))
	d.start("c")
	d.awaitLog("c", "issue the certificate again")
	d.kill("c")

	t.Log("a member that knows nothing of the removal, as after an upgrade, refuses it too")
	d.stop("b")
	harness.Must(d.t, os.RemoveAll(d.path("b", "trust")))
	d.start("b")
	d.shutsOut("b", lost, because)

	t.Log("a node that started before its Server gets in when that is applied")
	waiting := d.open(late, "a", patience)
	if err := d.read(waiting); !errors.Is(err, protocol.ErrNoServer) {
		t.Errorf("before its Server: %v", err)
	}
	d.load("{kind: Server, name: late, spec: {routingGroup: paris, fqdn: late.example.test}}")
	harness.Eventually(t, patience, func() error { return d.read(waiting) })

	t.Log("a replacement with the same name and address joins, and the lost certificate stays out")
	d.ca("issue", "--server", "etcd-c", "--host", "127.0.0.1")
	d.start("c")
	d.awaitStart("c", 2)
	d.shutsOut("a", lost, because)
}

// A running member whose certificate is withdrawn gets no more data, and returns with a new one.
func TestWithdrawnMemberIsCutOff(t *testing.T) {
	t.Parallel()
	d := newDirectory(t, memberNames...)
	d.load(threeServers)
	ada, withdrawn := d.holder("ada"), d.holder("etcd-c")
	atC := d.open(ada, "c", 2*time.Second)
	harness.Eventually(t, patience, func() error { return d.read(atC) })
	harness.Eventually(t, patience, func() error {
		return trustsync.Add(t.Context(), d.open(ada, "a", patience),
			trust.Record{Withdrawn: []trust.Withdrawal{{Key: trust.KeyOf(withdrawn.Certificate().Leaf), At: time.Now()}}})
	})
	for _, name := range []string{"a", "b"} {
		d.awaitLog(name, "etcd_member_cut_off")
		d.shutsOut(name, withdrawn, "certificate withdrawn")
	}
	d.load(fmt.Sprintf(organization, "without-c@example.test"))
	if err := d.read(atC); err == nil {
		t.Error("the withdrawn member still reaches a majority")
	}
	d.stop("b") // it has a peer that is cut
	d.start("b")
	d.ca("issue", "--server", "etcd-c", "--host", "127.0.0.1")
	harness.Eventually(t, patience, func() error { return d.read(atC) })
}
