package doctor

import (
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
	"github.com/postroad/postroad/store/directory"
)

// The limits on the answer of a perimeter node are far above what its checks find.
const (
	mostFromPerimeter    = 400
	longestFromPerimeter = 4 << 10
)

// Confine returns the findings of another node. A server in the perimeter is not trusted, so its findings
// are bounded, apply only to itself, and cannot pose as those about the cluster. own are the findings of the
// asked node's checks, and judged those of [ClusterFacts.Judge].
func (c ClusterFacts) Confine(node string, answer, own, judged []*doctorv1.Finding) (kept []*doctorv1.Finding) {
	if slices.ContainsFunc(c.Servers, func(o *directoryv1.Object) bool {
		return o.GetMetadata().GetName() == node && !directory.Exposed(o.GetServer())
	}) {
		return answer
	}
	cut := 0
	for _, f := range answer {
		sameCheck := func(other *doctorv1.Finding) bool { return other.GetCode() == f.GetCode() }
		f.Nodes = []string{node}
		if kind := f.GetOutcome().GetKind(); kind == Queued || kind == Failing { // Only the asking node names the routes of mail.
			f.Outcome = &doctorv1.Outcome{Kind: kind}
		} else if f.GetOutcome() != nil {
			f.Outcome = new(doctorv1.Outcome)
		}
		switch {
		case len(kept) == mostFromPerimeter || proto.Size(f) > longestFromPerimeter:
			cut++
		case slices.ContainsFunc(own, sameCheck) || !slices.ContainsFunc(judged, sameCheck):
			kept = append(kept, f)
		}
	}
	if cut == 0 {
		return kept
	}
	return append(kept, Complete([]string{NodeUnchecked}, []Finding{{Code: NodeUnchecked, Result: Warn, Object: server(node),
		Text: fmt.Sprintf("The node's findings are too many or too long, so %d are left out.", cut),
		Cure: "Run `postroadctl doctor` on its host."}}, node)...)
}
