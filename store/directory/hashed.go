package directory

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strings"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// hashedType makes a hash an address of a type of its own, which is indexed like any other.
const hashedType = "hashed:"

// HashAddress is what a server with hashedRecipients has in place of an [AddressKey]. The salt is
// the GUID of that server.
func HashAddress(salt, key string) string {
	h := hmac.New(sha256.New, []byte(salt))
	h.Write([]byte(key))
	return hashedType + hex.EncodeToString(h.Sum(nil)[:16])
}

// Hashed is all that such a server learns of a recipient, whose GUID stands for its name. Followers
// keep a sum of it (see [Mark]): what it gives for a stored object must stay the same.
func Hashed(salt string, o *Object) *Object {
	from := o.GetRecipient()
	to := &directoryv1.Recipient{}
	for _, a := range from.GetAddresses() {
		to.Addresses = append(to.Addresses, HashAddress(salt, AddressKey(a)))
	}
	slices.Sort(to.Addresses)
	switch {
	case from.GetMailbox() != nil:
		to.Type = &directoryv1.Recipient_Mailbox{Mailbox: &directoryv1.Mailbox{HomeServer: from.GetMailbox().GetHomeServer()}}
	case from.GetContact() != nil:
		to.Type = &directoryv1.Recipient_Contact{Contact: &directoryv1.Contact{MailHost: from.GetContact().GetMailHost()}}
	default:
		to.Type = &directoryv1.Recipient_Group{Group: &directoryv1.DistributionGroup{}}
	}
	if r := from.GetRestrictions(); r != nil {
		to.Restrictions = &directoryv1.RecipientRestrictions{
			AuthenticatedSendersOnly: r.GetAuthenticatedSendersOnly(), MaxReceiveSize: r.GetMaxReceiveSize(),
			MaxSendSize: r.GetMaxSendSize(), MaxRecipients: r.GetMaxRecipients(),
		}
	}
	guid := o.GetMetadata().GetGuid()
	return &Object{
		Metadata: &directoryv1.Metadata{Kind: KindRecipient, Name: guid, Guid: guid},
		Spec:     &directoryv1.Object_Recipient{Recipient: to},
	}
}

// IsHashed says whether [Hashed] has made an object.
func IsHashed(o *Object) bool {
	a := o.GetRecipient().GetAddresses()
	return len(a) > 0 && strings.HasPrefix(a[0], hashedType) && o.GetMetadata().GetName() == o.GetMetadata().GetGuid()
}

// needsDetails refuses a server with hashedRecipients for work that it cannot do.
func (c *checker) needsDetails(field, work string, servers ...string) {
	for _, name := range servers {
		if c.servers[name].GetHashedRecipients() {
			c.failf(field, "Server/%s has hashedRecipients, so it cannot %s; name a server inside", name, work)
		}
	}
}

// hashedServer checks that somebody is left to hand mail to.
func (c *checker) hashedServer(s *directoryv1.Server) {
	if !s.GetHashedRecipients() {
		return
	}
	for _, other := range c.servers {
		if !other.GetHashedRecipients() {
			return
		}
	}
	c.failf("hashedRecipients", "is set on every server, so none could resolve a recipient; leave it out on those inside")
}

// PresumedSender gives the entries of sender lists that are taken to name a hashed recipient, whose
// name and groups are not known. They let it pass between routing groups and over the connector
// that a server inside has chosen, and keep it off others that reject somebody.
func (c *Configuration) PresumedSender(chosen GUID) []uint64 {
	var accepts [][]uint64
	var ids, never []uint64
	note := func(r *directoryv1.Restrictions, passes bool) {
		rejected := recipientIDs(r.GetRejectFrom())
		if passes {
			accepts = append(accepts, recipientIDs(r.GetAcceptFrom()))
			never = append(never, rejected...)
		} else {
			ids = append(ids, rejected...)
		}
	}
	for _, r := range c.rgcs.list {
		note(r.Spec.GetRestrictions(), true)
	}
	for _, s := range c.smtpConnectors.list {
		note(s.Spec.GetRestrictions(), s.GUID == chosen || len(s.Spec.GetConnectedGroups()) > 0)
	}
	for _, f := range c.foreign.list {
		note(f.Spec.GetRestrictions(), f.GUID == chosen)
	}
	barred := func(id uint64) bool { return slices.Contains(never, id) }
	ids = slices.DeleteFunc(ids, barred)
	for _, list := range accepts {
		if len(list) > 0 { // one is enough, and better one that nobody on the way rejects
			ids = append(ids, list[max(0, slices.IndexFunc(list, func(id uint64) bool { return !barred(id) }))])
		}
	}
	return ids
}

func recipientIDs(list []string) (ids []uint64) {
	for _, e := range senders(list) {
		if e.Kind == SenderRecipient {
			ids = append(ids, e.ID())
		}
	}
	return ids
}
