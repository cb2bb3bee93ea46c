package operator

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"sync"
	"testing"

	"github.com/emersion/go-smtp"

	"github.com/postroad/postroad/internal/testnode"
	"github.com/postroad/postroad/node/inbound/pickup"
	"github.com/postroad/postroad/node/pipeline"
)

// startNode runs paris-1 of an organisation: virtual servers, second copies, queues and delivery. Link
// state does not run, so the routing table stays as it is.
func startNode(t *testing.T, organization []byte) *Operator {
	t.Helper()
	return startParts(t, testnode.Of(t, testnode.Objects(t, organization)))
}

func startParts(t *testing.T, parts testnode.Parts) *Operator {
	t.Helper()
	p, err := pipeline.New(pipeline.Config(parts))
	if err != nil {
		t.Fatal(err)
	}
	p.Table.Rebuild()
	t.Cleanup(func() { _ = p.Close() })
	run(t, p.Copies.Run) // Delivery waits until this has tried to reach each keeper.
	run(t, p.RunQueues)
	t.Cleanup(func() { _ = p.Servers.Shutdown(context.Background()) })
	if err := p.Servers.Start(); err != nil {
		t.Fatal(err)
	}
	return New(p)
}

// run runs a stage until the test ends.
func run(t *testing.T, stage func(context.Context) error) {
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() {
		if err := stage(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

// send gives the node a letter. refused is the status of a refusal at RCPT.
func send(t *testing.T, op *Operator, l letter) (refused string) {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatalf("from <%s> to %s: %v", l.from, l.to, err)
		}
	}
	if l.local {
		must(pickup.Leave(filepath.Join(op.stages.Data, pickup.Folder), func(w io.Writer) error {
			_, err := fmt.Fprintf(w, "X-Sender: <%s>\r\nX-Receiver: <%s>\r\n%s", l.from, l.to, l.text)
			return err
		}))
		return ""
	}
	c, err := smtp.Dial(op.stages.Servers.Addresses()[0].Addr.String())
	must(err)
	defer c.Close()
	must(c.Mail(l.from, &smtp.MailOptions{Size: int64(len(l.text))}))
	err = c.Rcpt(l.to, nil)
	if e, ok := errors.AsType[*smtp.SMTPError](err); ok {
		return fmt.Sprintf("%d.%d.%d", e.EnhancedCode[0], e.EnhancedCode[1], e.EnhancedCode[2])
	}
	must(err)
	w, err := c.Data()
	must(err)
	_, err = io.WriteString(w, l.text)
	must(errors.Join(err, w.Close()))
	return ""
}

// sink is an SMTP session that takes everything.
type sink struct{}

func (sink) Mail(string, *smtp.MailOptions) error { return nil }
func (sink) Rcpt(string, *smtp.RcptOptions) error { return nil }
func (sink) Reset()                               {}
func (sink) Logout() error                        { return nil }
func (sink) Data(r io.Reader) error {
	_, err := io.Copy(io.Discard, r)
	return err
}

// startSink returns the address of a host at 127.0.0.n that takes all mail. It offers no TLS, so no
// node takes it for another node.
func startSink(t *testing.T, n int) string {
	t.Helper()
	l, err := net.Listen("tcp", fmt.Sprintf("127.0.0.%d:0", n))
	if err != nil {
		t.Fatal(err)
	}
	s := smtp.NewServer(smtp.BackendFunc(func(*smtp.Conn) (smtp.Session, error) { return sink{}, nil }))
	s.Domain = "sink.test"
	var serving sync.WaitGroup
	serving.Go(func() { _ = s.Serve(l) })
	t.Cleanup(func() {
		_ = s.Close()
		_ = l.Close()
		serving.Wait()
	})
	return l.Addr().String()
}
