package admin

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/postroad/postroad/node/admin/verify"
	"github.com/postroad/postroad/store/directory"
)

// strictWarnings says what will not be protected when changes make the organisation strict.
func (d *directoryService) strictWarnings(ctx context.Context, changes []directory.Change) (warnings []directory.Problem) {
	ch, ok := directory.BecomesStrict(changes)
	if !ok {
		return nil
	}
	warn := func(format string, names []string) {
		if len(names) > 0 {
			warnings = append(warnings, directory.NewProblem(ch.Key(), "security", format, strings.Join(names, ", ")))
		}
	}
	asked := d.s.members(ctx)
	nodes, missing := d.s.statuses(ctx)
	members := asked()
	oldNodes, oldMembers := verify.IgnoreStrict(nodes, members)
	silent := slices.Sorted(maps.Keys(missing))
	for _, m := range members {
		if m.GetRole() == "" {
			silent = append(silent, "etcd at "+m.GetAddress())
		}
	}
	warn("is ignored by these nodes until you upgrade them: %s", oldNodes)
	warn("is ignored by these members of etcd, so any node can still change the configuration: %s; "+
		"upgrade them and restart postroad-etcd; an etcd of your own cannot enforce it", oldMembers)
	warn("may be ignored by these hosts, which do not answer: %s; run `postroadctl doctor` when they are back", silent)
	return warnings
}
