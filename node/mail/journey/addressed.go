package journey

import (
	"cmp"
	"slices"

	"github.com/postroad/postroad/node/mail"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

// Addressed returns an outcome for each address that the sender gave, from the events of a message and their summary. The outcome
// of an alias or a distribution group has no event but for a status, because the addresses behind it are not the sender's business,
// and a reply could name them.
func Addressed(given []string, events []*trackingv1.Event, m *trackingv1.MessageSummary) []*trackingv1.Outcome {
	own := map[string]*trackingv1.Outcome{}
	for _, address := range given {
		own[keyOf(address)] = nil
	}
	stays := staysOf(events)
	var behind []*trackingv1.Outcome
	aliases := len(own)
	overlap := false
	for _, o := range m.GetOutcomes() {
		for _, address := range o.GetEvent().GetRecipients() {
			_, named := own[keyOf(address)]
			if named {
				own[keyOf(address)] = o
				aliases--
			}
			twice := named && mayBeBehindAlias(stays, address)
			overlap = overlap || twice || named && isReplaced(stays, address)
			if !named || twice {
				behind = append(behind, o)
			}
		}
	}
	// Tracking does not say which address is behind which alias. That is plain only if nothing else can have led to them.
	obscured := overlap || hasUnknown(own) || slices.ContainsFunc(stays, (*stay).obscuresAliases) || hasUnexplainedArrival(stays)
	plain := aliases == 1 && (len(own) == 1 || !obscured)
	ofAliases := aliasOutcome(behind, plain, m.GetGap())
	list := make([]*trackingv1.Outcome, len(given))
	for i, address := range given {
		list[i] = cmp.Or(own[keyOf(address)], ofAliases)
	}
	return list
}

// mayBeBehindAlias reports whether an address that the sender gave may also be reached through another address.
func mayBeBehindAlias(stays []*stay, address string) bool {
	return slices.ContainsFunc(stays, func(s *stay) bool {
		r := s.byKey[keyOf(address)]
		passedOn := s.arrival.GetSource() == mail.SourceRule || s.arrival.GetSource() == sourceCategorizer
		return r != nil && (s.overlaps || passedOn || s.arrival != nil && !r.arrived)
	})
}

// isReplaced reports whether a stay has resolved an address. Another copy of the message may still wait with that address.
func isReplaced(stays []*stay, address string) bool {
	return slices.ContainsFunc(stays, func(s *stay) bool {
		r := s.byKey[keyOf(address)]
		return r != nil && r.replaced
	})
}

// obscuresAliases reports whether the stay may have added recipients for a reason other than an alias or a group.
func (s *stay) obscuresAliases() bool {
	added := func(r *recipient) bool { return !r.arrived }
	return s.forwards || s.overlaps || !s.planned && slices.ContainsFunc(s.recipients, added)
}

// hasUnexplainedArrival reports whether a recipient has come from a node whose events do not name it, so that its cause is not known.
func hasUnexplainedArrival(stays []*stay) bool {
	named := map[[2]string]bool{}
	for _, s := range stays {
		for key := range s.byKey {
			named[[2]string{s.node, key}] = true
		}
	}
	for _, s := range stays {
		from := s.arrival.GetPeer()
		if s.isCopy() && !isName(from) {
			continue // a copy on the same node
		}
		for key, r := range s.byKey {
			if r.arrived && !s.isFirst() && !named[[2]string{from, key}] {
				return true
			}
		}
	}
	return false
}

func hasUnknown(outcomes map[string]*trackingv1.Outcome) bool {
	for _, o := range outcomes {
		if o.GetState() == trackingv1.State_STATE_UNKNOWN {
			return true
		}
	}
	return false
}

// aliasOutcome returns the outcome for the aliases of a message, given the outcomes behind them with the worst first. Unless it is
// plain that all are behind one alias, it says only what is true of all. gap is that of the whole message.
func aliasOutcome(behind []*trackingv1.Outcome, plain bool, gap *trackingv1.Gap) *trackingv1.Outcome {
	if gap != nil {
		return unknown(gap)
	}
	if len(behind) == 0 {
		return unknown(&trackingv1.Gap{Reason: trackingv1.GapReason_GAP_REASON_NO_RECORD})
	}
	worst := behind[0]
	status := worst.GetEvent().GetStatus()
	for _, o := range behind {
		switch {
		case plain:
		case o.GetState() != worst.GetState() && worst.GetState() != trackingv1.State_STATE_SENT: // only "delivered" is better than "sent"
			return unknown(cmp.Or(worst.GetGap(), &trackingv1.Gap{Reason: trackingv1.GapReason_GAP_REASON_AMBIGUOUS}))
		case o.GetEvent().GetStatus() != status:
			status = ""
		}
	}
	return &trackingv1.Outcome{State: worst.GetState(), Event: &trackingv1.Event{Status: status}, Gap: worst.GetGap()}
}

func unknown(gap *trackingv1.Gap) *trackingv1.Outcome {
	return &trackingv1.Outcome{State: trackingv1.State_STATE_UNKNOWN, Gap: gap}
}
