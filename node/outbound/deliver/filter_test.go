package deliver

import (
	"crypto/tls"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/postroad/postroad/node/mail"
)

// refusingFeed has a filter that lets nothing pass.
type refusingFeed struct{ *listFeed }

func (refusingFeed) NeedsFilter(*mail.Transaction) bool { return true }

func (f refusingFeed) Filter(t *mail.Transaction) *mail.Transaction {
	f.Done(t, []mail.Outcome{{Result: mail.Failed, Status: mail.StatusNoPermission, At: time.Now()}})
	return nil
}

func TestNodeBehindAConnectorMeetsNoFilter(t *testing.T) {
	node := certificate(t, "oslo-1")
	for want, cert := range map[int]tls.Certificate{2: node, 0: certificate(t, "stranger")} {
		host := &tlsFake{conf: &tls.Config{Certificates: []tls.Certificate{cert}, ClientAuth: tls.RequestClientCert}, auth: "AUTH EXTERNAL"}
		d := &pipeDialer{server: host.serve, tcp: true}
		a := New(Options{Hostname: "me.example", Dialer: d, Members: organization{own: certificate(t, "paris-1"), nodes: []tls.Certificate{node}}})
		hop := mail.Hop{Kind: mail.HopSmartHost, Hosts: []string{"192.0.2.2:25"}, Options: mail.HopOptions{Joins: true}}
		err := a.Serve(t.Context(), hop, refusingFeed{newFeed(t, many(2)...)})
		d.wg.Wait()
		if err != nil || len(host.bodies) != want {
			t.Errorf("%d messages, want %d; %v", len(host.bodies), want, err)
		}
	}
}

// scanningFeed has a filter that lets everything pass after five minutes.
type scanningFeed struct {
	*listFeed
	asked map[*mail.Transaction]bool
}

func (f scanningFeed) NeedsFilter(t *mail.Transaction) bool { return !f.asked[t] }

func (f scanningFeed) Filter(t *mail.Transaction) *mail.Transaction {
	time.Sleep(5 * time.Minute)
	f.asked[t] = true
	return t
}

func TestHostLeavesWhileAFilterWorks(t *testing.T) {
	for _, farewell := range []string{"", "421 4.4.2 timeout exceeded\r\n"} {
		synctest.Test(t, func(t *testing.T) {
			host := &fake{}
			d := &pipeDialer{server: func(_ int, c net.Conn) {
				defer time.AfterFunc(time.Minute, func() {
					_, _ = io.WriteString(c, farewell)
					_ = c.Close()
				}).Stop()
				host.serve(0, c)
			}}
			hop := mail.Hop{Kind: mail.HopSmartHost, Hosts: []string{"192.0.2.2:25"}}
			err := New(Options{Hostname: "me.example", Dialer: d}).Serve(t.Context(), hop, scanningFeed{newFeed(t, many(2)...), map[*mail.Transaction]bool{}})
			d.wg.Wait()
			if err != nil || len(host.bodies) != 2 {
				t.Errorf("after %q: %d messages; %v", farewell, len(host.bodies), err)
			}
		})
	}
}
