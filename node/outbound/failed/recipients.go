package failed

import (
	"slices"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/codes"
)

// mostMistyped is how many kept messages may be put down to their recipients. More than that suggest
// a fault, such as a lost list of recipients or a host that refuses everybody.
const mostMistyped = 20

// OnlyBadRecipients reports whether the store has a few messages, and each has failed only because
// an address does not exist or its mailbox is full or closed. It says no if it cannot tell.
func (s *Store) OnlyBadRecipients() bool {
	ids, err := s.IDs(mail.ID{})
	if err != nil {
		return false
	}
	read := 0
	for id := range ids {
		read++
		m, err := s.Load(id)
		if err != nil || read > mostMistyped || slices.ContainsFunc(m.Outcomes, mayBeOurFault) {
			return false
		}
	}
	return read > 0
}

func mayBeOurFault(o mail.Outcome) bool {
	expired := o.Status.Subject == 4 && o.Status.Detail == 7
	if o.Status.Class != 5 || expired {
		return true
	}
	meaning := codes.Read(mail.Reply{Code: 550, Status: o.Status, Lines: []string{o.Text}}, o.Command).Meaning()
	return !slices.Contains([]codes.Meaning{codes.NoRecipient, codes.MailboxFull, codes.MailboxClosed}, meaning)
}

// HasSuppressedBounce reports whether a message is kept whose bounce was suppressed. Of the messages from before the node's
// start it reads only the newest, which include all that [Store.OnlyBadRecipients] can excuse.
func (s *Store) HasSuppressedBounce() bool {
	if s.load() != nil { // Summary reports the error
		return false
	}
	s.mu.Lock()
	candidates := append([]entry{{id: s.lastSuppressed}}, s.index[max(0, len(s.index)-mostMistyped):]...)
	s.mu.Unlock()
	return slices.ContainsFunc(candidates, func(e entry) bool {
		m, err := s.Load(e.id)
		return err == nil && m.BounceSuppressed
	})
}
