package member

import (
	"context"
	"fmt"
	"net"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"
)

func TestOnlyCongestionExcusesALostConnection(t *testing.T) {
	type result struct {
		takes time.Duration
		err   error
	}
	slow, timeout := result{takes: 3600 * time.Millisecond}, result{peerProbeTimeout, os.ErrDeadlineExceeded}
	for name, c := range map[string]struct {
		wasConnected bool
		probes       []result // in turn
		want         time.Duration
	}{
		"a full link":                      {true, []result{slow}, 15 * time.Minute},
		"a full link that loses probes":    {true, []result{slow, timeout}, 15 * time.Minute},
		"a firewall that drops packets":    {true, []result{timeout}, 12 * time.Second},
		"a closed port behind a full link": {true, []result{{slow.takes, syscall.ECONNREFUSED}}, 12 * time.Second},
		"an open port at which TLS fails":  {true, []result{{takes: 600 * time.Millisecond}}, 12 * time.Second},
		"a link that was always too slow":  {false, []result{slow}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var peers peerStates
				defer peers.probes.Wait()
				made := 0
				probe := func() (time.Duration, error) {
					r := c.probes[made%len(c.probes)]
					made++
					time.Sleep(r.takes)
					return r.takes, r.err
				}
				peers.observe("a", c.wasConnected, probe)
				lost := time.Now()
				for peers.reconnecting("a") && time.Since(lost) < time.Hour {
					time.Sleep(time.Second)
					peers.observe("a", false, probe)
				}
				if got := time.Since(lost); got != c.want {
					t.Errorf("the member counted as reconnecting for %v, want %v", got, c.want)
				}
			})
		})
	}
}

func TestSlowDNSIsNoCongestion(t *testing.T) {
	const lookup = 50 * time.Millisecond
	port, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer port.Close()
	at := port.Addr().(*net.TCPAddr)
	answer := func(conn *dns.Conn) {
		defer conn.Close()
		query, err := conn.ReadMsg()
		if err != nil {
			return
		}
		reply := new(dns.Msg).SetReply(query)
		reply.Authoritative = true
		if q := query.Question[0]; q.Qtype == dns.TypeA {
			reply.Answer = []dns.RR{&dns.A{Hdr: dns.RR_Header{Name: q.Name, Rrtype: q.Qtype, Class: q.Qclass}, A: at.IP}}
		}
		time.Sleep(lookup)
		_ = conn.WriteMsg(reply)
	}
	resolver := &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		client, server := net.Pipe()
		go answer(&dns.Conn{Conn: server})
		return client, nil
	}}
	began := time.Now()
	took, err := probePeer(t.Context(), net.Dialer{Resolver: resolver}, fmt.Sprint("https://oslo-1.example.test:", at.Port))
	if all := time.Since(began); err != nil || took > all-lookup {
		t.Errorf("the probe reports %v of %v: %v", took, all, err)
	}
}
