//go:build integration

// Package roles proves who may do what: each kind of caller tries each kind of thing on
// real nodes and their etcd.
package roles

import (
	"context"
	"crypto/tls"
	"encoding/hex"
	"errors"
	"fmt"
	"net"
	"net/textproto"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"

	linkstatev1 "github.com/postroad/postroad/proto/postroad/linkstate/v1"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
	"github.com/postroad/postroad/test/e2e/harness"
)

const organization = "example"

type world struct {
	*testing.T
	*harness.Cluster
	authority string // folder of the cluster's authority
	etcd      string
}

// caller shows a certificate, or comes over the socket if it has none.
type caller struct{ ca, cert, key string }

func (c caller) flags() []string { return []string{"--ca", c.ca, "--cert", c.cert, "--key", c.key} }

// issue makes a certificate; the authority is made if it is not there. CA is what the
// holder trusts: the cluster's.
func (w *world) issue(authority, role, name string, flags ...string) caller {
	w.Helper()
	harness.Postroad(w.T, append([]string{"ca", "issue", "--organization", organization, "--dir", authority, role, name}, flags...)...).OK(w.T)
	return caller{filepath.Join(authority, "ca.crt"), filepath.Join(authority, name+".crt"), filepath.Join(authority, name+".key")}
}

func (w *world) ctl(c caller, args ...string) error {
	w.Helper()
	return w.ctlAt("paris-1", c, args...)
}

func (w *world) ctlAt(node string, c caller, args ...string) error {
	w.Helper()
	n := w.Node(node)
	to := []string{"--endpoint", n.AdminSocket}
	if c != (caller{}) {
		to = append([]string{"--endpoint", n.Admin}, c.flags()...)
	}
	return harness.Ctl(w.T, "", append(args, to...)...).Err()
}

// object writes a file with an object that is new each time.
func (w *world) object() string {
	w.Helper()
	return harness.TempFile(w.T, fmt.Sprintf("{kind: RoutingGroup, name: g%d, spec: {description: new}}\n", time.Now().UnixNano()))
}

// actElsewhere has paris-1 do something on berlin-1. Who has a node's certificate goes there
// himself, and says that a user of its host wants it.
func (w *world) actElsewhere(c caller) error {
	if c == (caller{}) || strings.HasSuffix(c.cert, "ada.crt") {
		return w.ctl(c, "node", "outbound", "enable", "--yes", "--node", "berlin-1")
	}
	conn := w.dial(w.Node("berlin-1").Admin, c)
	defer conn.Close()
	ctx, cancel := context.WithTimeout(metadata.AppendToOutgoingContext(w.Context(), "postroad-caller", "uid 0"), time.Minute)
	defer cancel()
	_, err := queuev1.NewQueueServiceClient(conn).Outbound(ctx, &queuev1.OutboundRequest{Reason: "why"})
	return err
}

// signedOrders has nodes act on others only for an administrator who has signed it.
func (w *world) signedOrders() {
	w.Helper()
	w.Edit("Organization/"+organization, "spec:\n", "spec:\n  signedOrders: true\n").OK(w.T)
}

// sendAsNode asks the mail port to take mail as from another node.
func (w *world) sendAsNode(c caller) error {
	conn, err := net.Dial("tcp", w.Node("paris-1").SMTP)
	if err != nil {
		return err
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(time.Minute))
	text := textproto.NewConn(conn)
	say := func(want int, line string) {
		if err == nil && line != "" {
			err = text.PrintfLine("%s", line)
		}
		if err == nil {
			_, _, err = text.ReadResponse(want)
		}
	}
	say(220, "")
	say(250, "EHLO client.test")
	say(220, "STARTTLS")
	harness.Must(w.T, err)
	config := &tls.Config{InsecureSkipVerify: true}
	if c != (caller{}) {
		pair := w.pair(c)
		config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, nil }
	}
	text = textproto.NewConn(tls.Client(conn, config))
	say(250, "EHLO client.test")
	say(235, "AUTH EXTERNAL =")
	return err
}

