package queue

import (
	"bytes"
	"slices"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/codec"
	"github.com/postroad/postroad/node/queue/ondisk"
	"github.com/postroad/postroad/node/queue/schedule"
)

// Mail gets the hold of a block when it is planned, when the block is added, and when another hold ends. Moving a long queue takes
// time, so each attempt and each expiration asks the blocks too.

// blockedText is all that an application learns of its block.
const blockedText = "its client is blocked"

// action returns the action that puts mail on the hold of the block.
func (b *ClientBlock) action(now int64) *Action {
	return &Action{Verb: VerbFreeze, Hold: b.hold(), Note: ondisk.Note{By: b.Note.By, Reason: b.Note.Reason, At: now}}
}

// event returns the tracking event for recipients that get the hold of the block.
func (b *ClientBlock) event(c *Config, env *mail.Envelope, recipients []string) mail.Event {
	e := eventOf(env, mail.EventFreeze, "ADMIN", c.Now())
	e.Recipients = recipients
	e.Detail = b.action(0).words(blockDetail(b.Name))
	return e
}

func blockDetail(name string) string { return "block " + name }

// reblock gives an entry whose hold has ended the hold of its client's block. It returns that block, or nil.
func (se *settler) reblock(k *ondisk.Key, t *ondisk.Tag, env *mail.Envelope) *ClientBlock {
	b := se.controlRecord.blocks().of(env)
	if b != nil {
		o := b.action(se.c.now())
		k.Hold, t.Note = o.Hold, &o.Note
	}
	return b
}

// checkBlock reports whether a message may be sent. Otherwise it gives the entries back, and has them held.
func (f *connection) checkBlock(d *delivery) bool {
	b := f.controlRecord.blocks().of(d.Envelope)
	if b != nil {
		f.giveBack(d, d.parts, b.action(f.c.now()))
	}
	return b == nil
}

// holdOverdue holds an entry of a blocked client in place of its expiration or its delay notice.
func (se *settler) holdOverdue(e schedule.Effect) (held bool) {
	blocks := se.controlRecord.blocks()
	if len(blocks) == 0 {
		return false
	}
	m, err := se.load(e.Ref.ID)
	if err != nil {
		return false
	}
	b := blocks.of(m.env)
	if b != nil {
		e.Action = b.action(se.c.now())
		se.perform(e)
	}
	return b != nil
}

// unblocked ends the hold of a block in the state that a keeper inherits. The keeper's planner then applies the rules and the blocks.
func unblocked(s mail.Standing, now int64) mail.Standing {
	if ondisk.BlockOf(s.Hold) != "" {
		s.Paused += max(now-s.Note.At, 0)
		s.Hold, s.Note = "", mail.Note{}
	}
	return s
}

// IsBlockedProgress reports whether a result of [Progress] has recipients that a block holds.
func IsBlockedProgress(progress []byte) bool {
	if !bytes.Contains(progress, []byte(ondisk.BlockHold(""))) { // saves decoding all other mail
		return false
	}
	p, err := codec.DecodeProgress(progress)
	return err == nil && slices.ContainsFunc(p.Parts, func(part mail.Part) bool { return ondisk.BlockOf(part.Hold) != "" })
}
