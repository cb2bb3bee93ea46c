package queue

import (
	"fmt"
	"strings"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/codec"
	"github.com/postroad/postroad/node/queue/ondisk"
	"github.com/postroad/postroad/store/spool"
)

// Waiting returns the envelope of a stored message and its unsettled recipients, for tools that read a spool without its
// node. If the message has a plan, these are its resolved recipients. The envelope's Resolved, Derived and Quarantine are
// updated to match.
func Waiting(st spool.Stored) (*mail.Envelope, []mail.Recipient, error) {
	if st.Plan == nil {
		env, err := codec.DecodeEnvelope(st.Envelope)
		if err != nil {
			return nil, nil, err
		}
		env.Derived = env.Derived || env.Inherited.HasPlan()
		return env, env.Recipients, nil
	}
	m, err := decodeMessage(st)
	if err != nil {
		return nil, nil, err
	}
	m.env.Resolved = true
	m.env.Derived = true
	m.env.Quarantine = ""
	open := make([]bool, len(m.targets))
	for _, e := range st.Entries {
		t, err := ondisk.DecodeTag(e.Tag, true)
		if err != nil {
			return nil, nil, err
		}
		if suspect(t.Note) && !strings.Contains(m.env.Quarantine, t.Note.Reason) {
			m.env.Quarantine = join(m.env.Quarantine, t.Note.Reason)
		}
		if t.Targets == nil {
			for i := range open {
				open[i] = true
			}
		}
		for _, i := range t.Targets {
			if i >= len(open) {
				return nil, nil, fmt.Errorf("plan: %w: an entry stands for target %d of %d", codec.ErrCorrupt, i, len(open))
			}
			open[i] = true
		}
	}
	var to []mail.Recipient
	for i, t := range m.targets {
		if open[i] {
			to = append(to, recipientOf(m.env, t))
			m.env.Resolved = m.env.Resolved && !t.Destination.Inside() && t.Foreign == ""
		}
	}
	return m.env, to, nil
}

func recipientOf(env *mail.Envelope, t mail.Target) mail.Recipient {
	r := env.RecipientFor(t)
	r.Original, r.Notify = t.Original, t.Notify
	if t.Foreign != "" {
		r.Address = env.Recipients[t.Recipient].Address // the directory finds the foreign address again
	}
	return r
}
