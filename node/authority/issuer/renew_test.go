package issuer

import (
	"crypto/x509"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/postroad/postroad/node/authority/trust"
)

func TestRenewalKeepsKeyRoleAndNames(t *testing.T) {
	w := newWorld(t)
	w.apply("oslo", "127.0.0.1:1")
	for _, role := range []trust.Role{trust.RoleServer, trust.RoleMember} {
		for _, age := range []time.Duration{day, 450 * day} { // the second has expired
			id := w.byHand(role, "oslo", age, "old.example.com", "10.0.2.1")
			old := id.Chain()[0]
			files := id.InUse().Files
			w.renews(w.renewer(id, nil))
			restarted := must(trust.Open(files, filepath.Dir(id.InUse().Files.Cert)))
			c := restarted.Chain()[0]
			if name, err := w.paris.id.Verify(restarted.Chain()); err != nil || name != id.Name || trust.KeyOf(c) != trust.KeyOf(old) ||
				!slices.Equal(c.DNSNames, old.DNSNames) || len(c.IPAddresses) != 1 || c.NotAfter.Sub(trust.IssuedAt(c)) != 90*day {
				t.Errorf("%s, %v old: renewed as %s (%v) for %v %v until %v", role, age, name, err, c.DNSNames, c.IPAddresses, c.NotAfter)
			}
		}
	}
}

func TestCertificateIssuedByHandTakesOver(t *testing.T) {
	w := newWorld(t)
	if err := w.root.Issue(w.paris.id.Name, nil, w.paris.at.Node.Cert, w.paris.at.Node.Key, time.Now().Add(-day)); err != nil {
		t.Fatal(err)
	}
	if changed, err := w.paris.id.Reload(); !changed || err != nil || w.paris.id.SignedBy() != nil {
		t.Errorf("the renewal of the earlier key is still in use: %v", err)
	}
}

func TestWhenRenewalIsDue(t *testing.T) {
	w := newWorld(t)
	r := w.renewer(w.paris.id, nil)
	now := time.Now()
	if r.due(now.Add(29*day)) || !r.due(now.Add(31*day)) {
		t.Error("a certificate of 90 days must be due after 30")
	}
	if !w.renewer(w.byHand(trust.RoleServer, "oslo", 0), nil).due(now) {
		t.Error("a certificate that was issued by hand must be due as soon as there is an issuer")
	}
	at := w.place()
	at.Node.CA = w.paris.at.Node.CA
	if err := w.root.Issue(w.paris.id.Name, nil, at.Node.Cert, at.Node.Key, now); err != nil {
		t.Fatal(err)
	}
	if w.renewer(must(trust.Open(at.Node, at.NodeData)), nil).due(now.Add(400 * day)) {
		t.Error("nothing is due without an issuer")
	}
}

func TestWhoMayNotRenew(t *testing.T) {
	w := newWorld(t)
	renew := func(id *trust.Identity) error { return w.renewer(id, nil).renew(t.Context()) }
	w.refused(renew(w.byHand(trust.RoleAdmin, "paris", day)), "only nodes and etcd members renew")
	w.refused(renew(w.byHand(trust.RoleServer, "deleted", day)), "neither a Server nor a member")
	w.refused(renew(w.byHand(trust.RoleMember, "deleted", day, "paris.example.com")), "neither a Server nor a member")
	w.refused(errorOf(w.paris.Renew(t.Context(), newWorld(t).paris.id.Chain())), "not signed by the cluster CA")
	w.refused(errorOf(w.paris.Renew(t.Context(), nil)), "no certificate")

	lost := w.byHand(trust.RoleServer, "oslo", 450*day)
	member := w.byHand(trust.RoleMember, "oslo", day)
	w.join("oslo")
	w.refused(renew(lost), "has taken the place of this certificate")
	w.renews(w.renewer(member, nil)) // the token was for the node alone

	w.apply("berlin", "127.0.0.1:1")
	stolen := w.byHand(trust.RoleServer, "berlin", 450*day)
	must(w.paris.id.Learn(trust.Record{Withdrawn: []trust.Withdrawal{{Key: trust.KeyOf(stolen.Chain()[0]), At: time.Now()}}}))
	w.refused(renew(stolen), "certificate withdrawn")
}

// etcd does not speak to a node whose certificate has expired, so only the issuer can tell it.
func TestExpiredNodeBelievesOnlyTheIssuerThatItIsWithdrawn(t *testing.T) {
	w := newWorld(t)
	rome := w.join("rome")
	lost := w.byHand(trust.RoleServer, "oslo", 450*day)
	for _, h := range []*host{rome, w.paris} {
		must(h.id.Learn(trust.Record{Withdrawn: []trust.Withdrawal{{Role: trust.RoleServer, Name: "oslo", At: time.Now()}}}))
		w.refused(errorOf(w.renewer(lost, nil).ask(t.Context(), h.listener.Addr().String())), "certificate withdrawn")
		if believed := lost.OwnWithdrawal() != nil; believed != h.IsIssuer() {
			t.Errorf("%s is believed: %v", h.id.Name, believed)
		}
	}
}

