package view

import (
	"strings"
	"testing"

	"github.com/postroad/postroad/node/admin/connector"
	"github.com/postroad/postroad/node/admin/doctor"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

// The findings stand in the order in which an older node gives them.
func TestStatusBeginsWithWhatHurtsMail(t *testing.T) {
	advice := &doctorv1.Finding{Code: doctor.WideNetworks, Result: doctor.Warn, Text: "A wide network may relay."}
	step := &doctorv1.Finding{Code: doctor.NoChannel, Result: doctor.Warn, Text: "Nobody is told."}
	expiry := &doctorv1.Finding{Code: doctor.CertExpiring, Result: doctor.Warn, Text: "The certificate expires soon."}
	stalled := &doctorv1.Finding{Code: doctor.MailStalled, Result: doctor.Warn, Text: "3 messages wait."}
	issuer := &doctorv1.Finding{Code: doctor.IssuerBroken, Result: doctor.Fail, Text: "The issuer lacks its key."}
	dead := &doctorv1.Finding{Code: doctor.NetworkPartition, Result: doctor.Fail, Text: "2 hosts do not answer."}
	etcd := &doctorv1.Finding{Code: doctor.EtcdDown, Result: doctor.Fail, CausedBy: doctor.NetworkPartition}
	type list = []*doctorv1.Finding
	for _, c := range []struct {
		findings        list
		smartHostFails  bool
		level, sentence string
		inOrder         []string
	}{
		{list{advice}, true, Warning, "Connector out is failing.", []string{"Standing advice:", advice.Text}},
		{list{advice}, false, Good, "Nothing is broken, but there is standing advice.", []string{"Standing advice:", advice.Text}},
		{list{step}, false, Good, "All is well.", []string{"Next steps:"}},
		{list{step, advice}, false, Good, "Nothing is broken, but there is standing advice.", []string{advice.Text, "Next steps:"}},
		{list{advice, expiry}, false, Warning, "Warning: The certificate expires soon.", []string{expiry.Code, "Standing advice:", advice.Code}},
		{list{expiry, advice, stalled}, false, Warning, "Warning: 3 messages wait.", []string{stalled.Code, expiry.Code, "Standing advice:", advice.Code}},
		{list{issuer}, true, Bad, "Connector out is failing, and 1 check has failed.", nil},
		{list{issuer, stalled}, false, Bad, "3 messages wait, and 1 check has failed.", []string{stalled.Code, issuer.Code}},
		{list{dead, etcd}, false, Bad,
			"2 hosts do not answer, and etcd has lost its quorum, which stops configuration changes but not mail.", nil},
	} {
		o := Overview{Links: LinkHealthOf(&topologyv1.ShowResponse{Connectors: []*topologyv1.Connector{{Name: "out", Up: true}}}), Complete: true,
			Findings: c.findings, Failures: int64(doctor.Count(c.findings, doctor.Fail)), Warnings: int64(doctor.Count(c.findings, doctor.Warn))}
		if c.smartHostFails {
			o.Waiting = Waiting{Known: true, Retrying: 3, Connectors: connector.Queues{Failing: map[string]string{"out": "connection refused"}}}
		}
		if v := o.Verdict(); v.Level != c.level || v.Sentence != c.sentence {
			t.Errorf("got %s %q, want %s %q", v.Level, v.Sentence, c.level, c.sentence)
		}
		for _, text := range []string{Status(o, c.findings), Findings(c.findings, false)} {
			rest := text
			for _, part := range c.inOrder {
				var found bool
				if _, rest, found = strings.Cut(rest, part); !found {
					t.Errorf("want %q in this order:\n%s", c.inOrder, text)
				}
			}
		}
	}
}

func TestNextStepsAreNoWarnings(t *testing.T) {
	steps := []*doctorv1.Finding{{Code: doctor.NoChannel, Result: doctor.Warn}, {Code: doctor.RecoveryKeyOnHost, Result: doctor.Warn}}
	status := Status(Overview{Complete: true, Findings: steps, Warnings: 2}, steps)
	if strings.Contains(strings.ToLower(status), "warn") || !strings.Contains(status, "  - Set up alerts") || !strings.Contains(status, "  - Move the recovery key") {
		t.Errorf("status:\n%s", status)
	}
	text := Diagnosis(&doctorv1.ExamineResponse{Findings: steps}, false)
	if !strings.Contains(text, "NEXT  no-channel") || !strings.Contains(text, "0 warnings, 0 passed, 0 skipped, 2 next steps") {
		t.Errorf("doctor:\n%s", text)
	}
}

func TestMailWithoutARouteIsAFailureUnlessDrained(t *testing.T) {
	for drain, want := range map[string]string{"": Bad, "hard": Warning} {
		links := LinkHealthOf(&topologyv1.ShowResponse{Connectors: []*topologyv1.Connector{{Name: "out", Up: true, Drain: drain}}})
		if v := (Overview{Links: links, Waiting: Waiting{Unreachable: 1}}).Verdict(); v.Level != want || v.Sentence != "1 message has no route." {
			t.Errorf("drain %q: got %s %q, want %s", drain, v.Level, v.Sentence, want)
		}
	}
}

func TestChecksThatCouldNotBeMadeAreNoGoodNews(t *testing.T) {
	if v := (Overview{Complete: true, Unknown: 2}).Verdict(); v.Level != Warning {
		t.Errorf("got %s %q, want a warning", v.Level, v.Sentence)
	}
}

func TestDoctorSpellsOutALostMajorityBehindItsCause(t *testing.T) {
	text := Findings([]*doctorv1.Finding{{Code: doctor.NetworkPartition, Result: doctor.Fail},
		{Code: doctor.EtcdDown, Result: doctor.Fail, CausedBy: doctor.NetworkPartition}}, false)
	if !strings.Contains(text, "etcd has lost its quorum") {
		t.Errorf("got:\n%s", text)
	}
}
