package deliver

import (
	"slices"

	"github.com/postroad/postroad/node/mail"
)

// tagged reports whether RCPT names a target with its tag, as in "ada+shop@". An LMTP store files mail by
// the tag, and a node passes it on to its store. The tag is left out if it was refused, or would need
// SMTPUTF8.
func (s *session) tagged(d *delivery, target int) bool {
	tag := d.t.Targets[target].Tag
	return tag != "" && (s.lmtp || s.peer.node) && !d.untagged && (d.plan.utf8 || mail.Address{Local: tag}.IsASCII())
}

// refusesTag reports whether a refusal of RCPT may be due to the tag, as at a store with another
// delimiter. A 552 is about room, in the mailbox or in the transaction.
func (s *session) refusesTag(f *flight, target int, r *reply) bool {
	return r.class() == 5 && r.code != 552 && r.status.Subject <= 1 && s.tagged(f.d, target)
}

// retryUntagged takes a target out of its flight and leaves it to another connection, which
// names it without the tag. mu is held.
func (s *session) retryUntagged(f *flight, target int) {
	f.dropped = append(f.dropped, target)
	f.d.carried, f.d.tagRefused = true, true
}

// open lists the targets whose fate the flight decides. mu is held.
func (f *flight) open() []int {
	if len(f.dropped) == 0 {
		return f.targets
	}
	return slices.DeleteFunc(slices.Clone(f.targets), func(t int) bool { return slices.Contains(f.dropped, t) })
}
