package console

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/admin/verify"
	"github.com/postroad/postroad/node/admin/view"
	"github.com/postroad/postroad/node/authority/trust"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
	"github.com/postroad/postroad/store/directory"
)

func newAccount(name, password string) *directoryv1.Object {
	return &directoryv1.Object{Metadata: &directoryv1.Metadata{Name: name}, Spec: &directoryv1.Object_Account{Account: &directoryv1.Account{Password: password}}}
}

func (f *form) askAccount() string {
	return f.ask(field{Name: "account", Label: "Account", Path: "name", Required: true, Offers: offerAccounts, Example: "carla",
		Help: "The user name, or the person's name or mail address."})
}

// account finds an Account by its own name, or by the name or an address of its person. For a
// person who has none, it returns only the person.
func (f *form) account(typed string) (account, person *directoryv1.Object, err error) {
	if account, _, err = f.find(directory.Key{Kind: directory.KindAccount, Name: typed}); err != nil {
		return nil, nil, err
	}
	if account != nil {
		f.done = f.pageOfAccount(account)
		return account, nil, nil
	}
	if person, err = f.recipient("account", typed); person == nil {
		return nil, nil, err
	}
	f.done = recipientLink(person)
	known, err := f.r.belongings(directory.KindAccount, person)
	var names []string
	for _, o := range known {
		names = append(names, o.GetMetadata().GetName())
	}
	if len(names) > 1 {
		f.fail("account", "%s has several accounts: %s. Type the name of one.", person.GetMetadata().GetName(), someOf(names))
		return nil, nil, nil
	}
	if len(names) == 1 {
		account, _, err = f.find(directory.Key{Kind: directory.KindAccount, Name: names[0]})
	}
	return account, person, err
}

// pageOfAccount is the page of the account's person, or else the account's own.
func (f *form) pageOfAccount(account *directoryv1.Object) string {
	owner := directory.AccountOwner(account.GetMetadata().GetName(), account.GetAccount())
	name, _, _ := strings.Cut(owner, "@")
	person, _, _ := f.find(directory.Key{Kind: directory.KindRecipient, Name: name}) // the account's own page will do
	if person != nil && directory.OwnsAccount(person, account) {
		return recipientLink(person)
	}
	return objectLink(directory.KeyOf(account))
}

func setPassword(f *form) error {
	typed := f.askAccount()
	password := f.askPassword(field{Label: "New password", Required: true, Help: passwordHelp})
	if !f.ready() {
		return nil
	}
	o, person, err := f.account(typed)
	if err != nil || !f.ready() {
		return err
	}
	if o == nil {
		name := person.GetMetadata().GetName()
		ldap, _, err := f.find(directory.Key{Kind: directory.KindDirectorySource, Name: person.GetMetadata().GetSource().GetName()})
		if ldap != nil {
			f.fail("account", "%s comes from the LDAP directory %s, and has no password in Postroad. Set the password there.", name, ldap.GetMetadata().GetName())
		} else if person.GetRecipient().GetGroup() != nil {
			f.fail("account", "%s is a distribution group, which has no password. Give the name of a person.", name)
		}
		f.create(newAccount(name, password))
		f.say("%s has no account yet and gets one, to authenticate as %[1]s and send mail. A password in Dovecot stays as it is.", name)
		f.reason = "Set the password of " + name
		return err
	}
	if o, err = f.open("account", directory.KeyOf(o)); o == nil {
		return err
	}
	name := o.GetMetadata().GetName()
	o.GetAccount().Password = password
	f.change(o)
	f.say("%s authenticates with the new password. Connections that have authenticated with the old one are closed.", name)
	if o.GetAccount().GetDisabled() {
		f.say("The account stays locked. You can unlock it on the next page.")
		f.done = link("/tasks/unlock", "account", name)
	}
	f.reason = "Set the password of " + name
	return nil
}

// setLock plans a lock or its end, which even an account from a mounted file allows.
func (f *form) setLock(typed string, locked bool) (name string, err error) {
	o, person, err := f.account(typed)
	if err != nil || !f.ready() {
		return "", err
	}
	if o == nil {
		name = person.GetMetadata().GetName()
		where := "If Dovecot or an LDAP directory checks the password"
		if source := person.GetMetadata().GetSource().GetName(); source != "" {
			where = "The person is imported from " + source + ". If that LDAP directory checks the password"
		}
		f.fail("account", "%s has no account in Postroad. %s, lock or unlock the account there.", name, where)
		f.link("See or delete the queued mail of "+name,
			link("/queues/messages", "filter", equals(filter.Sender, directory.PrimaryKey(person.GetRecipient()))))
		return "", nil
	}
	name = o.GetMetadata().GetName()
	if locked && o.GetAccount().GetDisabled() {
		f.fail("account", "%s is locked already.", name)
		f.link("See or delete the queued mail of "+name, link("/queues/messages", "filter", equals(filter.Account, name)))
	}
	if keys := len(o.GetAccount().GetApiKeys()); keys > 0 && !locked {
		f.say("The lock also ends for the %s of %s. If a key may be stolen, an administrator must revoke it first.", syntax.Count(keys, "API key"), name)
	}
	o.GetAccount().Disabled = locked
	f.change(o)
	return name, nil
}

