package pipeline

import (
	"context"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/postroad/postroad/deploy/scenarios"
	"github.com/postroad/postroad/internal/testnode"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue"
)

func TestWhichFailedMailIsKept(t *testing.T) {
	keeping := newPipeline(t)
	declining := pipelineOf(t, strings.Replace(rewritingOrganization, "security: strict", "failedMail: {keep: false}", 1))
	from := mail.Address{Local: "scan", Domain: "mfp3.local"}
	to := mail.Address{Local: "pat", Domain: "far.test"}
	refused := mail.Fail(mail.StatusNoPermission, "no")
	n := byte(0)
	for name, c := range map[string]struct {
		p       *Pipeline
		kind    queue.ReportKind
		env     mail.Envelope
		outcome mail.Outcome
		kept    bool
	}{
		"bounced":             {keeping, queue.ReportFailure, mail.Envelope{From: from}, refused, true},
		"without a sender":    {keeping, queue.ReportFailure, mail.Envelope{}, refused, true},
		"delayed":             {keeping, queue.ReportDelay, mail.Envelope{From: from}, mail.Defer(mail.StatusNoAnswer, "later"), false},
		"deleted":             {keeping, queue.ReportFailure, mail.Envelope{From: from}, mail.Delete(mail.StatusNotAccepting, "spam"), false},
		"a bounce of our own": {keeping, queue.ReportFailure, mail.Envelope{System: true}, refused, false},
		"keep: false":         {declining, queue.ReportFailure, mail.Envelope{From: from}, refused, false},
	} {
		n++
		c.env.ID = mail.ID{n}
		c.env.Recipients = []mail.Recipient{{Address: to}}
		reports, err := reporter{c.p.Reports}.Report(c.kind, &c.env, []mail.Target{{Address: to}}, []mail.Outcome{c.outcome}, testnode.Content("Subject: a\r\n\r\n"))
		for _, r := range reports {
			r.Body.Discard()
		}
		if _, missing := c.p.Failed.Load(c.env.ID); err != nil || (missing == nil) != c.kept {
			t.Errorf("%s: %v, %v", name, err, missing)
		}
	}
}

func TestExpiredMailIsKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// No keeper runs here, and the queues would wait for one.
		// The only exit is drained, so no connection is opened.
		changed := strings.NewReplacer("  failedMail:", "  secondCopy: {mode: off}\n  failedMail:", "  smartHosts:", "  drain: hard\n  smartHosts:")
		p := pipelineOf(t, changed.Replace(string(scenarios.ThreeSites)))
		ctx, stop := context.WithCancel(t.Context())
		stopped := make(chan error)
		go func() { stopped <- p.Queues.Run(ctx) }()
		defer func() { stop(); closed(t, <-stopped) }()
		synctest.Wait()
		env := &mail.Envelope{Trusted: true, Recipients: []mail.Recipient{{Address: mail.Address{Local: "pat", Domain: "far.test"}}}}
		in, err := p.submit.Copy(env, testnode.Content("Subject: scan\r\n\r\npages\r\n"))
		if err != nil {
			t.Fatal(err)
		}
		closed(t, p.Copies.Store().Accept(in))
		p.Queues.Enqueue(env.ID, env)
		time.Sleep(61 * time.Minute)
		synctest.Wait()
		m, err := p.Failed.Load(env.ID)
		if err != nil {
			t.Fatal(err)
		}
		kept, err := m.Open()
		if err != nil {
			t.Fatal(err)
		}
		defer kept.Close()
		if text, _ := io.ReadAll(kept); !strings.HasPrefix(m.Outcomes[0].Text, "not delivered within 1h") || !strings.HasSuffix(string(text), "pages\r\n") {
			t.Errorf("%q is kept with %+v", text, m.Outcomes)
		}
	})
}
