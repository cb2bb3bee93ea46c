package vserver

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"slices"
	"testing"

	"github.com/postroad/postroad/node/inbound/httpd"
	"github.com/postroad/postroad/store/directory"
)

// exclusivePorts refuses a binding whose port is in use, as the system does.
type exclusivePorts struct {
	*ports
	sockets map[string]*exclusiveSocket
}

type exclusiveSocket struct {
	net.Listener
	release func()
}

func (l *exclusiveSocket) Close() error {
	l.release()
	return l.Listener.Close()
}

// The Set opens and closes its sockets under its lock.
func (p *exclusivePorts) listen(binding string) (net.Listener, error) {
	for other := range p.sockets {
		if directory.SharedBinding([]string{binding}, []string{other}) != "" {
			return nil, errors.New("address already in use")
		}
	}
	l, err := p.ports.listen(binding)
	if err != nil {
		return nil, err
	}
	p.sockets[binding] = &exclusiveSocket{l, func() { delete(p.sockets, binding) }}
	return p.sockets[binding], nil
}

func TestSMTPTakesAPortFromTheAPI(t *testing.T) {
	const api = "127.0.0.1:8587"
	before := []string{`bindings: [":25"], api: {bindings: ["` + api + `"]}`, `bindings: [":26"], api: {bindings: [":8588"]}`}
	for name, c := range map[string]struct {
		after []string
		// busy is held by another program at first.
		busy        string
		keepsSocket bool
		want        string
	}{
		"its own":           {after: []string{`bindings: [":8587"]`}, want: "vs0 :8587"},
		"each other's":      {after: []string{`bindings: [":8588"]`, `bindings: [":8587"]`}, want: "vs0 :8588, vs1 :8587"},
		"with a busy port":  {after: []string{`bindings: [":8587", ":2525"]`}, busy: ":2525", keepsSocket: true, want: "vs0 :2525, vs0 :8587"},
		"at a busy address": {after: []string{`bindings: [":8587"]`}, busy: ":8587", want: "vs0 :8587"},
	} {
		t.Run(name, func(t *testing.T) {
			p, b := &exclusivePorts{newPorts(), map[string]*exclusiveSocket{}}, &book{}
			b.set(t, virtualServers(before...))
			s := NewSet(Deps{
				Self: guid(2), Directory: b, Submitter: &tray{}, Listen: p.listen, API: httpd.New(nil, nil, nil, nil, nil, t.TempDir()),
				TLS: &tls.Config{Certificates: []tls.Certificate{certificate(t)}},
			})
			t.Cleanup(func() { s.Shutdown(context.Background()) })
			if err := s.Start(); err != nil {
				t.Fatal(err)
			}
			b.set(t, virtualServers(c.after...))

			if c.busy != "" {
				p.set(c.busy, true)
				first := p.sockets[api]
				for range 2 { // The second update is a retry.
					s.Update()
					if now := p.sockets[api]; now == nil || c.keepsSocket && now != first {
						t.Fatal("a move that failed has closed the API")
					}
					if !slices.ContainsFunc(s.Faults(), func(f *Fault) bool { return f.Binding == c.busy }) {
						t.Errorf("no fault names %s: %v", c.busy, s.Faults())
					}
					dial(t, p.at(":25")).say("EHLO c", "250")
				}
				p.set(c.busy, false)
			}

			s.Update()
			if got := bindings(s); got != c.want || len(s.Faults()) > 0 {
				t.Fatalf("listening: %s; faults: %v", got, s.Faults())
			}
			dial(t, p.at(":8587")).say("EHLO c", "250")
		})
	}
}
