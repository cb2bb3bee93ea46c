package deliver

import (
	"context"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/node/mail"
)

// checkForetells requires Check to give the status that delivery will give, and to leave no trace.
func (s *provingSite) checkForetells(t *testing.T, want string) {
	t.Helper()
	m := message(body, "u@x.example")
	m.Envelope.RequireTLS = s.hop.Options.RequireTLS
	c := s.agent.Check(t.Context(), s.hop, m)
	s.dialer.wg.Wait()
	if got := c.Outcome.Status.String(); got[0] != want[0] || got[0] != '2' && !strings.HasPrefix(want, got) {
		t.Errorf("Check gives %s, want %s", got, want)
	}
	if unreliable := s.agent.unreliable; s.reason != "" || len(s.bodies)+len(unreliable.unreached.until)+len(unreliable.brokenTLS.until) > 0 {
		t.Errorf("Check has sent content, counted the failure %q or remembered the host", s.reason)
	}
}

func TestCheckNamesThePhaseThatFails(t *testing.T) {
	for _, c := range []struct {
		verb, reply string
		phase       Phase
		result      mail.Result
	}{
		{"", "", "", mail.Delivered},
		{"CONNECT", "554 5.7.1 go away", PhaseGreeting, mail.Deferred},
		{"EHLO", "421 4.3.2 busy", PhaseHello, mail.Deferred},
		{"MAIL", "550 5.7.1 not you", PhaseMail, mail.Failed},
		{"RCPT", "450 4.2.0 greylisted", PhaseRcpt, mail.Deferred},
	} {
		f := &fake{script: func(verb, _ string) string {
			if verb == c.verb {
				return c.reply
			}
			return ""
		}}
		d := &pipeDialer{server: f.serve}
		got := New(Options{Hostname: "me.example", Dialer: d}).Check(t.Context(), smartHost(), message(body, "u@x.example"))
		d.wg.Wait()
		if got.Failed != c.phase || got.Outcome.Result != c.result || len(f.bodies) > 0 {
			t.Errorf("%s answered with %q: %+v", c.verb, c.reply, got)
		}
	}
}

func TestCheckOfASilentHostEndsWithItsContext(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	d := &pipeDialer{server: func(_ int, c net.Conn) { cancel(); _, _ = c.Read(make([]byte, 1)) }}
	got := New(Options{Hostname: "me.example", Dialer: d}).Check(ctx, smartHost(), nil)
	d.wg.Wait()
	if got.Failed != PhaseGreeting || !strings.Contains(got.Outcome.Text, "no answer came") {
		t.Errorf("%+v", got)
	}
}

// The error becomes the reason of a link, where "use of closed network connection" would mislead.
func TestProbeOfASilentHostSaysThatNoAnswerCame(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	d := &pipeDialer{server: func(_ int, c net.Conn) { cancel(); _, _ = c.Read(make([]byte, 1)) }}
	err := New(Options{Hostname: "me.example", Dialer: d}).probe(ctx, smartHost())
	d.wg.Wait()
	if err == nil || !strings.Contains(err.Error(), "no answer came") {
		t.Error(err)
	}
}

func TestProbesGoOnlyToNodesThatKnowThem(t *testing.T) {
	m := message(body, "postroad-probe@x.example")
	m.Envelope.From = mail.ProbeFrom()
	m.Envelope.System = true
	for _, p := range []*receiver{{}, {ext: extensions{probes: true}}, {node: true}, {node: true, ext: extensions{probes: true}}} {
		plan, err := New(Options{}).makePlan(m, p, time.Now(), nil)
		if sent := plan.refusal == nil; err != nil || sent != (p.node && p.ext.probes) {
			t.Errorf("node %v, knows probes %v: sent %v, %v", p.node, p.ext.probes, sent, err)
		}
	}
	if o := storeUnlessProbe(m, nil); o[0].Result != mail.Failed {
		t.Errorf("a probe for a folder: %+v", o)
	}
}

// probe makes the trial that link state asks for, and returns its failure as an error.
func (a *Agent) probe(ctx context.Context, hop mail.Hop) error {
	if r := a.Try(ctx, hop, mail.Trial{}); r.Failure != nil {
		return refuse(*r.Failure)
	}
	return nil
}
