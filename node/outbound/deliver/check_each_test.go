package deliver

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/postroad/postroad/node/mail"
)

// blackHole answers at 192.0.2.1, refuses at 192.0.2.2 and 10.0.0.2, and is silent elsewhere. As a
// resolver it gives a domain the address in its first label, and a host a silent and a live address.
type blackHole struct{ pipeDialer }

func (b *blackHole) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	switch address {
	case "192.0.2.1:25", "10.0.0.1:25":
		return b.pipeDialer.DialContext(ctx, network, address)
	case "192.0.2.2:25", "10.0.0.2:25":
		return nil, errors.New("refused")
	}
	<-ctx.Done()
	return nil, ctx.Err()
}

func (*blackHole) MX(_ context.Context, domain string) ([]mail.Host, error) {
	label, _, _ := strings.Cut(domain, ".")
	return []mail.Host{{Name: domain, Addrs: []netip.Addr{netip.MustParseAddr(strings.ReplaceAll(label, "-", "."))}}}, nil
}

func (*blackHole) Addrs(context.Context, string) ([]netip.Addr, error) {
	return []netip.Addr{netip.MustParseAddr("2001:db8::1"), netip.MustParseAddr("192.0.2.1")}, nil
}

func (b *blackHole) SmartHost(ctx context.Context, name string, byMX bool) ([]mail.Host, error) {
	return inDNS(ctx, b, name, byMX)
}

func behindBlackHole(t *testing.T) *Agent {
	b := &blackHole{pipeDialer{server: (&fake{}).serve}}
	t.Cleanup(b.wg.Wait)
	return New(Options{Hostname: "me.example", Dialer: b, Resolver: b})
}

func TestCheckEachGetsPastSilentHostsAndAddresses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 8*time.Second)
		defer cancel()
		got := behindBlackHole(t).CheckEach(ctx, mail.Hop{Kind: mail.HopSmartHost, Hosts: []string{"[192.0.2.9]", "[two.example]", "[192.0.2.2]"}})
		if got[0].Failed != PhaseConnect || got[1].Failed != "" || got[2].Failed != PhaseConnect {
			t.Errorf("%+v", got)
		}
	})
}

func TestDialsKeepFailuresUntilAPublicHostAnswers(t *testing.T) {
	a := behindBlackHole(t)
	dial := func(domain string, failed int, connected bool) {
		t.Helper()
		_ = a.probe(t.Context(), mail.Hop{Kind: mail.HopMX, Domain: domain})
		if d := a.Dials(); len(d.Failed) != failed || d.Connected.IsZero() == connected {
			t.Fatalf("after %s: %+v", domain, d)
		}
	}
	dial("10-0-0-2.example", 0, false)
	dial("192-0-2-2.example", 1, false)
	dial("192-0-2-2.example", 1, false)
	dial("10-0-0-1.example", 1, false)
	for i := range 2 * maxFailedDials {
		dial(fmt.Sprintf("192-0-2-2.d%d.example", i), min(i+2, maxFailedDials), false)
	}
	dial("192-0-2-1.example", 0, true)
}
