package secondcopy

import (
	"errors"
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/codec"
	"github.com/postroad/postroad/node/secondcopy/custody"
	"github.com/postroad/postroad/store/spool"
)

// Store wraps the spool for the pipeline's stages, so that their writes also reach the keepers.
type Store struct {
	*spool.Spool
	o *owner
}

func (o *owner) Store() Store { return Store{o.c.Spool, o} }

// Admits reports whether a virtual server may start receiving a message. It may not if it requires a
// copy and no keeper is available.
func (o *owner) Admits(virtualServer mail.GUID) bool {
	yes := o.WouldAdmit(virtualServer)
	if !yes {
		o.refused.Add(1)
	}
	return yes
}

// WouldAdmit is Admits for a caller that has no message, so no refusal is counted.
func (o *owner) WouldAdmit(virtualServer mail.GUID) (yes bool) {
	if !o.settings.Load().mode(virtualServer).required {
		return true
	}
	o.change(func() { yes = o.core.Available() })
	return yes
}

// copyTimeout is how long a client waits for the copy: long enough for two keepers to stall, plus time for the transfer.
func copyTimeout(size int64) time.Duration {
	return min(5*time.Second+time.Duration(size>>20)*time.Second, 30*time.Second)
}

// Accept stores the messages of one transaction, and waits for their copies.
// Errors: those of the spool, mail.ErrNoSecondCopy.
func (s Store) Accept(msgs ...spool.Incoming) error {
	set := s.o.settings.Load()
	if set.modes != nil && len(msgs) > 0 {
		if e := envelopeOf(msgs[0].Envelope); set.mode(e.VirtualServer).wanted {
			return s.acceptTwice(msgs, e, set)
		}
	}
	err := s.Spool.Accept(msgs...)
	if err == nil {
		s.catchUp(msgs, set)
	}
	return err
}

// catchUp applies settings that changed while the messages were being written.
func (s Store) catchUp(msgs []spool.Incoming, before *settings) {
	if s.o.settings.Load() != before {
		for _, m := range msgs {
			s.o.review(m.ID, m.Envelope, custody.Late)
		}
	}
}

// acceptTwice stores messages locally and then waits for their copies. If a required copy fails, it
// deletes the messages again.
func (s Store) acceptTwice(msgs []spool.Incoming, e *mail.Envelope, set *settings) error {
	required := set.mode(e.VirtualServer).required && !(madeHere(e) && e.FromNode.IsZero())
	if required && !s.o.Admits(e.VirtualServer) {
		return mail.ErrNoSecondCopy
	}
	if err := s.AcceptMarked(msgs...); err != nil {
		return err
	}
	if !s.o.await(msgs, e) {
		if required {
			return s.withdraw(msgs)
		}
		s.o.acceptedWithout.Add(int64(len(msgs)))
	}
	s.catchUp(msgs, set)
	return nil
}

func (s Store) withdraw(msgs []spool.Incoming) error {
	s.o.refused.Add(1)
	err := mail.ErrNoSecondCopy
	for _, m := range msgs {
		undo := make([]spool.Note, len(m.Notes)) // the client is refused, so no note may say that the message was accepted
		for i, n := range m.Notes {
			undo[i].Key = n.Key
		}
		err = errors.Join(err, s.End(m.ID, spool.Withdrawn, nil, undo))
	}
	return err
}

// await waits for the copies, and reports whether all were stored in time.
func (o *owner) await(msgs []spool.Incoming, e *mail.Envelope) bool {
	answers := make([]chan struct{}, len(msgs))
	o.change(func() {
		for i, m := range msgs {
			answers[i] = make(chan struct{})
			o.waiting[mail.ID(m.ID)] = &awaited{answers[i], m.Envelope, e.VirtualServer}
			o.core.Add(mail.ID(m.ID), custody.Awaited)
			o.answerIfKept(mail.ID(m.ID)) // reviewAll may have been faster
		}
	})
	late := time.NewTimer(copyTimeout(e.Size))
	defer late.Stop()
	for _, answer := range answers {
		select {
		case <-answer:
		case <-late.C:
			late.Reset(0)
		}
	}
	all := true
	o.change(func() {
		for _, m := range msgs {
			id := mail.ID(m.ID)
			o.answer(id)
			if keeper, wanted := o.core.KeeperOf(id); wanted && keeper.IsZero() {
				o.core.ClientStoppedWaiting(id)
				all = false
			}
		}
	})
	return all
}