// guid is what nodes call an object.
func (w *world) guid(kind, name string) []byte {
	w.Helper()
	text := w.Ctl("get", kind, name, "-o", "json").OK(w.T).Stdout
	found := regexp.MustCompile(`"guid": *"([0-9a-f-]+)"`).FindStringSubmatch(text)
	if found == nil {
		w.Fatalf("no GUID in %s", text)
	}
	b, err := hex.DecodeString(strings.ReplaceAll(found[1], "-", ""))
	harness.Must(w.T, err)
	return b
}

// gossip begins to exchange link state with paris-1.
func (w *world) gossip(c caller, hello *linkstatev1.Hello) error {
	conn := w.dial(w.Node("paris-1").Gossip, c)
	defer conn.Close()
	ctx, cancel := context.WithTimeout(w.Context(), time.Minute)
	defer cancel()
	s, err := linkstatev1.NewGossipServiceClient(conn).Exchange(ctx)
	if err == nil {
		err = s.Send(&linkstatev1.ExchangeRequest{Frame: &linkstatev1.Frame{Kind: &linkstatev1.Frame_Hello{Hello: hello}}})
	}
	if err == nil {
		_, err = s.Recv()
	}
	return err
}

func (w *world) dial(address string, c caller) *grpc.ClientConn {
	w.Helper()
	conn, err := grpc.NewClient("passthrough:///"+address,
		grpc.WithTransportCredentials(credentials.NewTLS(&tls.Config{InsecureSkipVerify: true, Certificates: []tls.Certificate{w.pair(c)}})))
	harness.Must(w.T, err)
	return conn
}

// turnsAway makes sure that it is the server that ends the connection, and for the
// certificate.
func (w *world) turnsAway(address string, c caller) {
	w.Helper()
	config := &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"h2"}}
	if c != (caller{}) {
		config.Certificates = []tls.Certificate{w.pair(c)}
	}
	conn, err := tls.Dial("tcp", address, config)
	if err == nil {
		defer conn.Close()
		_ = conn.SetDeadline(time.Now().Add(time.Minute))
		for err == nil {
			_, err = conn.Read(make([]byte, 1000)) // TLS 1.3 tells a client after its handshake
		}
	}
	if !strings.Contains(err.Error(), "remote error: tls") {
		w.Errorf("%s to a stranger: %v, want a TLS alert", address, err)
	}
}

func (w *world) pair(c caller) tls.Certificate {
	w.Helper()
	pair, err := tls.LoadX509KeyPair(c.cert, c.key)
	harness.Must(w.T, err)
	return pair
}

