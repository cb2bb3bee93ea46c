package examine

import (
	"bufio"
	"context"
	"crypto/tls"
	"encoding/base64"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/postroad/postroad/internal/testport"
	"github.com/postroad/postroad/node/admin/doctor"
)

// passwordHost is a smart host that takes the password "right", and counts what it is asked.
type passwordHost struct {
	address       string
	tls           atomic.Pointer[tls.Config]
	logins, other atomic.Int64
	greetings     atomic.Pointer[chan string]
}

func startProvider(t *testing.T) *passwordHost {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	p := &passwordHost{address: l.Addr().String()}
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			go p.serve(c)
		}
	}()
	return p
}

func (p *passwordHost) serve(c net.Conn) {
	defer c.Close()
	greeting := "220 provider\r\n"
	if held := p.greetings.Load(); held != nil {
		greeting = <-*held
	}
	fmt.Fprint(c, greeting)
	for in := bufio.NewScanner(c); in.Scan(); {
		switch words := strings.Fields(in.Text()); words[0] {
		case "EHLO", "LHLO":
			if p.tls.Load() != nil {
				fmt.Fprint(c, "250-provider\r\n250-STARTTLS\r\n250 AUTH PLAIN\r\n")
			} else {
				fmt.Fprint(c, "250 provider\r\n")
			}
		case "STARTTLS":
			fmt.Fprint(c, "220 go\r\n")
			c = tls.Server(c, p.tls.Load())
			in = bufio.NewScanner(c)
		case "AUTH":
			p.logins.Add(1)
			if words[2] == base64.StdEncoding.EncodeToString([]byte("\x00ada\x00right")) {
				fmt.Fprint(c, "235 welcome\r\n")
			} else {
				fmt.Fprint(c, "535 5.7.8 no\r\n")
			}
		case "QUIT":
			fmt.Fprint(c, "221 bye\r\n")
		default:
			p.other.Add(1)
		}
	}
}

func connectorTo(name, more string, hosts ...string) string {
	return fmt.Sprintf("---\n{kind: SMTPConnector, name: %s, spec: {routingGroup: paris, addressSpaces: [%[1]s.example], smartHosts: ['%s'], %s}}\n", name, strings.Join(hosts, "', '"), more)
}

func TestRepeatedRunsDoNotLockTheAccount(t *testing.T) {
	p := startProvider(t)
	file := filepath.Join(t.TempDir(), "password")
	write := func(password string) {
		if err := os.WriteFile(file, []byte(password), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("wrong")
	login := "tls: opportunistic, credentials: {user: ada, passwordFile: " + file + "}"
	r := newWorldRig(t, internetHost+connectorTo("a", login, p.address, p.address)+connectorTo("b", login, p.address, p.address), internetZone, "192.0.2.1")
	r.expect("FAIL smart-host-tls, effect smart-host-tls")

	p.tls.Store(&tls.Config{GetCertificate: r.node.Stages.Identity.MailTLS().GetCertificate})
	for range 3 {
		r.expect("FAIL smart-host-login, effect smart-host-login")
	}
	if n := p.logins.Load(); n != 1 {
		t.Errorf("the wrong password was tried %d times", n)
	}
	write("right")
	r.expect("")
	if p.other.Load() > 0 {
		t.Error("the check has sent more than the opening commands")
	}
}

func TestAFailedSignInStandsUntilOneSucceeds(t *testing.T) {
	p := startProvider(t)
	file := filepath.Join(t.TempDir(), "password")
	r := newWorldRig(t, internetHost+connectorTo("a", "tls: opportunistic, credentials: {user: ada, passwordFile: "+file+"}", p.address), internetZone, "192.0.2.1")
	p.tls.Store(&tls.Config{GetCertificate: r.node.Stages.Identity.MailTLS().GetCertificate})
	if got := r.node.Standing(t.Context()); len(got) != 1 || !doctor.IsUntested(got[0]) {
		t.Errorf("before any try: %v", got)
	}
	if err := os.WriteFile(file, []byte("wrong"), 0o600); err != nil {
		t.Fatal(err)
	}
	r.expect("FAIL smart-host-login", doctor.SmartHostLogin)
	got := r.node.Standing(t.Context())
	if len(got) != 1 || got[0].GetCode() != doctor.SmartHostLogin || !strings.Contains(got[0].GetText(), "last attempt. `postroadctl doctor` checks again, but") || p.logins.Load() != 1 {
		t.Errorf("after %d sign-ins: %v, want the failure of the only one", p.logins.Load(), got)
	}
	if err := os.WriteFile(file, []byte("right"), 0o600); err != nil {
		t.Fatal(err)
	}
	r.expect("", doctor.SmartHostLogin)
	if got := r.node.Standing(t.Context()); len(got) > 0 {
		t.Errorf("after a success: %v", got)
	}
}

func TestRefusalIsForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l logins[int]
		calls := 0
		attempt := func() int {
			n, _ := l.attempt(t.Context(), "settings", "", func(context.Context) (int, bool) { calls++; return calls, true })
			return n
		}
		attempt()
		time.Sleep(doctor.RefusalLasts - time.Second)
		before := attempt()
		time.Sleep(time.Second)
		if after := attempt(); before != 1 || after != 2 {
			t.Errorf("the answers are those of attempts %d and %d", before, after)
		}
	})
}

