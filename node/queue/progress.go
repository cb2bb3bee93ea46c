package queue

import (
	"cmp"
	"slices"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/codec"
	"github.com/postroad/postroad/node/queue/ondisk"
	"github.com/postroad/postroad/node/queue/schedule"
	"github.com/postroad/postroad/store/spool"
)

// Progress encodes the state that the keeper of a second copy needs beside the envelope: the unsettled targets, as one
// [mail.Part] for each entry, with their holds and redirections and the delay notices already sent. It returns nil for a
// message without a plan. An attempt that settles no recipient does not change the encoding.
func Progress(st spool.Stored) ([]byte, error) {
	if st.Plan == nil {
		return nil, nil
	}
	m, err := decodeMessage(st)
	if err != nil {
		return nil, err
	}
	p := &mail.Progress{Planned: true, Parts: make([]mail.Part, 0, len(st.Entries))}
	for _, e := range st.Entries {
		key, err := ondisk.ParseName(e.Queue)
		if err != nil {
			return nil, err
		}
		tag, err := ondisk.DecodeTag(e.Tag, false)
		if err != nil {
			return nil, err
		}
		part := mail.Part{Standing: standingOf(m.env, key, tag)}
		if part.Indexes, err = targetsOf(schedule.Ref{Tag: e.Tag}, len(m.targets)); err != nil {
			return nil, err
		}
		part.Targets = make([]mail.Target, 0, len(part.Indexes))
		for _, i := range part.Indexes {
			t := m.targets[i]
			if t.Destination.Connector != key.Destination.Connector {
				t.Destination.Connector = key.Destination.Connector
				part.Connector = key.Destination.Connector
			}
			part.Targets = append(part.Targets, t)
		}
		p.Sender = cmp.Or(p.Sender, key.Class.Sender)
		p.Parts = append(p.Parts, part)
	}
	slices.SortFunc(p.Parts, func(a, b mail.Part) int { return a.Indexes[0] - b.Indexes[0] })
	return codec.EncodeProgress(p), nil
}

func standingOf(env *mail.Envelope, key ondisk.Key, t ondisk.Tag) mail.Standing {
	s := mail.Standing{
		Hold: key.Hold, Via: key.Via, Pinned: key.Via == "" && key.Redirected(), Paused: max(t.Created-env.Begins().UnixMilli(), 0),
		Notified: t.Notified, NotifiedLate: t.By == 0 && !env.DeliverBy.IsZero(),
		Exempt: t.Exempt, Caught: suspect(t.Note) && t.Attempts > 0, Unfiltered: t.Unfiltered, Released: t.Released, Excused: t.Excused,
	}
	if t.Note != nil {
		s.Note = mail.Note(*t.Note)
	}
	return s
}

// parts maps a target's address to its inherited state. The key "" has the part without targets, which applies to all other
// targets. progressOf makes such a part when no plan was inherited.
type parts map[string]*mail.Part

func partsOf(p *mail.Progress) parts {
	if p == nil {
		return nil
	}
	all := parts{}
	for i := range p.Parts {
		part := &p.Parts[i]
		if len(part.Targets) == 0 {
			all[""] = part
		}
		for _, t := range part.Targets {
			all[addressOf(t)] = part
		}
	}
	return all
}

func (p parts) of(t mail.Target) *mail.Part {
	if p == nil {
		return nil
	}
	return cmp.Or(p[addressOf(t)], p[""])
}

// inheritKey returns the queue for a target and the rule that applies, or nil. A hold or redirection inherited in part takes
// precedence over the holds and redirections of this node's rules.
func (pl *planner) inheritKey(key ondisk.Key, env *mail.Envelope, t mail.Target, part *mail.Part, d *details) (ondisk.Key, *Rule) {
	if part == nil {
		return pl.ruleSet.ruled(key, env, t, false, d)
	}
	key.Hold = part.Hold
	key, rule := pl.ruleSet.ruled(key, env, t, part.Exempt, d)
	redirects := rule != nil && rule.Action.Verb == VerbRedirect
	to := RouteOverride{Host: part.Via, Connector: part.Connector}
	if part.Pinned {
		to.Connector = cmp.Or(to.Connector, t.Destination.Connector)
	}
	if to.auto() || redirects && to.Host == "" && !part.Pinned { // a connector that only failover has chosen yields to a rule
		return key, rule
	}
	// The redirection is kept even if its connector is unreachable now, because that may end when the owner is back.
	key = key.WithByRule(key.ByRule() && key.Via == to.Host && key.Destination.Connector == to.Connector)
	key.Via = to.Host
	if key.Destination.Place == mail.PlaceForeign {
		key.Destination.Connector = to.Connector
		if part.Pinned {
			key = key.PinnedTo(to.Connector)
		}
	}
	if redirects {
		rule = nil
	}
	return key, rule
}

// inheritTag applies the inherited state to a new tag. The hold and the redirection belong to the key; see inheritKey.
func inheritTag(t ondisk.Tag, env *mail.Envelope, part *mail.Part) ondisk.Tag {
	if part == nil {
		return t
	}
	t.Created += part.Paused
	t.Notified = t.Notified || part.Notified
	t.Exempt = part.Exempt
	t.Unfiltered = part.Unfiltered
	t.Released = part.Released
	t.Excused = part.Excused
	if by := env.DeliverBy; !by.IsZero() && !by.Return {
		t.By = by.Deadline.UnixMilli()
		if part.NotifiedLate {
			t.By = 0
		}
	}
	if part.Hold != "" {
		note := ondisk.Note(part.Note)
		t.Note = &note
	}
	if part.Caught {
		t.Attempts = 1 // a thaw overrules a connector's filter only for an entry that has been attempted
	}
	return t
}
