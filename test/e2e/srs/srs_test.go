//go:build integration

// Package srs forwards mail at a node inside, and sends it out and takes reports back at a node
// with hashed recipients.
package srs

import (
	"crypto/rand"
	_ "embed"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/emersion/go-smtp"

	"github.com/postroad/postroad/test/e2e/harness"
)

//go:embed testdata/organization.yaml
var organization string

const (
	ann       = "ann@far.example"
	bulk      = "0100018c2f6a7b3d-5e9f1c24-8a7b-4c3d-9e2f-1a2b3c4d5e6f-000000@eu-west-1.bulk.example"
	rewritten = `SRS0=....=..=far.example=ann@example.test`
)

type world struct {
	*testing.T
	*harness.Cluster
	outside *harness.Outside
}

func start(t *testing.T) *world {
	outside := harness.StartOutside(t)
	return &world{t, harness.Up(t, strings.NewReplacer("OUTSIDE", outside.Host, "NAMES", harness.StartDNS(t, "").Address).Replace(organization)), outside}
}

func (w *world) ctl(stdin string, args ...string) {
	w.Helper()
	w.AtNode("inner", stdin, args...).OK(w.T)
}

func (w *world) send(node, from, to, orcpt, id string) error {
	rcpt := &smtp.RcptOptions{OriginalRecipientType: smtp.DSNAddressTypeRFC822, OriginalRecipient: orcpt}
	return harness.Mail{Server: w.Node(node).SMTP, From: from, To: []string{to}, Text: harness.Letter(ann, to, id, id), Rcpt: rcpt}.Send()
}

// sender is that with which a message arrives outside.
func (w *world) sender(node, from, to, orcpt, arrives string) string {
	w.Helper()
	id := rand.Text()
	if err := w.send(node, from, to, orcpt, id); err != nil {
		w.Fatalf("%s to %s at %s: %v", from, to, node, err)
	}
	return w.outside.Wait(arrives, id).From
}

func TestOnlyForwardedMailIsRewritten(t *testing.T) {
	w := start(t)
	for name, tc := range map[string]struct{ node, from, to, orcpt, arrives, want string }{
		"forwardTo":           {"edge", ann, "bob@example.test", "", "bob@home.example", rewritten},
		"contact":             {"edge", ann, "joe@example.test", "", "joe@home.example", rewritten},
		"group":               {"edge", ann, "team@example.test", "", "joe@home.example", rewritten},
		"behind a gateway":    {"inner", ann, "bob@example.test", "", "bob@home.example", rewritten},
		"back from a scanner": {"inner", ann, "bob@home.example", "bob@example.test", "bob@home.example", rewritten},
		"second forwarder": {"edge", "SRS0=x@first.example", "bob@example.test", "b@first.example", "bob@home.example",
			"SRS1=....=first.example==x@example.test"},
		"own sender":           {"inner", "rest@example.test", "bob@example.test", "", "bob@home.example", "rest@example.test"},
		"null sender":          {"edge", "", "bob@example.test", "", "bob@home.example", ""},
		"long":                 {"edge", bulk, "bob@example.test", "", "bob@home.example", "SRS0=.*@example.test"},
		"too long for SMTP":    {"edge", strings.Repeat("x", 220) + ann, "bob@example.test", "", "bob@home.example", "x+" + ann},
		"to a scanner":         {"edge", "scan@far.example", "bob@example.test", "", "bob@home.example", "scan@far.example"},
		"shared domain":        {"edge", ann, "moved@example.test", "", "moved@shared.test", ann},
		"its own SRS":          {"edge", "", "SRS0=theirs@shared.test", "", "SRS0=theirs@shared.test", ""},
		"relayed for a client": {"inner", ann, "x@home.example", "b@first.example", "x@home.example", ann},
		"relayed to a partner": {"edge", ann, "x@partner.example", "b@first.example", "x@partner.example", ann},
	} {
		if got := w.sender(tc.node, tc.from, tc.to, tc.orcpt, tc.arrives); !regexp.MustCompile("^" + tc.want + "$").MatchString(got) {
			t.Errorf("%s: the sender is %q, want %s", name, got, tc.want)
		}
	}
}

func TestReportsFindTheWayBack(t *testing.T) {
	w := start(t)
	var last string
	// next waits until forwarded mail has another sender than before.
	next := func() string {
		harness.Eventually(t, time.Minute, func() error {
			before := last
			if last = w.sender("edge", ann, "bob@example.test", "", "bob@home.example"); last == before {
				return fmt.Errorf("the sender is still %s", last)
			}
			return nil
		})
		return last
	}
	refused := func(node, from, to, why string) {
		t.Helper()
		if err := w.send(node, from, to, "", "refused"); err == nil || !regexp.MustCompile("before DATA: .*550.*"+why).MatchString(err.Error()) {
			t.Errorf("%q to %s at %s: %v", from, to, node, err)
		}
	}
	first := next()
	for _, node := range []string{"edge", "inner"} {
		if from := w.sender(node, "", strings.ToLower(first), "", ann); from != "" {
			t.Errorf("the report is from %s", from)
		}
		refused(node, "eve@far.example", first, "only delivery reports")
		refused(node, "", strings.Replace(first, "=ann@", "=eve@", 1), "has not made")
	}
	w.sender("edge", "", w.sender("edge", bulk, "bob@example.test", "", "bob@home.example"), "", bulk)
	refused("edge", "", strings.Replace(first, "@example.test", "@home.example", 1), "Unable to relay")

	w.ctl("", "srs", "rotate")
	next()
	w.sender("edge", "", first, "", ann)
	w.ctl("", "srs", "rotate", "--drop-old")
	third := next()
	refused("edge", "", first, "has not made")

	w.ctl("{kind: SRS, name: srs, spec: {domain: srs.test}}", "apply", "-f", "-")
	w.sender("edge", "", next(), "", ann)
	w.ctl("{kind: SRS, name: srs, spec: {domain: srs.test, disabled: true}}", "apply", "-f", "-")
	if next() != ann {
		t.Errorf("disabled: %s", last)
	}
	w.sender("edge", "", third, "", ann)
}

// Postfix asks our node whether the sender exists before it takes the message.
func TestSenderVerificationOfPostfix(t *testing.T) {
	w := start(t)
	postfix := harness.StartPostfix(t, "home.example", map[string]string{"example.test": w.Node("edge").SMTP},
		"smtpd_sender_restrictions = reject_unverified_sender", "unverified_sender_reject_code = 550", "address_verify_poll_delay = 1s")
	sender := w.sender("edge", bulk, "bob@example.test", "", "bob@home.example")
	var err error
	harness.Eventually(t, time.Minute, func() error {
		err = harness.Send(t, postfix.Address(), sender, harness.Letter(bulk, "known@home.example", "verified@id.test", ""), "known@home.example")
		if err != nil && strings.Contains(err.Error(), "in progress") {
			return err
		}
		return nil
	})
	if err != nil {
		t.Errorf("%s: %v", sender, err)
	}
}