// expect must be called before a write that creates children of a message. It reports whether they need
// copies. That cannot be asked afterwards, when another goroutine may have reported the parent as finished.
func (o *owner) expect(parent spool.ID, children []spool.Incoming) (wanted bool) {
	if len(children) == 0 || !o.used.Load() {
		return false
	}
	o.change(func() {
		_, wanted = o.core.KeeperOf(mail.ID(parent))
		for _, c := range children {
			o.core.Expect(mail.ID(parent), mail.ID(c.ID))
		}
	})
	return wanted
}

// stepped tells the core the result of a write that changed a message and may have created children.
func (o *owner) stepped(id spool.ID, children []spool.Incoming, wanted, finished bool, err error) {
	if !o.used.Load() {
		return
	}
	o.change(func() {
		_, wantedNow := o.core.KeeperOf(mail.ID(id))
		for _, c := range children {
			if err == nil && (wanted || wantedNow) {
				o.core.Add(mail.ID(c.ID), custody.Late)
			} else if !errors.Is(err, spool.ErrFailed) { // after ErrFailed the child may or may not be on disk, so the parent's copy stays
				o.core.Finished(mail.ID(c.ID))
			}
		}
		if finished && err == nil {
			o.core.Finished(mail.ID(id))
			o.answer(mail.ID(id))
		} else {
			o.core.Changed(mail.ID(id))
		}
	})
}

// Plan wraps Spool.Plan. A plan without postings or reports is not sent, because a keeper would compute the same plan.
// That of blocked mail is sent, so that the keeper leaves the copy out of its back pressure.
func (s Store) Plan(id spool.ID, plan []byte, entries []spool.Entry, posts []spool.Posting, notes []spool.Note, reports ...spool.Incoming) error {
	wanted := s.o.expect(id, reports)
	err := s.Spool.Plan(id, plan, entries, posts, notes, reports...)
	if len(posts)+len(reports) > 0 || s.o.c.BlockedPlan != nil && s.o.c.BlockedPlan(entries) {
		s.o.stepped(id, reports, wanted, false, err)
	}
	return err
}

// Settle wraps Spool.Settle.
func (s Store) Settle(list ...spool.Settlement) ([]bool, error) {
	wanted := make([]bool, len(list))
	for i := range list {
		wanted[i] = s.o.expect(list[i].ID, list[i].Reports)
	}
	finished, err := s.Spool.Settle(list...)
	for i := range list {
		s.o.stepped(list[i].ID, list[i].Reports, wanted[i], err == nil && finished[i], err)
	}
	return finished, err
}

// End wraps Spool.End.
func (s Store) End(id spool.ID, line spool.Line, posts []spool.Posting, notes []spool.Note, reports ...spool.Incoming) error {
	wanted := s.o.expect(id, reports)
	err := s.Spool.End(id, line, posts, notes, reports...)
	s.o.stepped(id, reports, wanted, true, err)
	return err
}

// Remove wraps Spool.Remove.
func (s Store) Remove(id spool.ID, reports ...spool.Incoming) error {
	return s.End(id, spool.Deleted, nil, nil, reports...)
}

// SetAside wraps Spool.SetAside. The keeper of a damaged message takes it over.
func (s Store) SetAside(id spool.ID, note []byte, entries ...spool.Entry) error {
	err := s.Spool.SetAside(id, note, entries...)
	if err == nil {
		s.o.setAside(id, note)
	}
	return err
}

func (o *owner) setAside(id spool.ID, note []byte) {
	if d, _ := codec.DecodeDamage(note); !d.Crashed { // a message that caused a crash here would cause one on the keeper too
		o.change(func() { o.core.Damaged(mail.ID(id)) })
	}
}

// Release wraps Spool.Release.
func (s Store) Release(id spool.ID) ([]spool.Entry, bool, error) {
	s.o.change(func() { s.o.core.Readable(mail.ID(id)) })
	return s.Spool.Release(id)
}

// SetControl wraps Spool.SetControl, and has the new orders sent to the keepers.
func (s Store) SetControl(b []byte) error {
	defer s.o.orders.Add(1)
	return s.Spool.SetControl(b)
}