// The issuer may be cut off from etcd when a holder is withdrawn.
func TestRenewalDoesNotEscapeAWithdrawal(t *testing.T) {
	w := newWorld(t)
	w.apply("oslo", "127.0.0.1:1")
	id := w.byHand(trust.RoleServer, "oslo", 2*day)
	w.renews(w.renewer(id, nil))
	w.renews(w.renewer(id, nil))
	must(w.paris.id.Learn(trust.Record{Withdrawn: []trust.Withdrawal{{Role: trust.RoleServer, Name: "oslo", At: time.Now().Add(-day)}}}))
	w.refused(errorOf(w.paris.id.Verify(id.Chain())), "certificate withdrawn")
}

func TestMembersInstalledByHandRenew(t *testing.T) {
	w := newWorld(t)
	w.change(func() {
		w.members = []Member{{ID: 1, PeerURLs: []string{"https://127.0.0.1:2380"}, Holder: "etcd"}, {ID: 2, PeerURLs: []string{"https://10.0.2.1:2380"}}}
	})
	heard := w.renewer(w.byHand(trust.RoleServer, "etcd", 450*day), nil)
	silent := w.renewer(w.byHand(trust.RoleServer, "etcd-oslo", day, "10.0.2.1"), nil)
	w.renews(heard)
	w.renews(silent)
	w.change(func() { w.members = nil })
	w.renews(heard)
	w.change(func() { w.members = []Member{{ID: 1, PeerURLs: []string{"https://127.0.0.1:2380"}}} })
	w.renews(heard)
	w.refused(silent.renew(t.Context()), "neither a Server nor a member")
}

// move does what `postroadctl ca issuer` does, and tells these hosts.
func (w *world) move(to *host, root *trust.Authority, with []*x509.Certificate, told ...*host) {
	prepared := must(to.PrepareKey())
	key := must(w.paris.id.Attested(to.id.Name.Name, prepared.GetPublicKey(), prepared.GetSignature(), prepared.GetChain()))
	var record trust.Record
	for _, c := range append(with, must(root.SignHostAuthority(to.id.Name.Name, key, time.Now()))) {
		record.Authorities = append(record.Authorities, c.Raw)
	}
	for _, h := range told {
		must(h.id.Learn(record))
	}
}

func TestHostFindsAnIssuerThatHasMoved(t *testing.T) {
	w := newWorld(t)
	berlin := w.join("berlin")
	oslo := w.join("oslo")
	rome := w.join("rome")
	w.move(berlin, w.root, nil, w.paris, berlin, rome)
	w.paris.resign()
	if _, err := os.Stat(filepath.Join(w.paris.folder, keyFile)); err == nil {
		t.Error("the former issuer has kept its key")
	}
	if !w.renewer(rome.id, nil).due(time.Now()) {
		t.Error("a host that knows of the move must renew at once")
	}
	w.paris.listener.Close()

	// oslo has slept. It knows neither of the move nor of the Server berlin.
	current := w.objects["berlin"]
	w.change(func() { delete(w.objects, "berlin") })
	stale := w.configuration()
	w.change(func() { w.objects["berlin"] = current })
	r := w.renewer(oslo.id, oslo.Issuer)
	r.Configuration = constant(stale)
	w.renews(r)
	if authority, _ := berlin.id.Issuer(); !oslo.id.SignedBy().Equal(authority) || r.due(time.Now()) {
		t.Error("the new issuer must have signed, and the old record must not make that certificate due")
	}
}

func constant[T any](v T) func() T { return func() T { return v } }

func TestClientWithTheOldRootVerifiesARenewal(t *testing.T) {
	w := newWorld(t)
	client := must(trust.Load(w.join("oslo").at.Node))
	next := must(trust.OpenAuthority(t.TempDir(), "example", time.Now()))
	w.move(w.paris, next, []*x509.Certificate{must(w.root.SignSuccessor(next.Certificate(), time.Now()))}, w.paris)
	w.renews(w.renewer(w.paris.id, w.paris.Issuer))
	if _, err := client.Verify(w.paris.id.Chain()); err != nil || w.paris.id.SignedBy().CheckSignatureFrom(next.Certificate()) != nil {
		t.Errorf("the chain under the new root: %v", err)
	}
	w.join("rome")
}

func TestKeyMustComeFromTheNamedNode(t *testing.T) {
	w := newWorld(t)
	own := must(w.paris.PrepareKey())
	other := must(w.join("oslo").PrepareKey())
	w.refused(errorOf(w.paris.id.Attested("paris", other.GetPublicKey(), other.GetSignature(), other.GetChain())), "does not come from paris")
	w.refused(errorOf(w.paris.id.Attested("paris", other.GetPublicKey(), own.GetSignature(), own.GetChain())), "does not come from paris")
}

func TestIssuerWithoutItsKey(t *testing.T) {
	w := newWorld(t)
	if err := os.RemoveAll(w.paris.folder); err != nil {
		t.Fatal(err)
	}
	w.paris = w.start("paris", w.paris.at)
	w.refused(w.paris.Fault(), "postroadctl ca issuer paris")
	w.move(w.paris, w.root, nil, w.paris)
	w.renews(w.renewer(w.paris.id, w.paris.Issuer))
}
