package doctor

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/postroad/postroad/internal/syntax"
)

// StoreUsers is how a node's mailbox store has answered for the mailboxes of that node.
type StoreUsers struct {
	Object, Host string
	Refused      []RefusedUser
	// Unasked counts the mailboxes without an answer.
	Unasked int
}

// RefusedUser is a mailbox for which the store takes no mail.
type RefusedUser struct {
	Address, Reply string
	Permanent      bool
}

// JudgeStoreUsers judges the check LMTPUser.
func JudgeStoreUsers(s StoreUsers) (found []Finding) {
	slices.SortFunc(s.Refused, func(a, b RefusedUser) int { return cmp.Compare(a.Address, b.Address) })
	for _, u := range s.Refused {
		f := Finding{Code: LMTPUser, Result: Warn, Object: u.Address,
			Text: fmt.Sprintf("The mailbox store %s defers mail for this mailbox: %.200q.", s.Host, u.Reply),
			Cure: "Read the log of the mailbox store, and check its user database."}
		if u.Permanent {
			f.Result = Fail
			f.Text = fmt.Sprintf("Mail for this mailbox is accepted and then bounces, because the mailbox store %s refuses it: %.200q.", s.Host, u.Reply)
			const add = "Add the user to the mailbox store under this address, or delete the Recipient."
			f.InImage = advise(add)
			f.Cure = add + " This command shows whether Dovecot knows the user."
			f.Paste = "doveadm user " + shellWord(u.Address)
		}
		found = append(found, f)
	}
	found = Shortened(found)
	if s.Unasked > 0 {
		found = append(found, Finding{Code: LMTPUser, Result: Skip, Object: s.Object,
			Text: fmt.Sprintf("The mailbox store has not answered for %s. Each run asks for a random choice of them.", syntax.Count(s.Unasked, "recipient"))})
	}
	return found
}
