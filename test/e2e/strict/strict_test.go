//go:build integration

// Package strict proves what `postroad etcd` refuses by the directory's own settings, with real
// nodes and without any flag.
package strict

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"math/big"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"github.com/postroad/postroad/node/authority/trust"
	"github.com/postroad/postroad/node/authority/trustsync"
	"github.com/postroad/postroad/store/etcd"
	"github.com/postroad/postroad/test/e2e/harness"
)

const (
	patience = time.Minute
	keys     = "/postroad/example/"
	unsigned = "no administrator has signed this change"
)

const organization = `
{kind: Organization, name: example, spec: {postmaster: ann@example.test, signedOrders: true}}
---
{kind: RecipientPolicy, name: default, spec: {domains: [{domain: example.test}]}}
---
{kind: RoutingGroup, name: paris, spec: {}}
---
{kind: Server, name: inside, spec: {routingGroup: paris, fqdn: inside.example.test}}
---
{kind: VirtualServer, name: inside, spec: {server: inside}}
---
{kind: Server, name: mx, spec: {routingGroup: paris, fqdn: mx.example.test, perimeter: true}}
---
{kind: VirtualServer, name: mx, spec: {server: mx}}
---
{kind: Recipient, name: ann, spec: {addresses: [ann@example.test], mailbox: {homeServer: inside}}}
---
{kind: Account, name: ann, spec: {password: 8Zr0qLw3vT5mYb2n}}
`

type world struct {
	*testing.T
	*harness.Cluster
	root         *trust.Authority
	client, peer string
}

func newWorld(t *testing.T) *world {
	t.Parallel()
	w := &world{T: t, Cluster: harness.UpNotStrict(t, "the tests compare the organisation before and after the step to strict", organization)}
	line, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", w.Endpoints().Etcd.PID))
	harness.Must(w.T, err)
	args := strings.Split(string(line), "\x00")
	w.client = w.Endpoints().Etcd.Address
	w.peer = args[slices.Index(args, "--peer")+1]
	w.root, err = trust.OpenAuthority(filepath.Dir(w.Endpoints().Admin.CA), "example", time.Now())
	harness.Must(w.T, err)
	return w
}

func (w *world) refused(what string, err error, because string) {
	w.Helper()
	if err == nil || !strings.Contains(err.Error(), because) {
		w.Errorf("%s: %v; want a refusal with %q", what, err, because)
	}
}

// asRoot runs postroadctl at the socket of the inside node, without a certificate.
func (w *world) asRoot(stdin string, args ...string) error {
	w.Helper()
	return w.AtSocket("inside", stdin, args...).Err()
}

func (w *world) asAdmin(stdin string, args ...string) harness.Result {
	w.Helper()
	a := w.Endpoints().Admin
	args = append(args, "--endpoint", w.Node("inside").Admin, "--ca", a.CA, "--cert", a.Cert, "--key", a.Key)
	return harness.Ctl(w.T, stdin, args...).OK(w.T)
}

// edited returns an object without its revision, after one replacement.
func (w *world) edited(kind, name, old, with string) string {
	w.Helper()
	text := w.asAdmin("", "get", kind, name, "-o", "yaml").Stdout
	if !strings.Contains(text, old) {
		w.Fatalf("no %q in:\n%s", old, text)
	}
	return regexp.MustCompile(`(?m)^\s*revision:.*\n`).ReplaceAllString(strings.Replace(text, old, with, 1), "")
}

// holder has a certificate, and uses it on both of etcd's ports.
type holder struct {
	*world
	config *tls.Config
	conn   *grpc.ClientConn
}

func (w *world) issue(by *trust.Authority, role trust.Role, name string) holder {
	w.Helper()
	key, err := trust.NewKey()
	harness.Must(w.T, err)
	leaf, err := by.Sign(trust.Name{Organization: "example", Role: role, Name: name}, key.Public(), []string{"127.0.0.1"}, time.Now(), time.Hour)
	harness.Must(w.T, err)
	return w.holder(tls.Certificate{Certificate: [][]byte{leaf.Raw, by.Certificate().Raw}, PrivateKey: key, Leaf: leaf})
}

func (w *world) holder(cert tls.Certificate) holder {
	w.Helper()
	roots := x509.NewCertPool()
	roots.AddCert(w.root.Certificate())
	h := holder{world: w, config: &tls.Config{RootCAs: roots, Certificates: []tls.Certificate{cert}}}
	var err error
	h.conn, err = grpc.NewClient(w.client, grpc.WithTransportCredentials(credentials.NewTLS(h.config)))
	harness.Must(w.T, err)
	w.Cleanup(func() { h.conn.Close() })
	return h
}

func (h holder) read(key string) ([]byte, error) {
	r, err := pb.NewKVClient(h.conn).Range(h.Context(), &pb.RangeRequest{Key: []byte(keys + key)})
	if err != nil || len(r.Kvs) == 0 {
		return nil, err
	}
	return r.Kvs[0].Value, nil
}

func (h holder) reads() error {
	_, err := h.read("identity")
	return err
}

