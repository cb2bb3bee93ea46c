package failed

import (
	"slices"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/codes"
)

// newestRead is how many of the records from before its start a node reads in any case.
const newestRead = 20

// OnlyBadRecipients reports whether the store has messages besides suspected spam, and each has failed only because an address
// does not exist or its mailbox is full or closed. It says no if it cannot tell. It reads each record once at most.
func (s *Store) OnlyBadRecipients() (only bool) {
	for e := range s.besidesSpam {
		if only = e.mistyped; !only {
			break
		}
	}
	return only
}

func isMistyped(m *Message) bool { return !slices.ContainsFunc(m.Outcomes, mayBeOurFault) }

func mayBeOurFault(o mail.Outcome) bool {
	expired := o.Status.Subject == 4 && o.Status.Detail == 7
	if o.Status.Class != 5 || expired {
		return true
	}
	meaning := codes.Read(mail.Reply{Code: 550, Status: o.Status, Lines: []string{o.Text}}, o.Command).Meaning()
	return !slices.Contains([]codes.Meaning{codes.NoRecipient, codes.MailboxFull, codes.MailboxClosed}, meaning)
}

// HasSuppressedBounce reports whether a message other than suspected spam is kept whose bounce was suppressed. Of the messages from
// before the node's start it knows the newest, and all that [Store.OnlyBadRecipients] has excused.
func (s *Store) HasSuppressedBounce() bool {
	s.readNewest()
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.ContainsFunc(s.index, func(e entry) bool { return e.suppressed && !e.spam })
}
