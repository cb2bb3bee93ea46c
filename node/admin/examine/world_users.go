package examine

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/node/mail"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

const (
	// mostUsers and usersFor bound one run, since each question costs the mailbox store a lookup.
	mostUsers = 1000
	usersFor  = 4 * time.Second
	// mostAskedAgain leaves most of a run to new mailboxes.
	mostAskedAgain = 100
)

// storeUsers asks the node's mailbox store for the mailboxes that have their home here.
func (w *world) storeUsers(ctx context.Context) []doctor.Finding {
	codes := []string{doctor.LMTPUser}
	store := w.exits()[0]
	if store.Hop.Kind != mail.HopLMTP {
		return skipAll(codes, "The node keeps no mailboxes in an LMTP server.")
	}
	users, total, err := w.someUsers()
	if err != nil {
		return undecided(codes, "The recipients cannot be read: "+err.Error()+".")
	}
	ctx, cancel := context.WithTimeout(ctx, usersFor)
	defer cancel()
	s := doctor.StoreUsers{Object: store.Object.String(), Host: store.Hop.Hosts[0], Unasked: total}
	for i, o := range w.Stages.Agent.CheckUsers(ctx, store.Hop, users) {
		s.Unasked--
		// A full mailbox (x.2.2) belongs to a known user.
		if full := o.Status.Subject == 2 && o.Status.Detail == 2; o.Result != mail.Delivered && !full {
			s.Refused = append(s.Refused, doctor.RefusedUser{Address: users[i].String(), Reply: o.Text, Permanent: o.Result == mail.Failed})
		}
	}
	if total > 0 && s.Unasked == total {
		return undecided(codes, "The mailbox store has not answered.")
	}
	found := doctor.JudgeStoreUsers(s)
	again := map[string]bool{}
	for _, u := range s.Refused[:min(len(s.Refused), mostAskedAgain)] { // in the order of the findings
		again[u.Address] = true
	}
	w.refusedUsers.Store(again)
	return found
}

// someUsers draws mailboxes at random, so that repeated runs reach those for which one run has no time.
// The mailboxes that were refused last time come first, or their findings would come and go by chance.
func (w *world) someUsers() (users []mail.Address, total int, err error) {
	refused, _ := w.refusedUsers.Load().(map[string]bool)
	var again []mail.Address
	err = w.Stages.Catalog.EachMailbox(w.self.Name, func(r *directoryv1.Recipient) {
		a := primaryAddress(r)
		if a.IsZero() || r.GetMailbox().GetForwardTo() != "" && !r.GetMailbox().GetDeliverAndForward() {
			return
		}
		if refused[a.String()] {
			again = append(again, a)
			return
		}
		total++
		i := rand.N(total)
		if len(users) < mostUsers {
			users = append(users, a)
			users[i], users[total-1] = a, users[i]
		} else if i < mostUsers {
			users[i] = a
		}
	})
	return append(again, users[:min(len(users), mostUsers-len(again))]...), total + len(again), err
}

// primaryAddress is the address that delivery names, with its capitals. It is zero if there is none.
func primaryAddress(r *directoryv1.Recipient) mail.Address {
	for _, written := range r.GetAddresses() {
		if typ, rest := directory.AddressType(written); typ == directory.TypeSMTP {
			a, _ := mail.ParseAddress(rest) // validated when it was written
			return a
		}
	}
	return mail.Address{}
}
