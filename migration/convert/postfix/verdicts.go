package postfix

import (
	"cmp"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/filter"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// audience is the clients that reach a step of a restriction list, without and with authentication.
type audience struct{ anonymous, signedIn clients }

func (l *listener) everybody() audience {
	if l.signIn {
		return audience{l.all, l.all}
	}
	return audience{anonymous: l.all}
}

func (a audience) minus(o audience) audience {
	return audience{a.anonymous.minus(o.anonymous), a.signedIn.minus(o.signedIn)}
}

func (a audience) equal(o audience) bool {
	return a.anonymous.equal(o.anonymous) && a.signedIn.equal(o.signedIn)
}

func (a audience) empty() bool { return a.anonymous.empty() && a.signedIn.empty() }

// meeting is the part of the audience that a step applies to.
func (a audience) meeting(s step) audience {
	if s.clients != nil {
		a = audience{a.anonymous.within(*s.clients), a.signedIn.within(*s.clients)}
	}
	if s.effect == permitSignedIn {
		a.anonymous = clients{}
	}
	return a
}

// readableLength is the length up to which a condition is easy to read.
const readableLength = 120

// walk follows one restriction list, and drafts a rule or a check for each step that stops mail.
type walk struct {
	*listener
	name     string
	drafts   *drafts
	relaying clients
	left     audience  // has not been permitted yet
	scope    condition // tells left from all other clients
	scoped   bool
	earlier  []step // conditional permissions, with their clients in the condition
	// skippable says that a check of this list may say OK, which no rule would hear of.
	skippable bool
	// namedPassed says that permit_mynetworks has permitted the clients of relay.domains.
	namedPassed bool
}

func (w *walk) take(s step) {
	switch s.effect {
	case permitOwn:
		s.when = and(s.when, w.classes.condition())
		s.key = accessKey{}
		w.permit(s)
	case permit, permitSignedIn:
		w.permit(s)
	case act:
		if !w.left.empty() && (w.needsCheck(s) || !w.draft(s)) {
			w.check(s, &directoryv1.Check{Action: s.verdict.written()})
		} else if s.verdict.action == actionDiscard {
			w.permit(s)
		}
	case ownSenders:
		w.keepToOwnSenders(s)
	case inspect:
		if !w.blockList(s) {
			w.check(s, s.check)
		}
	}
}

// needsCheck says whether a rule would be out of order. Rules are asked before all checks.
func (w *walk) needsCheck(s step) bool {
	met := w.left.meeting(s)
	return w.skippable || s.verdict.action == actionRefuse && !met.minus(w.checked).equal(met)
}

func (w *walk) permit(s step) {
	if !s.conditional() {
		w.left = w.left.minus(w.left.meeting(s))
		w.scoped = false
		w.namedPassed = w.namedPassed || s.permitsNamed && len(w.spec.GetRelay().GetDomains()) > 0
		return
	}
	s.when = and(s.when, s.unless)
	if s.clients != nil || s.effect == permitSignedIn {
		s.when = and(w.describe(w.everybody().meeting(s)), s.when)
	}
	w.earlier = append(w.earlier, s)
}

// selection is the mail that a step applies to, without regard to earlier conditional permissions.
func (w *walk) selection(s step) (guard condition, alternatives []condition) {
	if !w.scoped {
		w.scope = w.describe(w.left)
		w.scoped = true
	}
	guard = w.scope
	alternatives = []condition{s.when}
	if s.clients != nil {
		met := w.left.meeting(s)
		guard = w.describe(met)
		byAddressAlone := s.when == always && (!w.signIn || met.anonymous.equal(met.signedIn))
		listed := met.anonymous.condition(w.all)
		if byAddressAlone && !strings.HasPrefix(listed.text, "not ") && listed != always && guard.networkCount() > 0 {
			guard = always
			if w.namedPassed {
				guard = w.scope
			}
			alternatives = met.anonymous.alternatives() // a long list can be spread over several rules
		}
	}
	return and(guard, s.unless), alternatives
}

// draft makes a step a rule, which repeats the earlier permissions as exceptions. It returns false if
// those make the rule hard to read, or if rules lack a field of the condition.
func (w *walk) draft(s step) bool {
	guard, alternatives := w.selection(s)
	var exceptions []condition
	for _, e := range w.earlier {
		if e.key.overlaps(s.key) {
			exceptions = append(exceptions, e.when)
		}
	}
	if guard = and(guard, not(or(exceptions...))); guard == never {
		return true
	}
	whole := and(guard, s.when).text
	_, err := filter.Parse(filter.Messages, whole)
	inexpressible := err != nil && whole != ""
	hardToRead := len(exceptions) > 0 && len(whole) > readableLength
	if inexpressible || hardToRead {
		return false
	}
	for _, when := range alternatives {
		w.drafts.add(draft{name: strings.TrimPrefix(w.name, "smtpd_"), setting: s.setting, verdict: s.verdict, guard: guard}, when, w.listener)
	}
	return true
}

// check makes a step a check. The earlier permissions that concern it become checks with the action OK.
func (w *walk) check(s step, spec *directoryv1.Check) {
	met := w.left.meeting(s)
	if met.empty() {
		w.NotNeeded(s.setting, "No client reaches the restriction.")
		return
	}
	w.earlier = slices.DeleteFunc(w.earlier, func(e step) bool {
		if !e.key.overlaps(s.key) {
			return false
		}
		w.addCheck(e.setting, &directoryv1.Check{Action: "OK"}, always, e.when)
		w.skippable = true
		return true
	})
	spec.DryRun = s.trial && (spec.Action == "" || s.verdict.action == actionRefuse) // warn_if_reject softens only refusals
	guard, alternatives := w.selection(s)
	for _, when := range alternatives {
		w.addCheck(s.setting, proto.CloneOf(spec), guard, when)
	}
	w.skippable = w.skippable || spec.PolicyService != nil || spec.Action == "OK" || s.verdict.action == actionDiscard
	if !s.trial {
		w.checked = audience{w.checked.anonymous.plus(met.anonymous), w.checked.signedIn.plus(met.signedIn)}
	}
}

func (w *walk) addCheck(setting string, spec *directoryv1.Check, guard, when condition) {
	spec.List = strings.TrimSuffix(strings.TrimPrefix(w.name, "smtpd_"), "_restrictions")
	if !slices.ContainsFunc(spec.Refuse, directory.OfRecipient) {
		spec.Stage = map[string]directoryv1.CheckStage{
			"data": directoryv1.CheckStage_CHECK_STAGE_DATA, "end_of_data": directoryv1.CheckStage_CHECK_STAGE_END}[spec.List]
	}
	match := and(guard, when)
	if _, err := filter.Parse(filter.Sessions, match.text); err != nil && match.text != "" {
		w.NotPossible(setting, "A check was left out, because its condition is too long. Without it, "+w.listener.name+" lets no network relay.",
			"Shorten the tables, or let a policy service make this decision.")
		if w.spec.Relay != nil {
			w.spec.Relay.Networks, w.spec.Relay.Domains = nil, nil
		}
	} else if match != never {
		w.checks = append(w.checks, checkDraft{spec: spec, guard: guard, when: when, wholeScope: w.scoped && guard == w.scope})
		into := "checks"
		if spec.PolicyService != nil {
			into += "; the service's answer OK lets no client relay, and its answer FILTER defers the mail"
		}
		w.Converted(setting, into)
	}
}

// blockList moves a list of addresses into blockLists, which asks all its lists at once and before the
// checks. It returns false if the list needs a check's order, code or exceptions.
func (w *walk) blockList(s step) bool {
	met := w.left.meeting(s)
	asked := met.anonymous.minus(w.relaying)
	exempt := w.all.minus(w.relaying).minus(asked).networks()
	lists := cmp.Or(w.spec.BlockLists, &directoryv1.BlockLists{ExemptNetworks: exempt})
	plainList := slices.Equal(s.check.Refuse, []directoryv1.Defect{directoryv1.Defect_DEFECT_LISTED_CLIENT}) && s.check.Code == 0
	answersByPattern := slices.ContainsFunc(s.check.Answers, func(a string) bool { return strings.Contains(a, "[") })
	if !plainList || asked.empty() || answersByPattern {
		return false
	}
	needsOrder := len(w.earlier) > 0 || w.skippable || !met.minus(w.checked).equal(met)
	needsExceptions := s.conditional() || !slices.Equal(exempt, lists.ExemptNetworks)
	zoneTaken := slices.ContainsFunc(lists.Lists, func(b *directoryv1.BlockList) bool { return strings.EqualFold(b.Zone, s.check.Zone) })
	if needsOrder || needsExceptions || zoneTaken {
		return false
	}
	lists.Lists = append(lists.Lists, &directoryv1.BlockList{Zone: s.check.Zone, Codes: s.check.Answers, Reply: s.check.Reply, DryRun: s.trial})
	w.spec.BlockLists = lists
	w.Converted(s.setting, "blockLists, which do not apply to clients that may relay")
	return true
}