func TestPeersThatDoNotAnswer(t *testing.T) {
	dead := testport.Address(t)
	live := startProvider(t).address
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	store := func(s string) string {
		return strings.Replace(internetHost, "fqdn: mail.example.com", "fqdn: mail.example.com, localDelivery: "+s, 1)
	}
	var many string
	for i := range 200 {
		many += connectorTo(fmt.Sprint("c", i), "", live)
	}
	for _, c := range []struct{ name, yaml, want string }{
		{"smart host", internetHost + connectorTo("a", "", dead), "FAIL smart-host"},
		{"one of two smart hosts", internetHost + connectorTo("a", "", dead, live), "WARN smart-host"},
		{"smart host of the virtual server", withSettings("smartHost: '" + dead + "'"), "FAIL smart-host"},
		{"smart host of a trial", withSettings("bindings: ['127.0.0.1:2525']") + connectorTo("a", "", strings.Replace(dead, "127.0.0.1", "[127.0.0.1]", 1)), "WARN smart-host"},
		{"unknown smart host", internetHost + connectorTo("a", "", "[nobody.example.net]"), "FAIL smart-host-name"},
		{"disabled connector", internetHost + connectorTo("a", "disabled: true", dead), ""},
		{"connector of another server", internetHost + connectorTo("a", "localBridgeheads: [paris-2]", dead), ""},
		{"200 connectors", internetHost + many, ""},
		{"milter", withSettings("milters: [{name: rspamd, address: '" + dead + "'}]"), "FAIL milter"},
		{"milter that may fail", withSettings("milters: [{address: '" + dead + "', onFailure: accept}]"), "WARN milter"},
		{"LMTP", store("{lmtp: {address: '" + dead + "'}}"), "FAIL lmtp"},
		{"LMTP that works", store("{lmtp: {address: '" + live + "'}}"), ""},
		{"filter", internetHost + "---\n{kind: MailRule, name: scan, spec: {match: size > 1, action: redirect, to: 'unix:" + file + ".sock'}}", "FAIL lmtp"},
		{"maildir below a file", store("{maildir: {root: " + file + "/mail}}"), "FAIL mail-folder"},
		{"maildir that will be made", store("{maildir: {root: " + file + "s/mail}}"), ""},
		{"drop directory", internetHost + "---\n{kind: ForeignConnector, name: fax, spec: {routingGroup: paris, addressSpaces: ['FAX:*'], dropDirectory: " + file + "}}", "FAIL mail-folder"},
		{"Dovecot", withSettings("authentication: {dovecotSocket: " + file + ".sock}"), "FAIL dovecot-auth"},
		{"LDAP", internetHost + "---\n{kind: DirectorySource, name: corp, spec: {urls: ['ldap://" + dead + "'], bases: ['dc=corp']}}", "FAIL ldap"},
	} {
		t.Run(c.name, func(t *testing.T) { newWorldRig(t, c.yaml, internetZone, "192.0.2.1").expect(c.want) })
	}
}
