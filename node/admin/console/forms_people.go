package console

import (
	"cmp"
	"slices"
	"strings"

	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/admin/client"
	"github.com/postroad/postroad/node/admin/view"
	"github.com/postroad/postroad/node/authority/trust"
	"github.com/postroad/postroad/node/mail"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

const (
	passwordHelp = "Use at least 12 characters. Postroad stores only a hash, and never shows the password again."
	// maxMemberChanges bounds the lookups of one form, each of which may read all recipients.
	maxMemberChanges = 100
	newGroupLabel    = "Create a new distribution group with this address"
)

func addPerson(f *form) error {
	home, err := f.homeField()
	if err != nil {
		return err
	}
	fullName := f.ask(field{Name: "fullName", Label: "Full name", Path: "displayName", Example: "Carla Corti"})
	address := syntax.BareAddress(f.ask(field{Name: "address", Label: "Mail address", Path: "addresses", Required: true, Example: "carla@example.com"}))
	password := f.askPassword(field{Label: "Password", Help: passwordHelp + " Leave it empty if Dovecot or an LDAP directory checks passwords."})
	server := f.ask(home)
	name := f.ask(field{Name: "name", Label: "User name", Path: "name", Folded: true, Help: "The default is the part of the address before the @."})
	if !f.ready() {
		return nil
	}
	if err := f.checkOwnAddress("address", address); err != nil || !f.ready() {
		return err
	}
	local, _, _ := strings.Cut(address, "@")
	name = cmp.Or(name, strings.ToLower(local))
	// An Account of this name would own the new mailbox's addresses, even if no password is given here.
	for _, kind := range []string{directory.KindRecipient, directory.KindAccount} {
		o, _, err := f.find(directory.Key{Kind: kind, Name: name})
		if err != nil {
			return err
		}
		if directory.HasAddress(o.GetRecipient(), address) {
			f.fail("address", "%s belongs to %s already. Choose another address.", address, directory.KeyOf(o))
		} else if o != nil && f.ready() {
			f.fail("name", "%s exists already. Choose another user name, such as the whole address.", directory.KeyOf(o))
		}
	}
	person := &directoryv1.Recipient{Addresses: []string{address}, DisplayName: fullName}
	if server == atProvider {
		person.Type = &directoryv1.Recipient_Contact{Contact: &directoryv1.Contact{TargetAddress: address}}
		f.say("Mail for %s goes to the provider, which must have the mailbox. Postroad stores none of it.", address)
	} else {
		person.Type = &directoryv1.Recipient_Mailbox{Mailbox: &directoryv1.Mailbox{HomeServer: server}}
		f.say("Mail for %s goes into a new mailbox on %s.", address, server)
	}
	f.create(&directoryv1.Object{Metadata: &directoryv1.Metadata{Name: name}, Spec: &directoryv1.Object_Recipient{Recipient: person}})
	if password != "" {
		f.create(newAccount(name, password))
		f.say("The person authenticates as %s with the password that you typed, to send mail.", name)
	}
	f.reason = "Add " + address
	f.done = link("/people/person", "name", name)
	return nil
}

// checkOwnAddress refuses an address for which the organisation would get no mail from outside.
func (f *form) checkOwnAddress(at, address string) error {
	parsed, err := mail.ParseAddress(address)
	if err != nil || parsed.Domain == "" {
		f.fail(at, "“%s” is not a mail address. Write it like carla@example.com.", address)
		return nil
	}
	domains, err := f.r.domains()
	if err == nil && !slices.Contains(domains, directory.DomainKey(parsed.Domain)) {
		f.fail(at, "%s is not one of your domains (%s). Correct the address, or add the domain first.", parsed.Domain, someOf(domains))
		f.link("Add the domain "+parsed.Domain, link("/tasks/domain", "domain", parsed.Domain))
	}
	return err
}

func addAlias(f *form) error {
	typed := f.ask(field{Name: "recipient", Label: "Person or distribution group", Required: true, Offers: offerRecipients, Example: "carla@example.com",
		Help: "The name or any present address."})
	alias := syntax.BareAddress(f.ask(field{Name: "alias", Label: "New address", Path: "addresses", Required: true, Example: "info@example.com",
		Help: "Without a domain, it gets the person's domain. An address has one owner. For an address that reaches several people, use a distribution group."}))
	if !f.ready() {
		return nil
	}
	o, err := f.openRecipient("recipient", typed)
	if o == nil {
		return err
	}
	r := o.GetRecipient()
	primary := directory.PrimaryKey(r)
	if _, domain, ok := strings.Cut(primary, "@"); ok && !strings.Contains(strings.TrimSuffix(alias, "@"), "@") {
		alias = strings.TrimSuffix(alias, "@") + "@" + domain
	}
	if directory.HasAddress(r, alias) {
		f.fail("alias", "%s has the address %s already.", o.GetMetadata().GetName(), alias)
	}
	r.Addresses = append(r.Addresses, alias)
	f.change(o)
	f.say("Mail for %s goes to %s.", alias, cmp.Or(primary, o.GetMetadata().GetName()))
	f.sayImported(o)
	f.reason = "Add the alias " + alias
	f.done = recipientLink(o)
	return f.checkOwnAddress("alias", alias)
}

func (f *form) sayImported(o *directoryv1.Object) {
	if source := o.GetMetadata().GetSource().GetName(); source != "" {
		f.say("%s is imported from %s. Later imports keep what you add here, but %[2]s does not learn of it.", o.GetMetadata().GetName(), source)
	}
}

func changeGroup(f *form) error {
	const help = "One name, full name or address on each line."
	typed := f.ask(field{Name: "group", Label: "Distribution group", Path: "addresses", Required: true, Offers: offerGroups,
		Example: "staff@example.com", Help: "Its name or address."})
	toAdd := f.ask(field{Name: "add", Label: "Add these members", Path: "group.members", Lines: true, Offers: offerRecipients, Help: help})
	toRemove := f.ask(field{Name: "remove", Label: "Remove these members", Lines: true, Offers: offerRecipients, Help: help})
	isNew := f.r.who.Role == trust.RoleAdmin && f.ask(field{Name: "new", Label: newGroupLabel, Check: true}) != ""
	add, err := f.members(toAdd)
	remove, unread := f.members(toRemove)
	if err := cmp.Or(err, unread); err != nil {
		return err
	}
	if len(add)+len(remove) > maxMemberChanges {
		f.fail("add", "One change takes at most %d names. Divide the list, or use postroadctl.", maxMemberChanges)
	}
	newAndUnsent := isNew && !f.sent
	if typed == "" || f.Faulty() || newAndUnsent {
		return f.listGroups()
	}
	o, err := f.openGroup(typed, isNew)
	if o == nil {
		return cmp.Or(err, f.listGroups())
	}
	name, g := o.GetMetadata().GetName(), o.GetRecipient().GetGroup()
	f.listMembers(name, g)
	if !f.sent {
		return nil
	}
	if err := f.changeMembers(o, add, remove); err != nil {
		return err
	}
	f.say("%s then has %s.", name, syntax.Count(len(g.GetMembers()), "listed member"))
	if g.GetFilter() != "" {
		f.say("Everybody who matches the filter “%s” is a member too, even if you remove the name.", g.GetFilter())
	}
	f.sayImported(o)
	f.reason = "Change the members of " + name
	f.done = recipientLink(o)
	if isNew {
		f.reason = "Create the distribution group " + name
	}
	return nil
}

// openGroup plans to store the group that it returns.
func (f *form) openGroup(typed string, isNew bool) (*directoryv1.Object, error) {
	if isNew {
		address := syntax.BareAddress(typed)
		name, _, _ := strings.Cut(strings.ToLower(address), "@")
		other, _, err := f.find(directory.Key{Kind: directory.KindRecipient, Name: name})
		account, _, unread := f.find(directory.Key{Kind: directory.KindAccount, Name: name}) // it could send as a group of its name
		if other != nil || account != nil {
			name = strings.ToLower(address)
		}
		if err = cmp.Or(err, unread, f.checkOwnAddress("group", address)); err != nil || f.Faulty() {
			return nil, err
		}
		o := &directoryv1.Object{Metadata: &directoryv1.Metadata{Name: name}, Spec: &directoryv1.Object_Recipient{Recipient: &directoryv1.Recipient{
			Addresses: []string{address}, Type: &directoryv1.Recipient_Group{Group: &directoryv1.DistributionGroup{}}}}}
		f.create(o)
		f.say("A new distribution group is created, with the address %s.", address)
		return o, nil
	}
	o, err := f.openRecipient("group", typed)
	if o == nil {
		return nil, err
	}
	if o.GetRecipient().GetGroup() == nil {
		f.fail("group", "%s is not a distribution group. Give the name or address of a group.", o.GetMetadata().GetName())
		return nil, nil
	}
	f.change(o)
	return o, nil
}

func (f *form) changeMembers(o *directoryv1.Object, add, remove []string) error {
	g := o.GetRecipient().GetGroup()
	var joining, leaving []string
	for i, typed := range slices.Concat(add, remove) {
		at := "add"
		if i >= len(add) {
			at = "remove"
		}
		member, err := f.recipient(at, typed)
		if err != nil {
			return err
		}
		name := member.GetMetadata().GetName()
		source := importedFrom(o, "group.members="+name)
		switch is := slices.Contains(g.Members, name); {
		case member == nil && at == "add":
			f.offerOutsideMember(o, typed)
		case member == nil, at == "add" && is:
		case at == "add":
			g.Members = append(g.Members, name)
			joining = append(joining, calledBy(member))
		case !is:
			f.fail(at, "%s is not a listed member of this group. Take the name out.", name)
		case source != "":
			f.fail(at, "The membership of %s is imported from %s, and the next import would bring it back. Remove it there.", name, source)
		default:
			g.Members = slices.DeleteFunc(g.Members, func(m string) bool { return m == name })
			leaving = append(leaving, calledBy(member))
		}
	}
	if len(joining) > 0 {
		f.say("These members are added: %s.", view.Some(joining, "; "))
	}
	if len(leaving) > 0 {
		f.say("These members are removed: %s.", view.Some(leaving, "; "))
	}
	return nil
}

func (f *form) listGroups() error {
	groups, err := f.r.page(directory.KindRecipient, &directoryv1.Page{Class: classGroups, Limit: configPageSize + 1})
	t := plainTable(view.NewTable("GROUP", "ADDRESS"))
	for _, o := range groups[:min(len(groups), configPageSize)] {
		name := o.GetMetadata().GetName()
		t.Rows = append(t.Rows, row{Cells: []cell{{Text: name, Link: link("/tasks/group", "group", name, "add", f.r.URL.Query().Get("add"))},
			{Text: directory.PrimaryKey(o.GetRecipient())}}})
	}
	if len(groups) > configPageSize {
		t.Notes = []string{"These are the first distribution groups. You can type the name or address of any other."}
	}
	if len(t.Rows) > 0 {
		f.Lists = append(f.Lists, formList{"Distribution groups", t})
	}
	return err
}

func (f *form) listMembers(name string, g *directoryv1.DistributionGroup) {
	members := g.GetMembers()
	if len(members) == 0 {
		return
	}
	t := plainTable(view.NewTable("MEMBER", ""))
	for _, m := range members[:min(len(members), configPageSize)] {
		t.Rows = append(t.Rows, row{Cells: []cell{{Text: m, Link: link("/people/person", "name", m)},
			{Text: "Remove…", Link: link("/tasks/group", "group", name, "remove", m)}}})
	}
	if len(members) > configPageSize {
		t.Notes = []string{"These are the first members. You can type the name of any other, and the group's own page lists them all."}
	}
	f.Lists = append(f.Lists, formList{name + " has " + syntax.Count(len(members), "member"), t})
}

func (f *form) openRecipient(at, typed string) (*directoryv1.Object, error) {
	o, err := f.recipient(at, typed)
	if o == nil {
		return nil, err
	}
	return f.open(at, directory.KeyOf(o))
}

// recipient finds a recipient by its name, an address or its full name. If there is none, the field offers similar ones.
func (f *form) recipient(at, typed string) (*directoryv1.Object, error) {
	typed = syntax.BareAddress(typed)
	// Most recipients are named after their address, which spares the search through all of them.
	local, _, isAddress := strings.Cut(typed, "@")
	o, _, err := f.find(directory.Key{Kind: directory.KindRecipient, Name: local})
	if err != nil {
		return o, err
	}
	if o != nil && (!isAddress || directory.HasAddress(o.GetRecipient(), typed)) {
		return o, nil
	}
	found, err := f.search(directory.KindRecipient, typed, largestObjectPage)
	if err != nil {
		return nil, err
	}
	var similar []string
	var named []*directoryv1.Object
	for _, o := range found {
		if directory.HasAddress(o.GetRecipient(), typed) || strings.EqualFold(o.GetMetadata().GetName(), typed) {
			return o, nil
		}
		similar = append(similar, o.GetMetadata().GetName())
		if strings.EqualFold(o.GetRecipient().GetDisplayName(), typed) {
			named = append(named, o)
		}
	}
	if len(named) == 1 && len(found) < largestObjectPage { // two people may have one full name
		return named[0], nil
	}
	if at == "group" && len(named) == 0 && slices.ContainsFunc(f.Fields, func(fd *field) bool { return fd.Label == newGroupLabel }) {
		f.fail(at, "No distribution group has the name or address “%s”. Check the spelling, or tick “%s”.", typed, newGroupLabel)
	} else if at == "group" && len(named) == 0 {
		f.fail(at, "No distribution group has the name or address “%s”. Check the spelling, or create the group first.", typed)
	} else if at == "alias" && len(named) == 0 {
		f.fail(at, "Nobody has the address “%s”. Check the spelling.", typed)
	} else if len(named) > 1 {
		f.fail(at, "Several people are called “%s”. Use the address, or one of these names: %s.", typed, someOf(similar))
	} else if len(similar) > 0 {
		f.fail(at, "Nobody has the name or address “%s”. Use one of these names if it fits: %s.", typed, someOf(similar))
	} else {
		f.fail(at, "Nobody has the name or address “%s”. Check the spelling, or add the person first.", typed)
	}
	return nil, nil
}

// largestObjectPage is the largest page that a node returns.
const largestObjectPage = 1000

// search reads from the node's own copy of the configuration, which may be a moment behind etcd.
func (f *form) search(kind, words string, limit int32) ([]*directoryv1.Object, error) {
	return f.r.page(kind, &directoryv1.Page{Search: words, Limit: limit})
}

// objects is for the kinds that have few objects.
func (r *request) objects(kind string) ([]*directoryv1.Object, error) {
	resp, err := client.Get(r.Context(), pageTimeout, r.conn, &directoryv1.GetRequest{Kind: kind})
	return resp.GetObjects(), err
}

func someOf(names []string) string {
	const most = 5
	if len(names) > most {
		return strings.Join(names[:most], ", ") + " and more"
	}
	return cmp.Or(strings.Join(names, ", "), "none")
}
