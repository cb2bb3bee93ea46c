package gossip

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
	"google.golang.org/grpc"

	"github.com/postroad/postroad/linkstate"
	"github.com/postroad/postroad/node/mail"
	linkstatev1 "github.com/postroad/postroad/proto/postroad/linkstate/v1"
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
		if self == serverE { // Crossed dials would replace each other's streams.
			conf.DialMail = func(context.Context, mail.GUID) (net.Conn, error) { return nil, net.ErrClosed }
		}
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
	c.over(serverD, serverE, CarrierGRPC)
	for _, lost := range logs.FilterMessage("gossip_peer_lost").All() {
		t.Errorf("a peer was lost: %v", lost.ContextMap())
	}
}

// incoming is a caller that sends its Hello, and fails at the first frame that it gets.
type incoming struct {
	grpc.ServerStream
	ctx   context.Context
	hello *linkstatev1.Frame
	got   func(*linkstatev1.Frame)
}

func (c *incoming) Context() context.Context { return c.ctx }

func (c *incoming) Recv() (*linkstatev1.ExchangeRequest, error) {
	if hello := c.hello; hello != nil {
		c.hello = nil
		return &linkstatev1.ExchangeRequest{Frame: hello}, nil
	}
	<-c.ctx.Done()
	return nil, c.ctx.Err()
}

func (c *incoming) Send(m *linkstatev1.ExchangeResponse) error {
	c.got(m.GetFrame())
	return net.ErrClosed
}

func TestCalledSideHasTheStreamBeforeItsHello(t *testing.T) {
	c := newCluster(t, nil)
	c.start(serverD)
	d := c.nodes[serverD].Runner
	m, patient := members(), demoTimings
	m.Self, patient.SuspectAfter = linkstate.GUID(serverD), time.Hour
	d.SetMembers(m, patient, nil)
	c.eventually(patience, func() error { return d.AdmitMail(serverE) })
	var attached atomic.Bool
	err := d.Exchange(&incoming{
		ctx:   t.Context(),
		hello: (&Runner{protocol: d.protocol, conf: Config{Self: serverE, Organization: organization}}).hello(),
		got:   func(f *linkstatev1.Frame) { attached.Store(f.GetHello() != nil && !d.Heard(serverE).IsZero()) },
	})
	if !attached.Load() {
		t.Errorf("the first frame was no Hello on an attached stream: %v", err)
	}
}
