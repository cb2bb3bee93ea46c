package deliver

import (
	"slices"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/recode"
)

// unpacks says for each target whether its domain asks for ordinary attachments. It is nil if none does.
func (s *Settings) unpacks(targets []mail.Target) (asks []bool) {
	for i, to := range targets {
		if s.UnpackTNEF != nil && s.UnpackTNEF(to.Address.Domain) {
			if asks == nil {
				asks = make([]bool, len(targets))
			}
			asks[i] = true
		}
	}
	return asks
}

// of returns the plan by which a target gets its copy.
func (p *plan) of(target int) *plan {
	if p.packed != nil && !p.unpacks[target] {
		return p.packed
	}
	return p
}

// unpack finishes a plan in which some targets ask for ordinary attachments in place of winmail.dat.
func (a *Agent) unpack(packed plan, env *mail.Envelope, p *receiver, reserve func(int64) error) (plan, error) {
	const kept = "winmail.dat was not unpacked: "
	u, err := recode.Unpack(packed.content, reserve)
	if err != nil {
		return packed, err
	}
	pl := packed
	if u.Parts > 0 {
		pl.content = u
		pl.unpacked = true
		pl.remark = "winmail.dat was unpacked"
	}
	if u.Kept != "" {
		pl.remark = kept + u.Kept
	}
	switch pl, err = a.finishPlan(pl, env, p); {
	case err != nil || !pl.unpacked:
	case pl.refusal != nil && pl.refusal.Status == mail.StatusTooBigForHost: // rich text grows when it is unpacked
		packed.remark = kept + "the message would be too large for the next host"
		return a.finishPlan(packed, env, p)
	case slices.Contains(pl.unpacks, false):
		packed, err = a.finishPlan(packed, env, p)
		pl.packed = &packed
	}
	return pl, err
}
