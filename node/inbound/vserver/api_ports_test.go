package vserver

import (
	"context"
	"crypto/tls"
	"maps"
	"net"
	"slices"
	"syscall"
	"testing"

	"github.com/postroad/postroad/node/inbound/httpd"
	"github.com/postroad/postroad/store/directory"
)

// exclusivePorts refuses a binding whose port is in use, as the system does.
type exclusivePorts struct {
	*ports
	sockets map[string]*exclusiveSocket
	refused map[string]error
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
	if err := p.refused[binding]; err != nil {
		return nil, err
	}
	for other := range p.sockets {
		if directory.SharedBinding([]string{binding}, []string{other}) != "" {
			return nil, syscall.EADDRINUSE
		}
	}
	l, err := p.ports.listen(binding)
	if err != nil {
		return nil, err
	}
	p.sockets[binding] = &exclusiveSocket{l, func() { delete(p.sockets, binding) }}
	return p.sockets[binding], nil
}

func (p *exclusivePorts) start(t *testing.T, b *book) *Set {
	t.Helper()
	s := NewSet(Deps{
		Self: guid(2), Directory: b, Submitter: &tray{}, Listen: p.listen, API: httpd.New(nil, nil, nil, nil, nil, t.TempDir()),
		TLS: &tls.Config{Certificates: []tls.Certificate{certificate(t)}},
	})
	t.Cleanup(func() { s.Shutdown(context.Background()) })
	if err := s.Start(); err != nil {
		t.Fatal(err)
	}
	return s
}

func TestSMTPTakesAPortFromTheAPI(t *testing.T) {
	apis := []string{"127.0.0.1:8587", ":8588"}
	before := []string{`bindings: [":25"], api: {bindings: ["127.0.0.1:8587"]}`, `bindings: [":26"], api: {bindings: [":8588"]}`}
	for name, c := range map[string]struct {
		after []string
		// busy is held by another program at first.
		busy string
		// reopens is set if only a try can tell who holds the port.
		reopens bool
		want    string
	}{
		"its own":           {after: []string{`bindings: [":8587"]`}, want: "vs0 :8587"},
		"each other's":      {after: []string{`bindings: [":8588"]`, `bindings: [":8587"]`}, want: "vs0 :8588, vs1 :8587"},
		"with a busy port":  {after: []string{`bindings: [":8587", ":2525"]`, before[1]}, busy: ":2525", want: "vs0 :2525, vs0 :8587, vs1 :26"},
		"at a busy address": {after: []string{`bindings: [":8587"]`, before[1]}, busy: ":8587", reopens: true, want: "vs0 :8587, vs1 :26"},
		"of a virtual server that cannot move": {after: []string{`bindings: [":8588"]`, `bindings: [":8587", ":2525"]`}, busy: ":2525",
			want: "vs0 :8588, vs1 :2525, vs1 :8587"},
	} {
		t.Run(name, func(t *testing.T) {
			p, b := &exclusivePorts{newPorts(), map[string]*exclusiveSocket{}, map[string]error{}}, &book{}
			b.set(t, virtualServers(before...))
			s := p.start(t, b)
			b.set(t, virtualServers(c.after...))

			if c.busy != "" {
				p.refused[c.busy] = syscall.EADDRINUSE
				first := maps.Clone(p.sockets)
				for range 2 { // The second update is a retry.
					s.Update()
					for _, api := range apis {
						if now := p.sockets[api]; now == nil || !c.reopens && now != first[api] {
							t.Fatalf("a move that failed has closed the API at %s", api)
						}
					}
					if !slices.ContainsFunc(s.Faults(), func(f *Fault) bool { return f.Binding == c.busy }) {
						t.Errorf("no fault names %s: %v", c.busy, s.Faults())
					}
					dial(t, p.at(":25")).say("EHLO c", "250")
				}
				clear(p.refused)
			}

			s.Update()
			if got := bindings(s); got != c.want || len(s.Faults()) > 0 {
				t.Fatalf("listening: %s; faults: %v", got, s.Faults())
			}
			dial(t, p.at(":8587")).say("EHLO c", "250")
		})
	}
}

func TestTheAPIStaysWhileSMTPLacksItsAddress(t *testing.T) {
	const absent = "192.0.2.9:8587"
	p, b := &exclusivePorts{newPorts(), map[string]*exclusiveSocket{}, map[string]error{absent: syscall.EADDRNOTAVAIL}}, &book{}
	b.set(t, virtualServers(`bindings: [":25"], api: {bindings: [":8587"]}`))
	s := p.start(t, b)
	first := p.sockets[":8587"]
	b.set(t, virtualServers(`bindings: ["`+absent+`"]`))
	s.Update()
	if p.sockets[":8587"] != first || len(s.Faults()) != 1 {
		t.Errorf("the API's socket was %v and is %v; faults: %v", first, p.sockets[":8587"], s.Faults())
	}
}
