package console

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/node/admin/client"
	"github.com/postroad/postroad/node/admin/view"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
	"github.com/postroad/postroad/store/directory"
)

// shownRecipient is the data of the page of a person or of a distribution group.
type shownRecipient struct {
	Name, Settings string
	IsGroup        bool
	Lock           state
	// Notices say why some things cannot be changed here.
	Notices   []string
	Tasks     []formLink
	Facts     []recipientFact
	Addresses table
	Accounts  []shownAccount
	Groups    table
	Members   table
	Pager     configPager
	Mail      recentMail

	r *request
	o *directoryv1.Object
	// free is false for an object from a mounted file, and while etcd does not answer.
	free, etcdDown bool
}

type recipientFact struct{ Label, Text, Link string }

type shownAccount struct {
	Name, Link, SendAs string
	State              state
	Tasks              []formLink
}

func recipientPage(r *request) (*content, error) {
	awaitApplied(r)
	o, answer, err := readObject(r, directory.Key{Kind: directory.KindRecipient, Name: r.Form.Get("name")})
	if err != nil {
		return nil, err
	}
	s := &shownRecipient{Name: o.GetMetadata().GetName(), Settings: objectLink(directory.KeyOf(o)), IsGroup: isGroup(o), r: r, o: o,
		etcdDown: answer.GetFromCatalog(), free: !answer.GetFromCatalog() && !answer.GetFile().GetMounted()}
	s.explainLimits(answer.GetFile())
	s.listFacts()
	s.listAddresses()
	if err := cmp.Or(s.listAccounts(), s.listGroups(), s.listMembers()); err != nil {
		return nil, err
	}
	s.listTasks()
	c := &content{title: calledBy(o), template: "people_one", data: s}
	if address, ok := directory.ReplyAddress(o); ok {
		s.Mail, c.missing = findRecentMail(r, address.Key())
	}
	return c, nil
}

func (s *shownRecipient) explainLimits(file *directoryv1.File) {
	if s.etcdDown {
		s.Notices = append(s.Notices, "etcd does not answer, so nothing can be changed now. This page shows the node's own copy.")
	}
	if file.GetMounted() {
		s.Notices = append(s.Notices, view.ComesFrom(directory.KindRecipient, file))
	}
	if source := s.o.GetMetadata().GetSource().GetName(); source != "" {
		s.Notices = append(s.Notices, s.Name+" is imported from "+source+". Change or remove the imported details there. Additions that you make here outlast each import.")
	}
}

func (s *shownRecipient) listFacts() {
	add := func(label, text, link string) {
		if text != "" {
			s.Facts = append(s.Facts, recipientFact{label, text, link})
		}
	}
	r := s.o.GetRecipient()
	add("Name", s.Name, "")
	if g := r.GetGroup(); g != nil {
		add("Members", membersInBrief(g), "")
		add("Owner", g.GetOwner(), link("/people/person", "name", g.GetOwner()))
	} else {
		add("Mail", whereMailGoes(s.o), "")
	}
	add("Copies to", view.Few(r.GetContact().GetCopyTo()), "")
	add("Job title", r.GetPerson().GetTitle(), "")
	add("Department", r.GetPerson().GetDepartment(), "")
	add("Office", r.GetPerson().GetOffice(), "")
	add("Accepts only", view.Few(r.GetRestrictions().GetAcceptFrom()), "")
	add("Refuses", view.Few(r.GetRestrictions().GetRejectFrom()), "")
	if r.GetRestrictions().GetAuthenticatedSendersOnly() {
		add("Senders", "Must authenticate", "")
	}
}

func (s *shownRecipient) listAddresses() {
	s.Addresses = plainTable(view.NewTable("ADDRESS", "TYPE", ""))
	addresses := s.o.GetRecipient().GetAddresses()
	for _, a := range addresses[:min(len(addresses), configPageSize)] {
		kind, action := "Alias", cell{}
		switch source := importedFrom(s.o, "addresses="+a); {
		case directory.AddressKey(a) == directory.PrimaryKey(s.o.GetRecipient()):
			kind = "Primary"
		case slices.Contains(s.o.GetMetadata().GetGenerated(), a):
			kind = "Made by a policy"
		case source != "":
			kind = "Imported alias"
		case s.free:
			action = s.r.taskCell("Remove…", link("/tasks/remove-alias", "alias", a))
		}
		if strings.HasPrefix(a, "*@") {
			kind = "Catch-all"
		}
		s.Addresses.Rows = append(s.Addresses.Rows, row{Cells: []cell{{Text: a}, {Text: kind}, action}})
	}
	if len(addresses) > configPageSize {
		s.Addresses.Notes = []string{"These are the first addresses. “All settings” lists the others."}
	}
}

func (s *shownRecipient) listAccounts() error {
	accounts, err := s.r.belongings(directory.KindAccount, s.o)
	s.Lock = lockState(accounts)
	for _, o := range accounts[:min(len(accounts), configPageSize)] {
		name, a := o.GetMetadata().GetName(), o.GetAccount()
		shown := shownAccount{Name: name, Link: objectLink(directory.KeyOf(o)), SendAs: view.Few(a.GetSendAs()), State: lockState([]*directoryv1.Object{o})}
		var tasks []formLink
		if !a.GetDovecot() {
			tasks = append(tasks, formLink{"Set a password", link("/tasks/password", "account", name)})
		}
		if a.GetDisabled() {
			tasks = append(tasks, formLink{"Unlock the account", link("/tasks/unlock", "account", name)})
		} else {
			tasks = append(tasks, formLink{"Lock the account", link("/tasks/lock", "account", name)})
		}
		if !s.etcdDown {
			shown.Tasks = s.r.offered(tasks...)
		}
		s.Accounts = append(s.Accounts, shown)
	}
	return err
}