func (h holder) write(key, value string) error {
	_, err := pb.NewKVClient(h.conn).Put(h.Context(), &pb.PutRequest{Key: []byte(keys + key), Value: []byte(value)})
	return err
}

func (h holder) deleteAll(prefix string) error {
	_, err := pb.NewKVClient(h.conn).DeleteRange(h.Context(), &pb.DeleteRangeRequest{Key: []byte(keys + prefix), RangeEnd: []byte(keys + prefix + "\xff")})
	return err
}

func (h holder) addMember(peerURL string) error {
	_, err := pb.NewClusterClient(h.conn).MemberAdd(h.Context(), &pb.MemberAddRequest{PeerURLs: []string{peerURL}, IsLearner: true})
	return err
}

func (h holder) get(address, path string) error {
	client := http.Client{Transport: &http.Transport{TLSClientConfig: h.config.Clone(), DisableKeepAlives: true}, Timeout: patience}
	r, err := client.Get("https://" + address + path)
	if err != nil {
		return err
	}
	defer r.Body.Close()
	if r.StatusCode != http.StatusOK {
		return errors.New(r.Status)
	}
	return nil
}

func (h holder) opensNothing(who string) {
	h.Helper()
	for what, err := range map[string]error{
		"read": h.reads(), "write": h.write("x", ""), "add a member": h.addMember("https://127.0.0.1:1"),
		"see metrics": h.get(h.client, "/metrics"), "use the peer port": h.get(h.peer, "/members"),
	} {
		if err == nil {
			h.Errorf("%s may %s", who, what)
		}
	}
}

// record adds to the trust record as an administrator.
func (w *world) record(r trust.Record) {
	w.Helper()
	d, err := etcd.Open(w.Context(), etcd.Config{
		Endpoints: []string{"https://" + w.client}, TLS: w.issue(w.root, trust.RoleAdmin, "ada").config, Organization: "example", RequestTimeout: patience,
	})
	harness.Must(w.T, err)
	defer d.Close()
	harness.Must(w.T, trustsync.Add(w.Context(), d, r))
}

// The root of a host could switch signedOrders off, and then delete mail everywhere.
func TestOnlyAnAdministratorWeakensAProtection(t *testing.T) {
	w := newWorld(t)
	node := w.issue(w.root, trust.RoleServer, "inside")
	lax := w.edited("Organization", "example", "signedOrders: true", "security: off")
	omitted := w.edited("Organization", "example", "signedOrders: true", "signedOrders: false")
	backup := filepath.Join(t.TempDir(), "backup.yaml")
	w.asAdmin("", "directory", "backup", backup)
	strict := w.edited("Organization", "example", "signedOrders: true", "security: strict")
	w.refused("strict on trial", w.asRoot(strict, "apply", "-f", "-", "--confirm", "1m"), "only an administrator may take `security: strict`")
	if r := w.asAdmin(strict, "apply", "-f", "-"); strings.Contains(r.Stderr, "ignored") || strings.Contains(r.Stderr, "switches") {
		t.Errorf("the step to strict warns: %s", r.Stderr)
	}
	revision := regexp.MustCompile(`revision: "?(\d+)`).FindStringSubmatch(w.asAdmin("", "get", "Organization", "example", "-o", "yaml").Stdout)[1]

	for what, err := range map[string]error{
		"apply":            w.asRoot(lax, "apply", "-f", "-"),
		"undo":             w.asRoot("", "directory", "undo", revision),
		"restore":          w.asRoot("", "directory", "restore", backup, "--yes"),
		"delete":           w.asRoot("", "delete", "VirtualServer", "mx"),
		"drain":            w.asRoot("", "node", "drain", "mx"),
		"write directly":   node.write("object/config/Organization/example", ""),
		"delete directly":  node.deleteAll(""),
		"become a member":  node.addMember("https://127.0.0.1:1"),
		"a member's write": w.holder(w.memberCertificate()).write("x", ""),
	} {
		w.refused(what, err, unsigned)
	}
	w.refused("a provisional change", w.asRoot(lax, "apply", "-f", "-", "--confirm", "1m"), unsigned)
	w.refused("a node on the peer port", node.get(w.peer, "/members"), "bad certificate")
	harness.Must(w.T, node.reads())
	w.refused("a name without a Server", w.issue(w.root, trust.RoleServer, "spare").reads(), "apply its Server")
	harness.Must(w.T, w.Send("mx", "bo@example.org", "strict@example.org", "still flows", "ann@example.test"))
	w.WaitMail(patience, "inside", "ann@example.test", "still flows")

	const plainly = "switches `security: strict` off"
	for _, args := range [][]string{{"directory", "restore", backup, "--dry-run"}, {"apply", "-f", "-", "--dry-run"}} {
		if r := w.asAdmin(omitted, args...); strings.Contains(r.Stderr, plainly) {
			t.Errorf("%v leaves strict mode without security: off: %q", args, r.Stderr)
		}
	}
	for _, args := range [][]string{{"directory", "undo", revision, "--dry-run"}, {"apply", "-f", "-"}} {
		if r := w.asAdmin(lax, args...); !strings.Contains(r.Stderr, plainly) {
			t.Errorf("%v does not warn: %q", args, r.Stderr)
		}
	}
	harness.Must(w.T, node.write("x", ""))
}

