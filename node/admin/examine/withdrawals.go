package examine

import (
	"context"
	"slices"

	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/node/authority/trust"
)

// withdrawals examines what the running node knows about withdrawn certificates.
func (n *Node) withdrawals() Exam {
	return Exam{[]string{doctor.TrustRecord, doctor.OldAuthority}, func(context.Context) []doctor.Finding {
		w := doctor.Withdrawals{Server: n.Host.Name}
		if n.Host.Record != nil {
			s := n.Host.Record.State()
			w.Unsaved, w.Unshared = s.Unsaved, s.Unshared
		}
		var roots []trust.KeyID
		succeeded := false
		hostAuthorities := 0
		for _, c := range n.Stages.Identity.Anchors() {
			name, _ := trust.NameOf(c)
			if name.Role == trust.RoleIssuer {
				hostAuthorities++
				continue
			}
			succeeded = succeeded || name.Role == trust.RoleAuthority
			if !slices.Contains(roots, trust.KeyOf(c)) {
				roots = append(roots, trust.KeyOf(c))
			}
		}
		// Several roots in a CA file, none of which succeeds another, may be meant to stay.
		w.OldRoot = succeeded && len(roots) > 1
		w.OldHostAuthority = hostAuthorities > 1
		return w.Judge()
	}}
}
