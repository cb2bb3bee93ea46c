package pipeline

import (
	"errors"
	"fmt"
	"testing"

	"github.com/postroad/postroad/node/categorize"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/outbound/deliver"
	"github.com/postroad/postroad/node/queue"
	"github.com/postroad/postroad/node/queue/ondisk"
)

// Only a refusal for good becomes a verdict on every message behind the hop.
func TestVerdict(t *testing.T) {
	null := mail.Fail(mail.StatusNullMX, "the domain takes no mail")
	for name, tc := range map[string]struct {
		err      error
		rejected bool
	}{
		"served":    {nil, false},
		"lost":      {errors.New("connection reset"), false},
		"temporary": {&deliver.ConnectError{Outcome: mail.Defer(mail.StatusNoAnswer, "silent"), Temporary: true}, false},
		"for good":  {&deliver.ConnectError{Outcome: null}, true},
		"wrapped":   {fmt.Errorf("mx.example: %w", &deliver.ConnectError{Outcome: null}), true},
	} {
		t.Run(name, func(t *testing.T) {
			got := verdict(tc.err)
			var r *queue.RejectError
			if errors.As(got, &r) != tc.rejected {
				t.Fatalf("became %v", got)
			}
			if tc.rejected && r.Outcome.Status != mail.StatusNullMX {
				t.Errorf("the outcome became %v", r.Outcome)
			}
			if !tc.rejected && got != tc.err {
				t.Errorf("became %v, want it unchanged", got)
			}
		})
	}
}

// What the categorizer could not resolve reaches the queues with its verdict.
func TestCategorizerKeepsFailures(t *testing.T) {
	p := newPipeline(t)
	env := &mail.Envelope{}
	for _, to := range []string{"olav@example.test", "nobody@example.test"} {
		a, err := mail.ParseAddress(to)
		if err != nil {
			t.Fatal(err)
		}
		env.Recipients = append(env.Recipients, mail.Recipient{Address: a, Notify: mail.NotifyFailure})
	}
	plan, err := categorizer{categorize.New(p.Catalog, p.member.guid())}.Resolve(env)
	if err != nil {
		t.Fatal(err)
	}
	if len(plan.Targets) != 1 || plan.Targets[0].Address.String() != "olav@example.test" {
		t.Errorf("targets %v, want olav", plan.Targets)
	}
	if len(plan.Failed) != 1 || plan.Failed[0].Target.Address.String() != "nobody@example.test" ||
		plan.Failed[0].Outcome.Status != mail.StatusUnknownUser || plan.Failed[0].Target.Notify != mail.NotifyFailure {
		t.Errorf("failed %+v, want nobody, 5.1.1, with what was asked for", plan.Failed)
	}
}

// ETRN names a domain, all domains below a domain, or a connector.
func TestWhatIsAskedFor(t *testing.T) {
	mine := mail.GUID{1}
	other := mail.GUID{2}
	all := func(string) bool { return true }
	named := func(d string) bool { return d == "x.test" }
	remote := mail.HopOptions{Remote: true}
	outside := func(domain string) ondisk.Key {
		return ondisk.Key{Destination: mail.Destination{Place: mail.PlaceForeign, Type: "SMTP", Domain: domain}}
	}
	mailbox := ondisk.Key{Destination: mail.Destination{Place: mail.PlaceServer, Server: mail.GUID{3}}}
	for name, c := range map[string]struct {
		key        ondisk.Key
		hop        mail.Hop
		all, named bool
	}{
		"the domain":               {outside("x.test"), mail.Hop{Connector: mine, Options: remote}, true, true},
		"another domain":           {outside("y.test"), mail.Hop{Connector: mine, Options: remote}, true, false},
		"another connector":        {outside("x.test"), mail.Hop{Connector: other, Options: remote}, false, false},
		"not remote-triggered now": {outside("x.test"), mail.Hop{Connector: mine}, false, false},
		"a mailbox behind it":      {mailbox, mail.Hop{Connector: mine, Options: remote}, true, false},
	} {
		if got := withheld([]mail.GUID{mine}, all)(c.key, c.hop); got != c.all {
			t.Errorf("%s: without a domain %v", name, got)
		}
		if got := withheld([]mail.GUID{mine}, named)(c.key, c.hop); got != c.named {
			t.Errorf("%s: by its domain %v", name, got)
		}
	}
}
