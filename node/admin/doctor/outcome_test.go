package doctor

import (
	"slices"
	"strings"
	"testing"

	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
	linkstatev1 "github.com/postroad/postroad/proto/postroad/linkstate/v1"
)

func TestMailIsNotSaidToUseABackupThatFails(t *testing.T) {
	m := mapWith(exitAt("out", linkstatev1.Degradation_DEGRADATION_SILENT, "silent"), exitAt("ses.eu", 0, ""))
	for _, c := range []struct {
		other Finding
		uses  bool
	}{
		{Finding{Code: SmartHost, Result: Fail, Object: "SMTPConnector/ses.eu"}, false},
		{Finding{Code: ProviderHold, Result: Fail, Object: "SMTPConnector/ses.eu"}, false},
		{Finding{Code: SpareRefuses, Result: Warn, Object: "SMTPConnector/ses.eu"}, false},
		{Finding{Code: SmartHost, Result: Warn, Object: "SMTPConnector/ses.eu"}, true},
		{Finding{Code: SmartHost, Result: Fail, Object: "SMTPConnector/out"}, true},
		{Finding{Code: SmartHost, Result: Fail, Object: "SMTPConnector/backup"}, true},
		{Finding{Code: SmartHost, Result: Fail, Object: "SMTPConnector/ses"}, true},
	} {
		all := Fold(Fold(Complete([]string{LinkDegraded, c.other.Code}, append(DegradedLinks("a", m), c.other), "a")))
		f := all[slices.IndexFunc(all, func(f *doctorv1.Finding) bool { return f.GetCode() == LinkDegraded })]
		if uses := Rerouted(f) != ""; uses != c.uses || !strings.Contains(Outcome(f), "ses.eu") || !strings.Contains(f.GetText(), ". The connector out") {
			t.Errorf("with %s of %s: %s", c.other.Code, c.other.Object, f.GetText())
		}
	}
}

func TestNodesWhoseMailFaresDifferentlyAreNotCondensed(t *testing.T) {
	at := func(node, text string) *doctorv1.Finding {
		return &doctorv1.Finding{Code: LinkDegraded, Result: Warn, Object: "SMTPConnector/out", Nodes: []string{node}, Text: text}
	}
	if got := Condense([]*doctorv1.Finding{at("a", "Mail is using the backup connector ses. Why."), at("b", "Mail is queued. Why.")}); len(got) != 2 {
		t.Error(got)
	}
}

func TestALossyLinkWithoutABackupStillCarriesMail(t *testing.T) {
	got := DegradedLinks("a", mapWith(exitAt("out", linkstatev1.Degradation_DEGRADATION_LOSSY, "loses packets")))[0].Text
	if strings.Contains(got, "queued") || !strings.Contains(got, "still uses") {
		t.Error(got)
	}
}
