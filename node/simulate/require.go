package simulate

import (
	"slices"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/border/mailrule"
	"github.com/postroad/postroad/node/mail"
)

// required names the require rules that apply to a target. Routing then decides which exits they permit.
func (s *Server) required(j journey, t mail.Target) mail.Names {
	if j.withoutRules {
		return ""
	}
	return s.Routes.Requirements().For(mailrule.Question{Envelope: j.env}, t, func(r *mailrule.Rule, env *mail.Envelope, to string) filter.Verdict {
		if slices.Contains(j.matched, r.Name) {
			return filter.Yes
		}
		m := s.filtered(env, t.Address)
		m.stored = j.stored
		verdict := r.Filter.Judge(addressed{m, to})
		if verdict == filter.Unknown {
			s.cluster.Undecided[r.Name] = true
		}
		return verdict
	})
}

// addressed is a message with one of the addresses that its recipient has had.
type addressed struct {
	*filtered
	to string
}

func (m addressed) Text(f filter.Field) ([]string, bool) {
	if f == filter.Recipient {
		return []string{m.to}, true
	}
	if mailrule.Lost(m.Envelope, f) {
		return nil, false
	}
	return m.filtered.Text(f)
}

// via returns the hop to a host that a rule or an administrator has chosen.
func (s *Server) via(host string, dest mail.Destination, class mail.Class) mail.Hop {
	if !mailrule.Reach(dest, host) {
		class.Rules = ""
	}
	return s.Routes.Via(host, class)
}
