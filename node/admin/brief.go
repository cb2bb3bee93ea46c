package admin

import (
	"context"

	"google.golang.org/grpc/metadata"

	"github.com/postroad/postroad/node/admin/doctor"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
)

// briefKey marks the calls of a survey for notices. Such calls cross each line twice a minute, and no person reads their
// answers. Nodes up to 0.6.0 ignore the mark, and answer in full.
const briefKey = "postroad-brief"

// briefly asks other nodes to leave out all that only a person would read.
func briefly(ctx context.Context) context.Context {
	return metadata.AppendToOutgoingContext(ctx, briefKey, "1")
}

func wantsBrief(ctx context.Context) bool {
	return len(metadata.ValueFromIncomingContext(ctx, briefKey)) > 0
}

// shorten reduces each finding that only says that all is well to its code and result. The code stays, because
// the asking node takes a check without any finding for one that this version lacks.
func shorten(findings []*doctorv1.Finding) {
	for i, f := range findings {
		if f.GetResult() < doctor.Warn && f.GetObject() == "" && !f.GetUndecided() {
			findings[i] = &doctorv1.Finding{Code: f.GetCode(), Result: f.GetResult()}
		}
	}
}
