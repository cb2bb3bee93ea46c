package stories

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"github.com/postroad/postroad/node/admin/overview"
	"github.com/postroad/postroad/node/admin/view"
	"github.com/postroad/postroad/node/alerting/channel"
	"github.com/postroad/postroad/node/authority/trust"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
	"github.com/postroad/postroad/store/directory"
)

// screen is what `postroadctl status` has printed.
type screen struct {
	at    time.Duration
	level string
	text  string
	// connectors has the status of each, as the JSON gives it.
	connectors map[string]string
	findings   []*doctorv1.Finding
}

// headline returns the first paragraph in one line.
func (s screen) headline() string {
	head, _, _ := strings.Cut(s.text, "\n\n")
	return strings.Join(strings.Fields(head), " ")
}

// status asks the first node, as `postroadctl status` does.
func (w *world) status() screen {
	conn := w.adminConnection()
	links, err := topologyv1.NewTopologyServiceClient(conn).Show(w.t.Context(), &topologyv1.ShowRequest{})
	must(w.t, err)
	o, err := overview.Gather(w.t.Context(), conn, links)
	must(w.t, err)
	must(w.t, o.Uncounted)
	s := screen{time.Since(w.journal.start), o.Verdict().Level, view.Status(o.Overview, o.Findings), map[string]string{}, o.Findings}
	for _, k := range o.Connectors() {
		s.connectors[k.GetName()] = string(k.Status)
	}
	return s
}

// noteStatus puts the level, the headline and the titles of the findings into the transcript, or else the whole screen.
func (w *world) noteStatus(s screen, whole bool) {
	lines := []string{"status is " + s.level + ": " + s.headline()}
	if whole {
		lines = []string{"status is " + s.level + ":"}
	}
	for line := range strings.Lines(s.text) {
		isTitle := strings.HasPrefix(line, "FAIL") || strings.HasPrefix(line, "WARN")
		line = strings.TrimRight(line, "\n")
		if whole && line != "" || isTitle {
			lines = append(lines, line)
		}
	}
	w.journal.add(event{kind: state, text: strings.Join(lines, continuation)})
}

// continuation begins a further line of an event in the transcript.
const continuation = "\n             "

func (w *world) adminConnection() *grpc.ClientConn {
	r := w.relays[0]
	if r.administrator != nil {
		return r.administrator
	}
	id := identityOf(w, trust.RoleAdmin, "admin")
	dial := func(ctx context.Context, address string) (net.Conn, error) {
		return w.lan.DialContext(ctx, "tcp", address)
	}
	conn, err := grpc.NewClient("passthrough:///"+directory.AdminAddress(r.Self.Spec), grpc.WithContextDialer(dial),
		grpc.WithTransportCredentials(credentials.NewTLS(id.ClientTLS(firstNode))), grpc.WithUnaryInterceptor(onlySimulated))
	must(w.t, err)
	r.administrator = conn
	r.atStop(func() { _ = conn.Close() })
	return conn
}

// onlySimulated drops the findings about backups and the like. The request must have all quick checks, or the node would not know it for that of `status`.
func onlySimulated(ctx context.Context, method string, req, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, options ...grpc.CallOption) error {
	err := invoke(ctx, method, req, reply, conn, options...)
	if m, ok := reply.(*doctorv1.ExamineResponse); ok {
		m.Findings = slices.DeleteFunc(m.Findings, func(f *doctorv1.Finding) bool { return !isSimulated(f.GetCode()) })
	}
	return err
}

// page is one message to the organisation's Channel.
type page struct {
	at      time.Duration
	notices []channel.Notice
}

// pager stands in for the service behind the Channel.
type pager struct{ journal *journal }

func (pager) Check(directory.Channel) error                 { return nil }
func (pager) Beat(context.Context, directory.Channel) error { return nil }

func (p pager) Send(_ context.Context, _ directory.Channel, notices []channel.Notice) error {
	var lines []string
	for _, n := range notices {
		subject := fmt.Sprintf("%s %s of %s on %s", n.Result, n.Code, n.Object, strings.Join(n.Nodes, ", "))
		subject = strings.TrimSuffix(subject, " on ")
		if n.Ended {
			lines = append(lines, "channel: ENDED "+subject)
			continue
		}
		lines = append(lines, "channel: ALERT "+subject+continuation+n.Text+continuation+"Fix: "+strings.Join(strings.Fields(n.Cure+" "+n.Paste), " "))
	}
	slices.Sort(lines)
	p.journal.add(event{kind: state, text: strings.Join(lines, continuation[:len(continuation)-2])})
	p.journal.mu.Lock()
	defer p.journal.mu.Unlock()
	p.journal.pages = append(p.journal.pages, page{time.Since(p.journal.start), notices})
	return nil
}
