package vserver

import (
	"errors"
	"net"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
	"github.com/postroad/postroad/store/directory"
)

const missingCertificate = `tls: {certificateFile: /nowhere/cert, keyFile: /nowhere/key}`

func TestMainListenerFailed(t *testing.T) {
	const smtp, other = `bindings: [":25"]`, `bindings: [":587"]`
	const printers = `clients: [10.0.0.9]`
	for name, c := range map[string]struct {
		specs []string
		busy  string
		want  bool
	}{
		"healthy":                        {[]string{smtp, other}, "", false},
		"port 25 is taken":               {[]string{smtp, other}, ":25", true},
		"port 587 is taken":              {[]string{smtp, other}, ":587", false},
		"no certificate":                 {[]string{missingCertificate, other}, "", true},
		"port 25 takes no nodes":         {[]string{"authentication: {noIntegrated: true}", other}, ":25", true},
		"stopped":                        {[]string{"state: stopped, " + missingCertificate, other}, ":587", false},
		"paused":                         {[]string{"state: paused", other}, ":587", false},
		"only its second port works":     {[]string{`bindings: [":25", ":26"]`}, ":25", true},
		"its second port is taken":       {[]string{`bindings: [":25", ":26"]`}, ":26", false},
		"one of two addresses works":     {[]string{`bindings: ["192.0.2.1:25", "192.0.2.2:25"]`}, "192.0.2.2:25", false},
		"only loopback works":            {[]string{`bindings: ["192.0.2.1:25", "127.0.0.1:25"]`}, "192.0.2.1:25", true},
		"loopback is taken":              {[]string{`bindings: ["192.0.2.1:25", "127.0.0.1:25"]`}, "127.0.0.1:25", false},
		"only listed clients are served": {[]string{missingCertificate, printers}, "", true},
		"listed clients are not served":  {[]string{smtp, printers + ", " + missingCertificate}, "", false},
		"a translated port is taken":     {[]string{`bindings: [":2525"]`, other + ", authentication: {noIntegrated: true}"}, ":2525", true},
	} {
		t.Run(name, func(t *testing.T) {
			p := newPorts()
			p.set(c.busy, true)
			s, _ := newTestSet(t, p, c.specs...)
			err := s.Start()
			if s.MainListenerFailed() != c.want {
				t.Errorf("want %v with the faults: %v", c.want, err)
			}
		})
	}
}

func TestFloatingAddressIsTheMainListener(t *testing.T) {
	const own, floating, printer = "192.0.2.1:25", "192.0.2.25:25", "10.0.0.9"
	at := func(binding string, open bool, clients ...string) bindingState {
		return bindingState{directory.VirtualServer{Spec: &directoryv1.VirtualServer{Clients: clients}}, directory.ParseBinding(binding), open}
	}
	for name, c := range map[string]struct {
		bindings []bindingState
		failed   bool
	}{
		"closed":                          {[]bindingState{at(own, true), at(floating, false)}, true},
		"closed, and only for printers":   {[]bindingState{at(own, true), at(floating, false, printer)}, true},
		"its wildcard is closed":          {[]bindingState{at(own, true), at(":25", false)}, true},
		"other clients still reach it":    {[]bindingState{at(":25", true), at(floating, false, printer)}, false},
		"only its port 587 is closed":     {[]bindingState{at(own, true), at("192.0.2.25:587", false)}, false},
		"only the node's address is lost": {[]bindingState{at(own, false), at(floating, true)}, false},
	} {
		main := mainBindings(c.bindings, directory.ParseBinding(own), []*nodev1.FloatingAddress{{Address: "192.0.2.25"}})
		if closedByFault(main) != c.failed {
			t.Errorf("%s: want %v", name, c.failed)
		}
	}
}

func TestOldSettingsGetNoNewListener(t *testing.T) {
	p := newPorts()
	p.set(":26", true)
	p.set(":27", true)
	s, b := newTestSet(t, p, `bindings: [":25", ":26"]`, `bindings: [":27"]`)
	_ = s.Start()
	const stricter = ", authentication: {required: true}, " + missingCertificate
	b.set(t, virtualServers(`bindings: [":25", ":26"]`+stricter, `bindings: [":27"]`+stricter))
	p.set(":26", false)
	p.set(":27", false)
	s.Update()
	if got := bindings(s); got != "vs0 :25" || s.MainListenerFailed() {
		t.Errorf("listening: %s; the main listener has failed: %v", got, s.MainListenerFailed())
	}
}

func TestWildcardDoesNotServeTheClientsOfAFailedAddress(t *testing.T) {
	p := newSharedPort(t, "relay: {networks: [127.0.0.0/8]}",
		`bindings: ["127.0.0.2:%p"], clients: [127.0.1.1], authentication: {noIntegrated: true}, `+missingCertificate)
	p.from("127.0.1.1", "127.0.0.2").expect("421")
	p.from("127.0.1.1", "127.0.0.1").expect("220 vs0.test")
}

func TestFetchedMailDoesNotFallToAnotherVirtualServer(t *testing.T) {
	s, _ := newTestSet(t, newPorts(), missingCertificate, `bindings: [":26"]`)
	_ = s.Start()
	ours, theirs := net.Pipe()
	theirs.Close()
	if _, err := s.ServeTurned(t.Context(), "", ours); !errors.Is(err, ErrNotRunning) {
		t.Errorf("got %v", err)
	}
}

func TestNamedPipeAsCertificateDoesNotBlockTheStart(t *testing.T) {
	pipe := filepath.Join(t.TempDir(), "pipe")
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	s, _ := newTestSet(t, newPorts(), "tls: {certificateFile: "+pipe+", keyFile: "+pipe+"}")
	if s.Start() == nil {
		t.Error("the virtual server has started")
	}
}

// unusedPort lets simulated time pass, which a real socket does not.
type unusedPort chan struct{}

func (p unusedPort) Accept() (net.Conn, error) { <-p; return nil, net.ErrClosed }
func (p unusedPort) Close() error              { close(p); return nil }
func (unusedPort) Addr() net.Addr              { return &net.TCPAddr{} }

func TestProtocolLogIsRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		obstacle := filepath.Join(t.TempDir(), "logs")
		if err := os.WriteFile(obstacle, nil, 0o600); err != nil {
			t.Fatal(err)
		}
		s, _ := newTestSet(t, newPorts(), "protocolLog: {enabled: true, directory: "+obstacle+"}")
		s.deps.Listen = func(string) (net.Listener, error) { return make(unusedPort), nil }
		_ = s.Start()
		go s.Run(t.Context())
		before := states(s)
		if err := os.Remove(obstacle); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * portRetryInterval)
		if after := states(s); before != "vs0 degraded" || after != "vs0 running" {
			t.Errorf("%s, and then %s", before, after)
		}
	})
}
