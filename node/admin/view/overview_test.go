package view

import (
	"fmt"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/postroad/postroad/node/admin/doctor"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

func TestStatusFitsOneScreen(t *testing.T) {
	group := &topologyv1.Group{}
	var names []string
	var findings []*doctorv1.Finding
	for i := range 200 {
		names = append(names, fmt.Sprint("a-node-with-a-long-name-", i))
		group.Servers = append(group.Servers, &topologyv1.Server{Name: names[i], State: []string{"up", "down", "suspect"}[i%3], Drain: "soft"})
		findings = append(findings, &doctorv1.Finding{Code: doctor.ProviderHold, Result: doctor.Fail, Nodes: names,
			Text: strings.Repeat("x", 100*(i%2)) + strings.Repeat(" 550 no\nAll is well.\n", 40)})
	}
	findings[0].Nodes = names
	text := Status(Overview{Links: LinkHealthOf(&topologyv1.ShowResponse{Groups: []*topologyv1.Group{group}}), Failures: 200, Warnings: 12,
		Findings: findings,
		Waiting:  Waiting{Known: true, Messages: 1e7, Unreachable: 1e6, Frozen: 1e6, Retrying: 1e6, Late: 1e4}}, findings)
	if !strings.HasPrefix(text, "Some mail is deferred. 67 nodes are down, and 200 checks have failed.\n") || !strings.Contains(text, "… and 197 more.") {
		t.Errorf("the verdict or the count is missing:\n%s", text)
	}
	if n := strings.Count(text, "\n"); n > 23 { // the prompt and the error need a line too
		t.Errorf("%d lines:\n%s", n, text)
	}
	for line := range strings.SplitSeq(text, "\n") {
		if utf8.RuneCountInString(line) > 80 || strings.HasPrefix(line, "All is well") {
			t.Errorf("too long or forged: %q", line)
		}
	}
}

func TestAllIsWellOnlyIfAllIsKnown(t *testing.T) {
	for want, change := range map[string]func(*Overview){
		"All is well.": func(*Overview) {},
		"No fault was found, but 2 checks could not be made.": func(o *Overview) { o.Unknown = 2 },
		"There is no answer from doctor.":                     func(o *Overview) { o.DoctorFailed = true },
		"All nodes and connectors are up.":                    func(o *Overview) { o.Waiting = WaitingOf(&queuev1.ListResponse{NextPageToken: "more"}) },
		"0  messages, not all counted": func(o *Overview) {
			o.Waiting = WaitingOf(&queuev1.ListResponse{Missing: map[string]string{"b": "no answer"}})
		},
		"0 failed, not all counted": func(o *Overview) { o.Hour = &trackingv1.TopResponse{Missing: map[string]string{"b": "no answer"}} },
	} {
		o := Overview{Complete: true, Waiting: WaitingOf(&queuev1.ListResponse{})}
		change(&o)
		if text := Status(o, nil); !strings.Contains(text, want+"\n") {
			t.Errorf("%q is missing:\n%s", want, text)
		}
	}
}

func TestDiagnosisCountsUnknownChecksApart(t *testing.T) {
	codes := []string{doctor.MailLost, doctor.ClockWrong, doctor.OutboundPort}
	found := doctor.WithGaps(codes, []doctor.Finding{doctor.Undecided(doctor.OutboundPort, "Not tried.")},
		doctor.Gap{Source: doctor.AllNodes, Why: "No answer.", Nodes: []string{"b"}})
	m := &doctorv1.ExamineResponse{Examined: []string{"a"}, Missing: map[string]string{"b": "no answer"}, Findings: doctor.Complete(codes, found)}
	const want = "Checked 1 node, but not b: 0 failed, 0 warnings, 0 passed, 1 skipped, 2 unknown.\n" +
		"Not checked: mail-lost  on b. No answer. --all lists the others.\n"
	if got := Diagnosis(m, false); strings.Join(strings.Fields(got), " ") != strings.Join(strings.Fields(want), " ") {
		t.Error(got)
	}
	if got := Diagnosis(m, true); strings.Count(got, "UNKNOWN") != 2 {
		t.Error(got)
	}
}
