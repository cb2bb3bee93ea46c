package queue

import (
	"cmp"
	"slices"
	"strings"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/ondisk"
	"github.com/postroad/postroad/node/queue/schedule"
	"github.com/postroad/postroad/store/spool"
)

// Freezes are the administrators' freezes in the control record of a spool that is read without its node.
type Freezes struct{ orders ownerOrders }

// FreezesOf takes the result of [spool.Spool.Control].
func FreezesOf(record []byte, err error) Freezes {
	data, undecoded := decodeControl(record)
	return Freezes{ownerOrders{controlData: data, err: cmp.Or(err, undecoded)}}
}

// Export is [Waiting] for a message that another spool will get. If an administrator has frozen any of its recipients, the whole
// message is quarantined, because that is the only hold which every version reads from an exported file. The holds of rules are
// left out, because the importing node applies the rules again.
func (f Freezes) Export(st spool.Stored) (*mail.Envelope, []mail.Recipient, error) {
	env, to, err := Waiting(st)
	if err != nil {
		return nil, nil, err
	}
	note, err := f.of(env, st)
	if err != nil {
		return nil, nil, err
	}
	if note != nil {
		env.Quarantine = join(env.Quarantine, "before its export, "+note.Text())
	}
	return env, to, nil
}

// of returns a freeze that stops a message, or nil. In doubt the message is frozen, because mail that was sent cannot be recalled.
func (f Freezes) of(env *mail.Envelope, st spool.Stored) (*ondisk.Note, error) {
	if f.orders.err != nil {
		return &ondisk.Note{Reason: "the spool's record of frozen mail could not be read"}, nil
	}
	if b := f.orders.Blocks.of(env); b != nil {
		return &b.Note, nil
	}
	if st.Plan == nil {
		return f.beforeRouting(env), nil
	}
	note := noteOfFreeze(f.orders.inFlight(mail.Standing{}, env.ID, -1))
	for _, e := range st.Entries {
		key, err := ondisk.ParseName(e.Queue)
		if err != nil {
			return nil, err
		}
		tag, err := ondisk.DecodeTag(e.Tag, true)
		if err != nil {
			return nil, err
		}
		note = cmp.Or(note, noteOfFreeze(standingOf(env, key, tag)), f.ofQueue(e.Queue, key))
	}
	return note, nil
}

// noteOfFreeze returns the note of a freeze by an administrator, or nil.
func noteOfFreeze(s mail.Standing) *ondisk.Note {
	if note := ondisk.Note(s.Note); s.Hold == ondisk.HoldByHand && !suspect(&note) {
		return &note
	}
	return nil
}

// beforeRouting cannot know the queues that a message would enter, so every frozen queue counts.
func (f Freezes) beforeRouting(env *mail.Envelope) *ondisk.Note {
	o := &f.orders
	note := cmp.Or(noteOfFreeze(o.unrouted(mail.Standing{}, env.ID)), o.stage(env))
	if env.Inherited != nil {
		for _, part := range env.Inherited.Parts {
			note = cmp.Or(note, noteOfFreeze(part.Standing))
		}
	}
	for _, p := range o.Patterns {
		note = cmp.Or(note, &p.Note)
	}
	for _, n := range o.Frozen {
		note = cmp.Or(note, &n)
	}
	return cmp.Or(note, o.Outbound)
}

func (f Freezes) ofQueue(name string, key ondisk.Key) *ondisk.Note {
	o := &f.orders
	if n, ok := o.Frozen[name]; ok {
		return &n
	}
	if i := slices.IndexFunc(o.Patterns, func(p schedule.FreezePattern) bool { return mayMatch(p.Pattern, key) }); i >= 0 {
		return &o.Patterns[i].Note
	}
	if staysHere(key) {
		return nil
	}
	return o.Outbound
}

func staysHere(key ondisk.Key) bool { return key.Destination.Place == mail.PlaceLocal && key.Via == "" }

// mayMatch ignores the parts of a pattern that only the configuration could judge: the route, and the names of servers and connectors.
func mayMatch(p schedule.QueuePattern, key ondisk.Key) bool {
	d := key.Destination
	switch {
	case p.Kind == schedule.IDLocal && !staysHere(key), p.Kind == schedule.IDDeferred && !key.Held:
		return false
	case p.Connector != "" && staysHere(key):
		return false
	case d.Place == mail.PlaceServer:
		return !strings.Contains(p.Destination, ":") // "SMTP:example.com" is no server
	}
	d.Connector = mail.GUID{}
	destination, _, _ := strings.Cut(p.Destination, " over ")
	return schedule.QueuePattern{Destination: destination}.Match(d, d.String(), mail.Hop{})
}
