package admin

import (
	"context"
	"maps"
	"slices"
	"strings"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/vocabulary"
)

// checkNewRequireRules refuses a new require rule unless every node can enforce it. A host that has never joined has no mail.
func (s *Server) checkNewRequireRules(ctx context.Context, req *directoryv1.ApplyRequest, objs []*directory.Object) error {
	var added []directory.Change
	for _, o := range objs {
		if !directory.Requires(o.GetMailRule()) {
			continue
		}
		inForce := func(stored *directory.Object) bool {
			return directory.Requires(stored.GetMailRule()) && directory.KeyOf(stored) == directory.KeyOf(o)
		}
		if !slices.ContainsFunc(s.cfg.Catalog.Configured(), inForce) {
			added = append(added, directory.Change{After: o})
		}
	}
	if added == nil {
		return nil
	}
	nodes, missing := s.reviewedNodes().Statuses(ctx)
	var silent []string
	if !req.GetForce() && !req.GetDryRun() { // the review warns of these nodes
		silent = append(slices.Sorted(maps.Keys(s.joinedOf(missing))), cutOff(nodes)...)
	}
	return directory.Invalid(unenforceable(added, nodes, silent))
}

// cutOff names the nodes that answer, but would not get a change.
func cutOff(nodes []*nodev1.StatusResponse) (names []string) {
	for _, n := range nodes {
		if !n.GetDirectoryConnected() || n.GetDirectoryRefused() != "" {
			names = append(names, n.GetName())
		}
	}
	return names
}

// unenforceable returns an error for each new rule that a node lacks the version for, or may not hear of.
func unenforceable(added []directory.Change, nodes []*nodev1.StatusResponse, silent []string) (problems []directory.Problem) {
	for _, rule := range added {
		if gaps := vocabulary.GapsOf(vocabulary.Novelties([]directory.Change{rule}), nodes); len(gaps) > 0 {
			problems = append(problems, directory.NewProblem(rule.Key(), "action",
				"cannot be enforced by these nodes, because their version does not know it: %s; upgrade them first", strings.Join(gaps[0].Nodes, ", ")))
		} else if len(silent) > 0 {
			problems = append(problems, directory.NewProblem(rule.Key(), "action",
				"may not be enforced by these nodes, which do not answer or do not follow etcd: %s; try again when they are back, or use `postroadctl apply --force`",
				strings.Join(silent, ", ")))
		}
	}
	return problems
}