func TestWhoMayDoWhat(t *testing.T) {
	w := &world{T: t, Cluster: harness.UpNotStrict(t, "the test adds the older protections one by one", harness.Demo(t))}
	w.authority, w.etcd = filepath.Dir(w.Endpoints().Admin.CA), w.Endpoints().Etcd.Address
	stranger := w.issue(t.TempDir(), "--admin", "mallory")
	node := w.issue(w.authority, "--server", "paris-2")
	ada := w.issue(w.authority, "--admin", "ada")
	deleted := w.issue(w.authority, "--server", "spare")

	port := harness.Ports(t, 3) // nobody listens there
	spare := filepath.Join(t.TempDir(), "spare.yaml")
	harness.Must(t, os.WriteFile(spare, fmt.Appendf(nil, `{kind: Server, name: spare, spec: {routingGroup: paris, fqdn: spare.example.test,
  smtpAddress: "127.0.0.1:%d", gossipAddress: "127.0.0.1:%d", adminAddress: "127.0.0.1:%d"}}`, port, port+1, port+2), 0o600))

	what := []struct {
		name string
		try  func(caller) error
	}{
		{"read", func(c caller) error { return w.ctl(c, "get", "Server") }},
		{"change the directory", func(c caller) error { return w.ctl(c, "apply", "-f", w.object()) }},
		{"act on queues", func(c caller) error { return w.ctl(c, "node", "outbound", "enable", "--yes") }},
		{"act on queues of another node", w.actElsewhere},
		{"send mail as a node", w.sendAsNode},
		{"write into etcd", func(c caller) error {
			if c == (caller{}) {
				return errors.New("there is no socket")
			}
			return harness.Postroad(w.T, append([]string{"import", "--organization", organization, "--etcd", "https://" + w.etcd, "--file", w.object()},
				c.flags()...)...).Err()
		}},
	}
	check := func(who string, c caller, may ...bool) {
		t.Helper()
		for i, x := range what {
			if err := x.try(c); (err == nil) != may[i] {
				t.Errorf("%s: %s: %v; allowed must be %v", who, x.name, err, may[i])
			}
		}
	}
	check("the node's user", caller{}, true, true, true, true, false, false)
	check("an administrator", ada, true, true, true, true, false, true)
	check("a node", node, true, false, false, true, true, true)
	w.signedOrders()
	check("the node's user, orders are signed", caller{}, true, true, true, false, false, false)
	check("an administrator, orders are signed", ada, true, true, true, true, false, true)
	check("a node, orders are signed", node, true, false, false, false, true, true)
	for _, address := range []string{w.Node("paris-1").Admin, w.Node("paris-1").Gossip, w.etcd} {
		w.turnsAway(address, stranger)
		w.turnsAway(address, caller{})
	}
	if w.sendAsNode(stranger) == nil {
		t.Error("a stranger may send mail as a node")
	}

	harness.Must(t, w.ctl(caller{}, "apply", "-f", spare))
	harness.Eventually(t, 10*time.Second, func() error { return w.ctl(deleted, "get", "Server") })
	if err := w.sendAsNode(deleted); err != nil {
		t.Errorf("a node before it is deleted: %v", err)
	}
	hello := &linkstatev1.Hello{Organization: w.guid("Organization", organization), Server: w.guid("Server", "spare"), Protocol: 1}
	harness.Eventually(t, 10*time.Second, func() error { return w.gossip(deleted, hello) })
	harness.Must(t, w.ctl(caller{}, "delete", "Server", "spare"))
	harness.Eventually(t, 10*time.Second, func() error {
		if w.ctl(deleted, "get", "Server") == nil {
			return errors.New("a deleted node may still read")
		}
		return nil
	})
	check("a deleted node", deleted, false, false, false, false, false, false)

	harness.Eventually(t, 10*time.Second, func() error {
		if w.gossip(deleted, hello) == nil {
			return errors.New("a deleted node may still exchange link state")
		}
		return nil
	})

	log, peer := w.RestartEtcd("--nodes-read-only", "--perimeter", "oslo-1")
	harness.Eventually(t, time.Minute, func() error { return w.ctl(ada, "apply", "-f", w.object()) })
	w.turnsAway(peer, node)
	w.turnsAway(peer, ada)
	check("the node's user, nodes only read", caller{}, true, false, true, false, false, false)
	check("an administrator, nodes only read", ada, true, true, true, true, false, true)
	check("a node, nodes only read", node, true, false, false, false, true, false)
	check("a deleted node, nodes only read", deleted, false, false, false, false, false, false)
	check("a perimeter node", w.issue(w.authority, "--server", "oslo-1"), true, false, false, false, true, false)

	// Passwords' keys do not reach the perimeter, but for an administrator, and what he backs up
	// comes back through any node.
	backup := filepath.Join(t.TempDir(), "backup.yaml")
	if err := w.ctlAt("oslo-1", caller{}, "directory", "backup", backup); err == nil || !strings.Contains(err.Error(), "--perimeter") {
		t.Errorf("a backup of what a perimeter node may read: %v", err)
	}
	if err := w.ctlAt("oslo-1", ada, "directory", "backup", backup); err != nil {
		t.Error(err)
	}
	if b, err := os.ReadFile(backup); err != nil || !strings.Contains(string(b), "storedKey") {
		t.Errorf("the backup has no keys, %v", err)
	}
	if err := w.ctl(ada, "apply", "-f", w.object()); err != nil { // else there is nothing to restore
		t.Error(err)
	}
	if err := w.ctl(caller{}, "directory", "restore", backup, "--yes"); err == nil {
		t.Error("a user of a host may restore the directory")
	}
	if err := w.ctl(ada, "directory", "restore", backup, "--yes"); err != nil {
		t.Errorf("restore where nodes only read: %v", err)
	}
	said, err := os.ReadFile(log)
	harness.Must(t, err)
	for _, who := range []string{"ada", "paris-1"} { // by import, and through a node
		if !regexp.MustCompile(`"admin_change".*"who":"` + who + `"`).Match(said) {
			t.Errorf("etcd does not log what %s wrote", who)
		}
	}
}
