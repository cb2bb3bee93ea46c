package categorize

import (
	"fmt"
	"slices"
	"strings"

	"github.com/postroad/postroad/node/mail"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// claim is what an envelope says of who sent it.
type claim struct {
	from    mail.Address
	account string
	local   bool
}

// author is who restrictions take the sender of a message for.
type author struct {
	key, untagged string // of the address; "" for the null reverse path
	recipient     string // name of who has it; "": nobody
	limits        *directoryv1.RecipientRestrictions
	proven        bool // it is more than the client's word
}

// author finds out who sent a message. An error is temporary.
func (c *Categorizer) author(env *mail.Envelope) (*author, error) {
	s := c.senders()
	who := claim{env.SentBy(), env.Account, env.Local}
	if a, ok := s.authors.get(who); ok {
		return a, nil
	}
	a, err := c.identify(who)
	if err != nil {
		return nil, fmt.Errorf("looking up the sender %s: %w", who.from, err)
	}
	s.authors.put(who, a)
	return a, nil
}

// identify believes the address, unless the account is known to be somebody else's: a user
// neither gains the rights of a colleague nor sheds his own limits by what he writes in MAIL.
func (c *Categorizer) identify(who claim) (_ *author, err error) {
	conf := c.dir.Config()
	a := &author{proven: who.local}
	var o *directory.Object
	if !who.from.IsZero() {
		a.key = who.from.Key()
		if o, a.untagged, err = conf.Holder(who.from, c.dir.Lookup); err != nil {
			return nil, err
		}
	}
	if who.account != "" {
		account, _ := conf.Account(who.account)
		own, err := directory.RecipientOfUser(who.account, account.Spec.GetRecipient(), c.dir.RecipientByName, c.dir.Lookup)
		if err != nil {
			return nil, err
		}
		if a.proven = sendsAs(account.Spec, a.key, o); !a.proven {
			if a.proven, err = c.sendsAsCompleted(conf, account.Spec, who.from); err != nil {
				return nil, err
			}
		}
		if own != nil && !a.proven && own.GetMetadata().GetName() != o.GetMetadata().GetName() {
			a.key = primary(own).Key()
			a.untagged = ""
		}
		if own != nil && (!a.proven || o == nil) {
			o = own
			a.proven = true
		}
	}
	// In a list the name of a group means its members, not whoever writes under its address.
	if a.proven || o.GetRecipient().GetGroup() == nil {
		a.recipient = o.GetMetadata().GetName()
	}
	a.limits = o.GetRecipient().GetRestrictions()
	return a, nil
}

// sendsAs says whether sendAs of an account has an address, or another one of its holder.
func sendsAs(account *directoryv1.Account, key string, holder *directory.Object) bool {
	return slices.ContainsFunc(account.GetSendAs(), func(text string) bool {
		e, err := directory.ParseSender(text)
		return err == nil && (covers(e, key) || slices.ContainsFunc(holder.GetRecipient().GetAddresses(), func(a string) bool {
			return covers(e, directory.AddressKey(a))
		}))
	})
}

// sendsAsCompleted says whether a server completes an entry of sendAs to the sender. Any server counts, because the
// message may have entered at another one.
func (c *Categorizer) sendsAsCompleted(conf *directory.Configuration, account *directoryv1.Account, from mail.Address) (bool, error) {
	for _, s := range conf.Servers() {
		if covered, err := conf.CoversCompleted(s.Name, account.GetSendAs(), from, c.dir.Lookup); covered || err != nil {
			return covered, err
		}
	}
	return false, nil
}

// covers says whether an entry of a list names an address or its domain.
func covers(e directory.Sender, key string) bool {
	switch e.Kind {
	case directory.SenderNull, directory.SenderAddress:
		return key == e.Value
	case directory.SenderDomain:
		return strings.HasSuffix(key, "@"+e.Value)
	case directory.SenderBelow:
		return strings.HasSuffix(key, "."+e.Value)
	}
	return false
}

// maxRecipients is the author's own limit; 0: the organisation's holds. A larger one is not
// for whoever claims the address.
func (a *author) maxRecipients(conf *directory.Configuration) int {
	own := int(a.limits.GetMaxRecipients())
	if own > 0 && !a.proven && own > directory.MaxRecipients(conf.Organization().Spec) {
		return 0
	}
	return own
}

// MaxRecipients is the limit that the sender of a message has in place of the organisation's; 0
// if there is none, or nobody can tell now.
func (c *Categorizer) MaxRecipients(env *mail.Envelope) int {
	a, err := c.author(env)
	if err != nil {
		return 0
	}
	return a.maxRecipients(c.dir.Config())
}

// Genuine says whether the reverse path of a message is known to be its sender's.
func (c *Categorizer) Genuine(env *mail.Envelope) bool {
	a, err := c.author(env)
	return err == nil && a.proven && a.key == env.From.Key()
}
