package deliver

import (
	"slices"
	"testing"

	"github.com/postroad/postroad/node/mail"
)

func rewriting(rewrite func(*Outgoing)) func(*Options) {
	return func(o *Options) {
		o.Settings = func(mail.Hop) Settings {
			return Settings{Rewrite: func(_ *mail.Envelope, out Outgoing) (Outgoing, error) { rewrite(&out); return out, nil }}
		}
	}
}

func TestAReceiptThatTheHostIsNotAskedForIsOursToSend(t *testing.T) {
	f := &fake{ext: []string{"DSN"}}
	m := message(body, "ada@x.example", "bob@x.example")
	m.Targets[0].Notify, m.Targets[1].Notify = mail.NotifySuccess, mail.NotifySuccess
	feed := newFeed(t, m)
	err := serve(t, smartHost(), feed, f.serve, rewriting(func(out *Outgoing) {
		out.Targets = slices.Clone(out.Targets)
		out.Targets[0].Notify = mail.NotifyNever
	}))
	if err != nil || !slices.Contains(f.lines, "RCPT TO:<ada@x.example> NOTIFY=NEVER") {
		t.Fatalf("%v after %q", err, f.lines)
	}
	if !feed.got["ada@x.example"].Relayed || feed.got["bob@x.example"].Relayed {
		t.Errorf("outcomes %+v", feed.got)
	}
}

func TestAReportThatReplacesAMessageIsSignedAsOurs(t *testing.T) {
	report := &mail.Envelope{System: true}
	var signed *mail.Envelope
	err := serve(t, smartHost(), newFeed(t, message(body, "ada@x.example")), (&fake{}).serve, rewriting(func(out *Outgoing) { out.Report = report }),
		func(o *Options) {
			o.Sign = func(e *mail.Envelope, c mail.Content, _ bool) (mail.Content, error) { signed = e; return c, nil }
		})
	if err != nil || signed != report {
		t.Errorf("signed as %+v: %v", signed, err)
	}
}
