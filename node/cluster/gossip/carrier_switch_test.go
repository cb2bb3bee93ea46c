package gossip

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/postroad/postroad/linkstate"
	"github.com/postroad/postroad/node/mail"
)

type slowReads struct{ net.Conn }

func (c slowReads) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	time.Sleep(50 * time.Millisecond)
	return n, err
}

// The peer closes the mail port's stream when it accepts the new one, and that close can overtake its Hello.
func TestSwitchToGRPCLosesNoPeer(t *testing.T) {
	core, logs := observer.New(zap.InfoLevel)
	c := newCluster(t, nil)
	c.security = func(self mail.GUID, conf *Config) {
		mailPorts(c, new(atomic.Bool))(self, conf)
		conf.Logger = zap.New(core)
		conf.Dial = func(ctx context.Context, address string) (net.Conn, error) {
			conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
			return slowReads{conn}, err
		}
	}
	open := c.addresses
	c.addresses = map[mail.GUID]string{serverD: "127.0.0.1:1", serverE: "127.0.0.1:1"}
	c.start(serverD, serverE)
	setAddresses := func(self mail.GUID, addresses map[mail.GUID]string) {
		m, patient := members(), demoTimings
		m.Self, patient.SuspectAfter = linkstate.GUID(self), time.Hour
		c.nodes[self].SetMembers(m, patient, addresses)
	}
	setAddresses(serverD, c.addresses)
	setAddresses(serverE, c.addresses)
	c.nodes[serverD].SetCarriers(map[mail.GUID]Carrier{serverE: CarrierAuto})
	c.nodes[serverE].SetCarriers(map[mail.GUID]Carrier{serverD: CarrierAuto})
	c.over(serverD, serverE, CarrierSMTP)
	logs.TakeAll()

	setAddresses(serverD, open)
	setAddresses(serverE, open)
	c.over(serverD, serverE, CarrierGRPC)
	for _, lost := range logs.FilterMessage("gossip_peer_lost").All() {
		t.Errorf("a peer was lost: %v", lost.ContextMap())
	}
}
