package judge

import (
	"cmp"
	"fmt"
	"strings"

	"google.golang.org/protobuf/proto"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// account allows every lock. A new password and the end of a lock are only for the account of an ordinary person.
func (d *helpDesk) account(ch directory.Change) error {
	before, after := ch.Before.GetAccount(), ch.After.GetAccount()
	key := ch.Key()
	setsPassword := !proto.Equal(before.GetKeys(), after.GetKeys())
	switch {
	case after == nil:
		return beyondHelpDesk("delete %s, only lock it", key)
	case before == nil:
		if why := d.whyNoNewAccount(ch.After); why != "" {
			return beyondHelpDesk("create %s, because %s", key, why)
		}
	case !differsOnlyIn(ch, "keys", "disabled"):
		return beyondHelpDesk("change more of %s than its password and its lock", key)
	case setsPassword && before.GetKeys() == nil:
		return beyondHelpDesk("give %s a password, because the account signs in without one", key)
	}
	if setsPassword {
		if why := cmp.Or(d.privilege(ch.After), d.whyAnySender()); why != "" {
			return beyondHelpDesk("set the password of %s, because %s", key, why)
		}
	}
	if before.GetDisabled() && !after.GetDisabled() {
		if why := cmp.Or(d.privilege(ch.After), d.whyLockStays(key)); why != "" {
			return beyondHelpDesk("unlock %s, because %s", key, why)
		}
	}
	return nil
}

// whyLockStays protects the lock of a mounted file, which is not applied again until it changes.
func (d *helpDesk) whyLockStays(account directory.Key) string {
	file, err := d.LockingFile(account)
	d.unread = cmp.Or(d.unread, err)
	if file == "" {
		return ""
	}
	return "the mounted file " + file + " disables it"
}

// whyNoNewAccount allows the first password of a person. An Account comes before LDAP and Dovecot, so it
// would also let in a person who is disabled there.
func (d *helpDesk) whyNoNewAccount(o *directory.Object) string {
	name := o.GetMetadata().GetName()
	person := d.named(name)
	primary, _ := directory.ReplyAddress(person)
	ours, _ := d.conf.Domain(primary.Domain)
	hasMailbox := person.GetRecipient().GetMailbox() != nil || directory.IsRelayRecipient(person.GetRecipient())
	source := directory.Key{Kind: directory.KindDirectorySource, Name: person.GetMetadata().GetSource().GetName()}
	switch other, exists := d.conf.Account(name); {
	case !isPlain(o, &directory.Object{Spec: &directoryv1.Object_Account{Account: &directoryv1.Account{Keys: o.GetAccount().GetKeys()}}}):
		return "it has more settings than a password"
	case exists:
		return "Account/" + other.Name + " has the same name"
	case !ours || !hasMailbox:
		return "no person of that name has a mailbox in your domains"
	case d.Config[source] != nil:
		return "the person's password is kept in the LDAP directory " + source.Name
	}
	for _, v := range d.conf.VirtualServers() {
		if a := v.Spec.GetAuthentication(); a.GetLdap() != nil || a.GetDovecotSocket() != "" {
			return "VirtualServer/" + v.Name + " leaves such passwords to Dovecot or an LDAP directory"
		}
	}
	return ""
}

// privilege says what an account may do beyond sending its own person's mail, or returns "".
func (d *helpDesk) privilege(o *directory.Object) string {
	name := o.GetMetadata().GetName()
	owners := d.ownersOf(o)
	if len(owners) > 1 {
		return fmt.Sprintf("the account belongs to both %s and %s", directory.KeyOf(owners[0]), directory.KeyOf(owners[1]))
	}
	person := cmp.Or(owners...)
	for _, entry := range o.GetAccount().GetSendAs() {
		if key := directory.PatternKey(entry); strings.HasPrefix(key, "@") || !directory.HasAddress(person.GetRecipient(), key) {
			return "the account may send as " + entry
		}
	}
	if person.GetRecipient().GetGroup() != nil {
		return "the account may send as the distribution group " + person.GetMetadata().GetName()
	}
	for _, address := range person.GetRecipient().GetAddresses() {
		if why := whyReserved(address); why != "" && !strings.HasPrefix(directory.AddressKey(address), "*@") { // a catch-all gives no right to send
			return "its person has an address that strangers trust: " + why
		}
	}
	if why := whyReserved(name); why != "" && strings.Contains(name, "@") { // it needs no recipient to send as its own name
		return "its name is an address that strangers trust: " + why
	}
	for _, c := range d.conf.SMTPConnectors() {
		if directory.IsTriggerAccount(c.Spec, name) {
			return "the account may fetch the mail of " + directory.KindSMTPConnector + "/" + c.Name
		}
	}
	if users := directory.Referrers(directory.KeyOf(o), d.Config); len(users) > 0 {
		return users[0].String() + " gives the account a right"
	}
	isPerson := func(user string) bool { return directory.IsCalled(o, user) || directory.IsCalled(person, user) }
	if signIn := d.conf.ConsoleAccess(isPerson); signIn.Name != "" {
		return "its person signs in to the web console by " + signIn.String()
	}
	return ""
}

// ownersOf returns the recipients to which a changed account belongs. No index finds a name in another letter case, so
// it reads all recipients, once for each case.
func (d *helpDesk) ownersOf(account *directory.Object) []*directory.Object {
	if d.owners == nil {
		d.owners = map[*directory.Object][]*directory.Object{}
		d.unread = cmp.Or(d.unread, d.Recipients.Each(func(recipient *directory.Object) {
			for _, ch := range d.Changes {
				if ch.After.GetAccount() != nil && directory.OwnsAccount(recipient, ch.After) {
					d.owners[ch.After] = append(d.owners[ch.After], recipient)
				}
			}
		}))
	}
	return d.owners[account]
}

// whyAnySender says where every account may send as others, or returns "".
func (d *helpDesk) whyAnySender() string {
	for _, v := range d.conf.VirtualServers() {
		takesPasswords := !v.Spec.GetAuthentication().GetNoBasic() || v.Spec.GetApi() != nil
		if takesPasswords && !directory.LimitsSenders(v.Spec.GetSenderPolicy()) {
			return fmt.Sprintf("senderPolicy.anyAddress of VirtualServer/%s lets every account send as others", v.Name)
		}
	}
	return ""
}
