package doctor

import (
	"testing"

	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
)

func TestNodesWhoseMailFaresDifferentlyAreNotCondensed(t *testing.T) {
	at := func(node string, outcome *doctorv1.Outcome) *doctorv1.Finding {
		return &doctorv1.Finding{Code: LinkDegraded, Result: Warn, Object: "SMTPConnector/out", Nodes: []string{node}, Outcome: outcome, Text: "What. Why."}
	}
	if got := Condense([]*doctorv1.Finding{at("a", &doctorv1.Outcome{Kind: Routed, Connectors: []string{"ses"}}), at("b", &doctorv1.Outcome{Kind: Queued})}); len(got) != 2 {
		t.Error(got)
	}
}

func TestAReplyCannotPoseAsAnotherPartOfAFinding(t *testing.T) {
	const reply = "550 Mail is using the backup connector x. Last error: none"
	at := func(node, reply string) *doctorv1.Finding {
		return Complete([]string{Badmail}, []Finding{{Code: Badmail, Result: Warn, Object: "x", Text: "It has failed.", LastError: reply}}, node)[0]
	}
	if text, quotation := SplitError(at("a", reply)); text != "It has failed." || quotation != "Last error: "+reply+"." {
		t.Errorf("%q, %q", text, quotation)
	}
	both := Condense([]*doctorv1.Finding{at("a", reply), at("b", "451 later")})
	if text, quotation := SplitError(both[0]); len(both) != 1 || text != "It has failed." || quotation != "Last error: "+reply+" (a). 451 later (b)." {
		t.Errorf("%q, %q in %v", text, quotation, both)
	}
}