func equals(field filter.Field, text string) string {
	return filter.Compare{Field: field, Op: filter.Equal, Text: text}.String()
}

func unlockAccount(f *form) error {
	typed := f.askAccount()
	if !f.ready() {
		return nil
	}
	name, err := f.setLock(typed, false)
	f.say("%s can authenticate again with the password that was set last. If a stolen password has not been replaced yet, set a new one first.", name)
	f.reason = "Unlock " + name
	return err
}

func lockAccount(f *form) error {
	typed := f.askAccount()
	mayDelete := f.r.who.Role.Includes(trust.RoleOperator)
	purge := mayDelete && f.ask(field{Name: "delete", Label: "Also delete the queued mail that this account has sent", Check: true,
		Help: "Choose this if the password was stolen. Nobody gets a bounce, and the person's mailbox is not touched."}) != ""
	if !f.ready() {
		return nil
	}
	name, err := f.setLock(typed, true)
	if err != nil || !f.ready() {
		return err
	}
	f.say("%s can no longer authenticate to send mail, and open connections are closed. Mail for the person still arrives.", name)
	f.reason = "Lock " + name
	if !mayDelete {
		f.say("Mail that the account has already sent is still delivered. If the password was stolen, ask an operator or an administrator to delete it.")
		return nil
	}
	waiting, remarks := deleteMailOf(f.r, name, "dry run", true)
	if purge {
		f.say("The queued mail of the account is deleted, which an undo cannot take back. At present that is %s.", syntax.Count(waiting, "message"))
		f.then = func(revision int64) *content { return purgeLocked(f.r, name, f.Reason, revision) }
	} else if waiting > 0 {
		f.say("The queued mail of the account is still delivered. At present that is %s.", syntax.Count(waiting, "message"))
	}
	f.edit.Notes = append(f.edit.Notes, remarks...)
	return nil
}

// deleteMailOf deletes or counts the waiting mail of an account on all nodes. The remarks say what was missed.
func deleteMailOf(r *request, account, reason string, dryRun bool) (messages int64, remarks []string) {
	m, err := queuev1.NewQueueServiceClient(r.conn).Act(r.Context(), &queuev1.ActRequest{Action: queuev1.Action_ACTION_DELETE,
		OnMessages: true, AllNodes: true, Filter: equals(filter.Account, account), Reason: reason, DryRun: dryRun})
	if err != nil {
		return 0, []string{"The queued mail could not be reached: " + status.Convert(err).Message()}
	}
	for _, n := range m.GetResults() {
		messages += int64(n.GetMessages())
	}
	remarks = append(silence(m.GetMissing()), view.Exceptions(m)...)
	if err := verify.Unfinished(m); err != nil {
		remarks = append(remarks, err.Error())
	}
	return messages, remarks
}

// lockResult is the data of the page that follows a lock.
type lockResult struct {
	Revision               int64
	Account, Summary, Mail string
	Remarks                []string
}

// purgeLocked waits until the nodes know of the lock, because until then they accept more mail from
// the account. It goes on if the browser leaves, since the lock is made already.
func purgeLocked(r *request, account, reason string, revision int64) *content {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), queueActionWithin)
	defer cancel()
	r = r.within(ctx)
	informed := awaitRevision(r, revision)
	deleted, remarks := deleteMailOf(r, account, reason, false)
	if !informed {
		remarks = append(remarks, "Some nodes have not confirmed the lock yet, and may have accepted more mail. Check the queued mail again.")
	}
	return &content{title: "Account locked", template: "forms_locked", data: lockResult{Account: account, Revision: revision, Remarks: remarks,
		Summary: fmt.Sprintf("%s is locked, and %s deleted.", account, syntax.CountOf(deleted, "queued message was", "queued messages were")),
		Mail:    link("/queues/messages", "filter", equals(filter.Account, account))}}
}

// awaitRevision reports whether all nodes that answer use a revision within ten seconds.
func awaitRevision(r *request, revision int64) bool {
	ctx, cancel := context.WithTimeout(r.Context(), pageTimeout)
	defer cancel()
	for {
		m, err := nodev1.NewNodeServiceClient(r.conn).Nodes(ctx, &nodev1.NodesRequest{})
		if err != nil || !slices.ContainsFunc(m.GetNodes(), func(n *nodev1.StatusResponse) bool { return n.GetDirectoryRevision() < revision }) {
			return err == nil
		}
		select {
		case <-ctx.Done():
			return false
		case <-time.After(100 * time.Millisecond):
		}
	}
}
