package precheck

import (
	"slices"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/categorize"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/store/directory"
)

// mayBeBound reports whether a require rule may give a recipient other connectors than those that would refuse it.
func (f *Forecast) mayBeBound(r categorize.Result, size int64) bool {
	if len(r.Targets) == 0 || r.Targets[0].Destination.Place != mail.PlaceForeign {
		return false
	}
	m := sent{sized{r.Targets[0].Address, size}, f.env.From}
	return slices.ContainsFunc(f.Routes.Configuration().MailRules(), func(rule directory.MailRule) bool {
		if len(rule.Spec.GetConnectors()) == 0 {
			return false
		}
		match, err := directory.RuleFilter(rule.Spec)
		return err != nil || match.Judge(m) != filter.No
	})
}

// sent is like sized, but the sender is known too, and the size may be 0 for unknown.
type sent struct {
	sized
	from mail.Address
}

func (m sent) Text(f filter.Field) ([]string, bool) {
	if f == filter.Sender {
		return []string{m.from.String()}, true
	}
	return m.sized.Text(f)
}

func (m sent) Number(f filter.Field) (int64, bool) { return m.size, f == filter.Size && m.size > 0 }
