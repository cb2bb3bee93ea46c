package pipeline

import (
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/postroad/postroad/internal/testnode"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/codec"
	"github.com/postroad/postroad/node/secondcopy"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/spool"
)

// A keeper may have taken over what a client asks for.
func TestATRNWaitsForKeepers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		parts, objs := testnode.New(t), testnode.ThreeSites(t)
		for _, o := range objs {
			if org := o.GetOrganization(); org != nil {
				org.SecondCopy = &directoryv1.SecondCopy{Mode: directoryv1.SecondCopyMode_SECOND_COPY_MODE_PREFER}
			} else if c := o.GetSmtpConnector(); c != nil {
				c.RemoteTriggered = true
				c.TriggerAccounts = []string{"alice"}
			}
		}
		parts.Catalog = testnode.Catalog(t, t.TempDir(), objs)
		p, err := New(Config(parts))
		if err != nil {
			t.Fatal(err)
		}
		defer p.Close()
		p.Table.Rebuild()
		callEnds := make(chan struct{})
		p.Copies = secondcopy.Open(secondcopy.Config{
			Self: p.member.guid(), Directory: p.Catalog.Config, Spool: p.Spool, Logger: p.Logger,
			ClientTLS: p.member.gossipTLS, Alive: p.Alive, CutOff: p.cutOff,
			Dial: func(ctx context.Context, _ string) (net.Conn, error) {
				select {
				case <-callEnds:
				case <-ctx.Done():
				}
				return nil, errors.New("connection refused")
			},
		})
		e := &mail.Envelope{ID: mail.ID{1}, Received: time.Now(), Recipients: []mail.Recipient{{Address: mail.Address{Local: "a", Domain: "x.test"}}}}
		if err := p.Spool.Accept(spool.Incoming{ID: spool.ID(e.ID), Body: p.Spool.NewBody(), Envelope: codec.EncodeEnvelope(e), Recipients: 1}); err != nil {
			t.Fatal(err)
		}
		var running sync.WaitGroup
		defer running.Wait()
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		running.Go(func() { closed(t, p.Queues.Run(ctx)) })
		time.Sleep(time.Second)

		internet := p.Catalog.Config().SMTPConnectors()[0].GUID
		serve, ok := triggers{p}.Hand([]mail.GUID{internet}, func(string) bool { return true })
		if !ok {
			t.Fatal("no mail waits")
		}
		client, server := net.Pipe()
		defer client.Close()
		var served atomic.Bool
		running.Go(func() { closed(t, p.Copies.Run(ctx)) })
		running.Go(func() { serve(ctx, server) })
		running.Go(func() {
			_, err := io.WriteString(client, "220 x.test\r\n") // returns when it is read
			served.Store(err == nil)
		})
		time.Sleep(time.Second)
		if served.Load() {
			t.Error("served while the keeper is being called")
		}
		close(callEnds)
		time.Sleep(time.Second)
		if !served.Load() {
			t.Error("not served when that call has ended")
		}
	})
}
