package report

import (
	"fmt"
	"maps"
	"testing"

	"github.com/postroad/postroad/internal/testnode"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/codec"
	"github.com/postroad/postroad/node/outbound/dsn"
)

// Bound on the recipients that one report names. Connectors share a report unless their addressees differ.
func TestReportsAreSplitByAddresseeAndSize(t *testing.T) {
	w := newWriter(testnode.New(t))
	w.Addressee = func(e *mail.Envelope, _ []mail.Target, outcomes []mail.Outcome, _ mail.Content) (mail.Address, bool) {
		if outcomes[0].Exit == "fax" {
			return target(t, "desk@example.test").Address, true
		}
		return e.From, false
	}
	var targets []mail.Target
	var outcomes []mail.Outcome
	for exit, n := range map[string]int{"internet": maxNamed, "partner": 1, "": 1, "fax": 2} {
		for i := range n {
			targets = append(targets, target(t, fmt.Sprintf("%s%d@example.net", exit, i)))
			outcomes = append(outcomes, mail.Outcome{Result: mail.Failed, Status: mail.StatusUnknownUser, Exit: exit})
		}
	}
	env := &mail.Envelope{From: target(t, "alice@example.test").Address}
	list, err := w.ReportAll(dsn.Failure, env, targets, outcomes, testnode.Content("Subject: x\r\n\r\n"))
	if err != nil {
		t.Fatal(err)
	}
	defer discard(list)
	got := map[string]int{}
	for _, in := range list {
		report, err := codec.DecodeEnvelope(in.Envelope)
		if err != nil || report.Size > 3<<20 {
			t.Fatalf("%+v, %v", report, err)
		}
		got[report.Recipients[0].Address.Local]++
	}
	if want := map[string]int{"alice": 2, "desk": 1}; !maps.Equal(got, want) {
		t.Errorf("reports %v, want %v", got, want)
	}
}
