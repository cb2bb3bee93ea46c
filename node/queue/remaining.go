package queue

import (
	"errors"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/ondisk"
	"github.com/postroad/postroad/node/queue/schedule"
	"github.com/postroad/postroad/store/spool"
)

// Remaining has the recipients of a message that are still in the spool, with the addresses that tracking events have.
type Remaining struct {
	Waiting, Held []string
	// Damaged says that the message is unreadable or in quarantine, so the lists may lack recipients.
	Damaged bool
}

// Remaining returns nil if the spool does not have the message. It does not disturb the scheduler.
func (rd *reader) Remaining(id mail.ID) (*Remaining, error) {
	st, err := rd.c.Store.Load(spool.ID(id))
	switch {
	case errors.Is(err, spool.ErrNotFound):
		return nil, nil
	case unreadable(err):
		return &Remaining{Damaged: true}, nil
	case err != nil:
		return nil, err
	}
	read := rd.remainingPlanned
	if st.Plan == nil {
		read = rd.remainingUnrouted
	}
	left, err := read(st)
	if err != nil {
		return &Remaining{Damaged: true}, nil
	}
	note, _ := rd.c.Store.AsideNote(spool.ID(id)) // a message that is not in quarantine has none
	left.Damaged = len(note) > 0
	return left, nil
}

func (rd *reader) remainingUnrouted(st spool.Stored) (*Remaining, error) {
	env, recipients, err := Waiting(st)
	if err != nil {
		return nil, err
	}
	var addresses []string
	for _, r := range recipients {
		addresses = append(addresses, r.Address.String())
	}
	if rd.controlRecord.unroutedAction(env.ID).Note.At != 0 {
		return &Remaining{Held: addresses}, nil
	}
	return &Remaining{Waiting: addresses}, nil
}

func (rd *reader) remainingPlanned(st spool.Stored) (*Remaining, error) {
	m, err := decodeMessage(st)
	if err != nil {
		return nil, err
	}
	left := &Remaining{}
	for _, e := range st.Entries {
		key, err := ondisk.ParseName(e.Queue)
		if err != nil {
			return nil, err
		}
		targets, err := targetsOf(schedule.Ref{Tag: e.Tag}, len(m.targets))
		if err != nil {
			return nil, err
		}
		if key.Hold != "" {
			left.Held = append(left.Held, shown(m, targets)...)
		} else {
			left.Waiting = append(left.Waiting, shown(m, targets)...)
		}
	}
	return left, nil
}
