package deliver

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/postroad/postroad/node/mail"
)

// trickle lets ten octets pass an hour.
type trickle struct{ octets int }

func (p *trickle) Pace(n int) int {
	time.Sleep(time.Hour)
	p.octets += min(n, 10)
	return min(n, 10)
}

func TestPacingTripsNoTimeout(t *testing.T) {
	for _, ext := range [][]string{nil, {"PIPELINING"}, {"PIPELINING", "CHUNKING"}} {
		synctest.Test(t, func(t *testing.T) {
			list := many(3)
			pacer := &trickle{}
			host := &fake{ext: ext}
			for _, m := range list {
				m.Pacer = pacer
			}
			err := serve(t, smartHost(), newFeed(t, list...), host.serve)
			if err != nil || !slices.Equal(host.bodies, []string{body, body, body}) || pacer.octets < 3*len(body) {
				t.Errorf("%v: %v, %d octets were paced, the host has %q", ext, err, pacer.octets, host.bodies)
			}
		})
	}
}

func TestSilentHostTimesOutThoughPaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := message(body, "a@x.example")
		m.Pacer = &trickle{}
		host := &fake{script: func(verb, _ string) string { return map[string]string{"RCPT": "hang"}[verb] }}
		if o := connectError(t, serve(t, smartHost(), newFeed(t, m), host.serve)).Refusal(); o.Status != mail.StatusDropped {
			t.Errorf("%+v", o)
		}
	})
}

func TestNamesOfSmartHosts(t *testing.T) {
	written := []string{"Relay.Example:587", "[mx.example]", "[192.0.2.1]:25", "[IPv6:2001:DB8:0::1]"}
	for _, hop := range []mail.Hop{{Kind: mail.HopSmartHost, Hosts: written}, {Kind: mail.HopMX, Options: mail.HopOptions{Smart: written}}} {
		got, err := New(Options{}).Hosts(t.Context(), hop)
		if err != nil || !slices.Equal(got, []string{"relay.example", "mx.example", "192.0.2.1", "2001:db8::1"}) {
			t.Errorf("%q, %v", got, err)
		}
	}
}
