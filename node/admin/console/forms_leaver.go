package console

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/node/admin/client"
	"github.com/postroad/postroad/node/admin/view"
	"github.com/postroad/postroad/node/authority/trust"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/layout"
)

// handleLeaver deletes nothing, so that the task is one revision, which one undo takes back.
func handleLeaver(f *form) error {
	typed := f.ask(field{Name: "person", Label: "Person", Required: true, Offers: offerPeople, Example: "Carla Corti", Help: "The name or any address."})
	successor := ""
	if f.r.who.Role.Includes(trust.RoleAdmin) { // a forward hands the mail to somebody else
		successor = f.ask(field{Name: "forward", Label: "Forward new mail to", Path: "mailbox.forwardTo", Offers: offerRecipients,
			Help: "A colleague or a distribution group. If the field is empty, mail arrives as before."})
	}
	if !f.ready() {
		return nil
	}
	person, err := f.recipient("person", typed)
	if person == nil {
		return err
	}
	name := person.GetMetadata().GetName()
	if isGroup(person) {
		f.fail("person", "%s is a distribution group. Give the name of a person.", name)
		return nil
	}
	f.reason = calledBy(person) + " has left"
	if err := cmp.Or(f.lockAccountsOf(person), f.leaveGroups(person), f.forwardMail(person, successor), f.warnOfDuties(person)); err != nil {
		return err
	}
	if len(f.edit.Put) == 0 && !f.Faulty() {
		f.fail("person", "Postroad has nothing to change for %s.\n%s", calledBy(person), strings.Join(slices.Concat(f.Outcome, f.edit.Notes), "\n"))
	}
	f.done = recipientLink(person)
	return nil
}

// warn names something that the task leaves undone.
func (f *form) warn(format string, args ...any) {
	f.edit.Notes = append(f.edit.Notes, fmt.Sprintf(format, args...))
}

func (f *form) lockAccountsOf(person *directoryv1.Object) error {
	known, err := f.r.belongings(directory.KindAccount, person)
	if err != nil {
		return err
	}
	for _, k := range known {
		o, _, err := f.find(directory.KeyOf(k)) // even an account from a mounted file may be locked
		switch {
		case err != nil:
			return err
		case o == nil:
		case o.GetAccount().GetDisabled():
			f.say("The account %s is locked already.", o.GetMetadata().GetName())
		default:
			o.GetAccount().Disabled = true
			f.change(o)
			f.say("The account %s can no longer authenticate, and its open connections are closed.", o.GetMetadata().GetName())
		}
	}
	if len(known) == 0 {
		f.say("%s has no account in Postroad.", calledBy(person))
	}
	f.warn("Postroad cannot lock the person's account in %s. Do that there, or the person can still read mail, and may be able to send it.",
		cmp.Or(person.GetMetadata().GetSource().GetName(), "Dovecot, in an LDAP directory or at a provider"))
	return nil
}

func (f *form) leaveGroups(person *directoryv1.Object) error {
	known, err := f.r.belongings(directory.KindRecipient, person)
	if err != nil {
		return err
	}
	var planned []*directoryv1.Object
	files := map[*directoryv1.Object]*directoryv1.File{}
	for _, k := range known {
		if len(planned) == maxMemberChanges {
			f.warn("One change ends at most %d memberships. Repeat the task for the others.", maxMemberChanges)
			break
		}
		group, file, err := f.find(directory.KeyOf(k))
		if err != nil {
			return err
		}
		if isGroup(group) && f.leaveGroup(person, group, file) {
			planned = append(planned, group)
			files[group] = file
		}
	}
	refusals := map[*directoryv1.Object]string{}
	if f.r.who.Role == trust.RoleHelpDesk {
		if err := f.findRefusals(planned, refusals); err != nil {
			return err
		}
	}
	var left, kept []string
	for _, group := range planned {
		name, g := group.GetMetadata().GetName(), group.GetRecipient().GetGroup()
		if why, refused := refusals[group]; refused {
			f.warn("%s stays in %s: %s.", person.GetMetadata().GetName(), name, why)
			kept = append(kept, name)
			continue
		}
		if files[group] != nil {
			f.warn("%s: %s", directory.KeyOf(group), view.ComesFrom(directory.KindRecipient, files[group]))
		}
		if len(g.GetMembers()) == 0 && g.GetFilter() == "" {
			f.warn("%s then has no members, so its mail bounces. Give the group another member.", name)
		}
		f.change(group)
		left = append(left, name)
	}
	if len(left) > 0 {
		f.say("%s is taken out of these distribution groups: %s.", calledBy(person), view.Some(left, ", "))
	}
	if len(kept) > 0 { // the history then shows an administrator what is left to do
		f.reason += ", and stays in " + view.Some(kept, ", ")
	}
	return nil
}