func (w *world) memberCertificate() tls.Certificate {
	w.Helper()
	dir := filepath.Dir(w.Endpoints().Admin.CA)
	pair, err := tls.LoadX509KeyPair(filepath.Join(dir, "etcd.crt"), filepath.Join(dir, "etcd.key"))
	harness.Must(w.T, err)
	return pair
}

// What each kind of certificate opens in an organisation that is not strict.
func TestWhatCertificatesOpen(t *testing.T) {
	w := newWorld(t)
	hostKey, err := trust.NewKey()
	harness.Must(w.T, err)
	hostCert, err := w.root.SignHostAuthority("inside", hostKey.Public(), time.Now())
	harness.Must(w.T, err)
	hosts, err := trust.HostAuthority(hostCert, hostKey)
	harness.Must(w.T, err)
	w.record(trust.Record{Authorities: [][]byte{hostCert.Raw}})
	inside := w.issue(hosts, trust.RoleServer, "inside")
	mx := w.issue(hosts, trust.RoleServer, "mx")

	t.Log("people other than administrators get nothing, and the host authority makes no administrator")
	w.issue(w.root, trust.RoleViewer, "vic").opensNothing("a viewer")
	w.issue(w.root, trust.RoleOperator, "olga").opensNothing("an operator")
	key, err := trust.NewKey()
	harness.Must(w.T, err)
	der, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{
		SerialNumber: big.NewInt(1), NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
		URIs:        []*url.URL{{Scheme: "postroad", Host: "example", Path: "/admin/eve"}},
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}, hostCert, key.Public(), hostKey)
	harness.Must(w.T, err)
	w.holder(tls.Certificate{Certificate: [][]byte{der, hostCert.Raw}, PrivateKey: key}).opensNothing("an administrator of the host authority")
	harness.Must(w.T, inside.get(w.client, "/health"))

	t.Log("the field perimeter does what the flag does, and no node lifts it")
	whole, err := inside.read("object/config/Account/ann")
	harness.Must(w.T, err)
	if part, err := mx.read("object/config/Account/ann"); err != nil || len(part) == 0 || len(part) >= len(whole) {
		t.Errorf("the perimeter reads %d of the account's %d bytes, %v", len(part), len(whole), err)
	}
	w.refused("a write from the perimeter", mx.write("x", ""), unsigned)
	w.refused("the perimeter on the peer port", mx.get(w.peer, "/members"), "bad certificate")
	harness.Must(w.T, inside.write("x", ""))
	w.refused("apply", w.asRoot(w.edited("Server", "mx", "perimeter: true", "perimeter: false"), "apply", "-f", "-"), "`perimeter: true`")
	w.refused("delete", inside.deleteAll("object/"), "`perimeter: true`")
	w.refused("an empty trust record", inside.write("trust/record", "{}"), "take back")
	w.refused("no trust record", inside.deleteAll("trust/"), "take back")

	t.Log("a withdrawn certificate loses its open watch, and hears why")
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	watch, err := pb.NewWatchClient(inside.conn).Watch(ctx)
	harness.Must(w.T, err)
	harness.Must(w.T, watch.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{Key: []byte("idle")}}}))
	_, err = watch.Recv()
	harness.Must(w.T, err)
	w.record(trust.Record{Withdrawn: []trust.Withdrawal{{Key: trust.KeyOf(inside.config.Certificates[0].Leaf), At: time.Now()}}})
	if _, err = watch.Recv(); err == nil || ctx.Err() != nil {
		t.Errorf("the watch goes on: %v", err)
	}
	harness.Eventually(t, patience, func() error {
		if err := inside.reads(); err == nil || !strings.Contains(err.Error(), "certificate withdrawn") {
			return fmt.Errorf("the answer is %v", err)
		}
		return nil
	})
	inside.opensNothing("a withdrawn node")

	t.Log("the certificate for a Server's member adds that member, and does nothing else")
	w.asAdmin(w.edited("Organization", "example", "signedOrders: true", "security: strict"), "apply", "-f", "-")
	w.issue(hosts, trust.RoleMember, "nobody").refusedAsMember()
	member := w.issue(hosts, trust.RoleMember, "inside")
	w.refused("read", member.reads(), "may only add a member for its own host")
	w.refused("add another host", member.addMember("https://127.0.0.2:1"), "may only add a member for its own host")
	harness.Must(w.T, member.get(w.peer, "/members"))
	harness.Must(w.T, member.addMember(fmt.Sprintf("https://127.0.0.1:%d", harness.Ports(t, 1))))
}

func (h holder) refusedAsMember() {
	h.Helper()
	h.refused("a member without a Server joins", h.addMember("https://127.0.0.1:1"), "no Server")
	h.refused("a member without a Server on the peer port", h.get(h.peer, "/members"), "bad certificate")
}