func (s *shownRecipient) listGroups() error {
	groups, err := s.r.belongings(directory.KindRecipient, s.o)
	s.Groups = plainTable(view.NewTable("GROUP", "ADDRESS", ""))
	for _, g := range groups[:min(len(groups), maxMemberChanges)] {
		s.Groups.Rows = append(s.Groups.Rows, row{Cells: []cell{{Text: calledBy(g), Link: recipientLink(g)},
			{Text: directory.PrimaryKey(g.GetRecipient())}, s.membershipCell(g, s.Name, !s.etcdDown)}})
	}
	if len(groups) > maxMemberChanges {
		s.Groups.Notes = []string{"These are the first distribution groups. A search for the name on the Distribution groups page finds the others."}
	}
	return err
}

func (s *shownRecipient) listMembers() error {
	if !s.IsGroup {
		return nil
	}
	members, pager, err := s.r.recipientsOnPage(&directoryv1.Page{MembersOf: s.Name})
	if err != nil {
		return err
	}
	s.Pager = pager
	s.Members, err = peopleTable(s.r, members)
	s.Members.Columns = append(s.Members.Columns, column{})
	for i, m := range members {
		s.Members.Rows[i].Cells = append(s.Members.Rows[i].Cells, s.membershipCell(s.o, m.GetMetadata().GetName(), s.free))
	}
	return err
}

// membershipCell offers to end a membership, or says what keeps it.
func (s *shownRecipient) membershipCell(group *directoryv1.Object, member string, changeable bool) cell {
	switch {
	case !slices.Contains(group.GetRecipient().GetGroup().GetMembers(), member):
		return cell{Text: "By filter"}
	case importedFrom(group, "group.members="+member) != "":
		return cell{Text: "Imported"}
	case changeable:
		return s.r.taskCell("Remove…", link("/tasks/group", "group", group.GetMetadata().GetName(), "remove", member))
	}
	return cell{}
}

func (s *shownRecipient) listTasks() {
	add := func(fits bool, text, path, field string) {
		if fits && !s.etcdDown {
			s.Tasks = append(s.Tasks, s.r.offered(formLink{text, link(path, field, s.Name)})...)
		}
	}
	ownMailbox := s.o.GetRecipient().GetMailbox() != nil && s.o.GetMetadata().GetSource() == nil
	add(s.free && s.IsGroup, "Change the members", "/tasks/group", "group")
	add(s.free && s.IsGroup, "Add an outside member", "/tasks/outside-member", "group")
	add(s.free, "Add an alias", "/tasks/alias", "recipient")
	add(!s.IsGroup, "Add to a distribution group", "/tasks/group", "add")
	add(ownMailbox && len(s.Accounts) == 0, "Set a password", "/tasks/password", "account")
	add(!s.IsGroup, "Handle as a leaver", "/tasks/leaver", "person")
}

const (
	recentMessages = 10
	// recentMailWithin keeps a node that hangs from holding up the rest of a page for long.
	recentMailWithin = 5 * time.Second
)

// recentMail is the data of the part "recent-mail".
type recentMail struct {
	Of, Search, Problem string
	Kept                string // the period of Search, in words
	Table               table
}

// findRecentMail returns the last day's latest messages from and to an address or a domain, and the gaps in the records.
func findRecentMail(r *request, of string) (recent recentMail, gaps []string) {
	ctx, cancel := context.WithTimeout(r.Context(), recentMailWithin)
	defer cancel()
	kept := recordsOf(r).longest()
	recent = recentMail{Of: of, Search: link("/find", "q", of, "since", kept.Value), Kept: kept.Label,
		Table: plainTable(view.NewTable("FROM", "TO", "TIME", "STATE"))}
	m, err := client.Search(ctx, r.conn, &trackingv1.SearchRequest{Summary: true, AllNodes: true, Text: of, Limit: recentMessages,
		SinceUnixUs: r.now.AddDate(0, 0, -1).UnixMicro()})
	if err != nil {
		recent.Problem = status.Convert(err).Message()
		return recent, nil
	}
	for _, s := range slices.Backward(m.GetMessages()) {
		found := newFoundMessage(s)
		recent.Table.Rows = append(recent.Table.Rows, row{Cells: []cell{
			{Text: found.Sender, Link: found.Link}, {Text: found.Recipients}, {Text: found.Time}, fateCell(s, found.Fates, of)}})
	}
	return recent, withUntracked(searchGaps(m.GetMissing(), m.GetIncomplete()), m.GetRemoved())
}

// fateCell shows what became of a message for one address. If that is no recipient, it shows the worst of the fates.
func fateCell(m *trackingv1.MessageSummary, fates []fate, address string) cell {
	isAddress := func(recipient string) bool { return directory.AddressKey(recipient) == address }
	for _, o := range m.GetOutcomes() {
		if slices.ContainsFunc(o.GetEvent().GetRecipients(), isAddress) {
			fates = []fate{fateOf(o)}
			break
		}
	}
	if len(fates) == 0 {
		return cell{}
	}
	worst := cell{Text: fates[0].Word, Level: fates[0].Level}
	if worst.Level != good && len(fates) > 1 {
		worst.Text += " for some"
	}
	return worst
}