// findRefusals notes why a member of etcd would refuse the help desk each of some changes. A dry run names only
// its first refusal, and makes the member read all recipients, so refused changes are tried again by halves.
func (f *form) findRefusals(changed []*directoryv1.Object, refusals map[*directoryv1.Object]string) error {
	_, err := client.Edit(f.r.Context(), changeTimeout, f.r.conn, layout.Edit{Put: changed}, "", true)
	if status.Code(err) != codes.PermissionDenied {
		return err
	}
	if len(changed) == 1 {
		refusals[changed[0]] = status.Convert(err).Message()
		return nil
	}
	half := len(changed) / 2
	return cmp.Or(f.findRefusals(changed[:half], refusals), f.findRefusals(changed[half:], refusals))
}

// leaveGroup takes a person off the list of a group's members, or reports false if that cannot be done here.
func (f *form) leaveGroup(person, group *directoryv1.Object, file *directoryv1.File) bool {
	name, groupName, g := person.GetMetadata().GetName(), group.GetMetadata().GetName(), group.GetRecipient().GetGroup()
	if query, err := directory.ParseQuery(g.GetFilter()); g.GetFilter() != "" && (err != nil || query.Fits(person)) {
		f.warn("%s stays in %s, whose filter “%s” selects the person.", name, groupName, g.GetFilter())
	}
	switch source := importedFrom(group, "group.members="+name); {
	case !slices.Contains(g.GetMembers(), name):
		return false
	case source != "":
		f.warn("%s stays in %s, because that membership is imported from %s. Remove it there.", name, groupName, source)
		return false
	case file.GetMounted():
		f.warn("%s stays in %s, which comes from the mounted file %s. Remove the name there.", name, groupName, file.GetName())
		return false
	}
	g.Members = slices.DeleteFunc(g.Members, func(m string) bool { return m == name })
	return true
}

func (f *form) forwardMail(person *directoryv1.Object, typed string) error {
	if typed == "" {
		f.say("The addresses stay, and new mail goes where it went before.")
		r := person.GetRecipient()
		if r.GetMailbox().GetForwardTo() != "" || r.GetContact() != nil && !directory.IsRelayRecipient(r) {
			f.warn("The mail of %s is forwarded. If the person can still read it there, an administrator must end that.", calledBy(person))
		}
		return nil
	}
	successor, err := f.recipient("forward", typed)
	if successor == nil {
		return err
	}
	o, err := f.open("forward", directory.KeyOf(person))
	if o == nil {
		return err
	}
	mailbox := o.GetRecipient().GetMailbox()
	switch to, hasAddress := directory.ReplyAddress(successor); {
	case mailbox == nil:
		f.fail("forward", "%s has no mailbox in Postroad. Leave this field empty, and forward the mail on the system that has the mailbox.", calledBy(o))
	case !hasAddress || directory.KeyOf(successor) == directory.KeyOf(o):
		f.fail("forward", "The mail cannot be forwarded to %s. Choose somebody else.", calledBy(successor))
	default:
		mailbox.ForwardTo = to.String()
		f.change(o)
		f.say("The addresses stay, and so does the stored mail. New mail is %s.", forwardedTo(mailbox))
	}
	return nil
}

func forwardedTo(m *directoryv1.Mailbox) string {
	if m.GetDeliverAndForward() {
		return "forwarded to " + m.GetForwardTo() + ", and the mailbox keeps a copy"
	}
	return "forwarded to " + m.GetForwardTo()
}

// warnOfDuties names what a leaver has besides accounts and memberships.
func (f *form) warnOfDuties(person *directoryv1.Object) error {
	name := person.GetMetadata().GetName()
	groups, err := f.r.page(directory.KindRecipient, &directoryv1.Page{Class: classGroups, Search: name, Limit: largestObjectPage})
	for _, o := range groups {
		if o.GetRecipient().GetGroup().GetOwner() == name {
			f.warn("%s stays the owner of %s. An administrator can name another owner in the group's settings.", name, o.GetMetadata().GetName())
		}
	}
	users, unread := f.r.objects(directory.KindConsoleUser)
	for _, o := range users {
		if user := o.GetMetadata().GetName(); directory.IsCalled(person, user) {
			f.warn("%s can still sign in to this console. An administrator ends that with `postroadctl user remove %s`.", name, user)
		}
	}
	return cmp.Or(err, unread)
}
