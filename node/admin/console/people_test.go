package console

import (
	"cmp"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/node/authority/trust"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

const morePeople = `
{kind: Recipient, name: bo, spec: {displayName: "Lund, Bo", addresses: [bo@example.test, info@example.test], mailbox: {homeServer: mail}}}
---
{kind: Recipient, name: cy, spec: {displayName: Cy de Wit, addresses: [cy@example.test], person: {department: Sales}, mailbox: {homeServer: mail}}}
---
{kind: Account, name: cy}
---
{kind: Account, name: phone, spec: {recipient: cy, disabled: true}}
---
{kind: Recipient, name: team, spec: {addresses: [team@example.test], group: {members: [ann, cy, lee], owner: cy}}}
---
{kind: Recipient, name: solo, spec: {addresses: [solo@example.test], group: {members: [cy]}}}
---
{kind: Recipient, name: sales, spec: {addresses: [sales@example.test], group: {filter: department = Sales}}}
`

func newPeopleRig(t *testing.T, more ...string) *formsRig {
	c := newFormsRig(t)
	objs, err := document.DecodeYAML(strings.NewReader(strings.Join(append([]string{morePeople}, more...), "\n---\n")), "people")
	if err != nil {
		t.Fatal(err)
	}
	for _, o := range objs {
		o.Metadata.Revision = 1
		o.Metadata.Guid = "00000000-0000-4000-8000-000000000001"
		c.stored[directory.KeyOf(o)] = o
	}
	return c
}

// fits chooses the objects of a page as a node's catalog does.
func (c *formsRig) fits(o *directoryv1.Object, page *directoryv1.Page) bool {
	has := func(group, member *directoryv1.Object) bool {
		g := group.GetRecipient().GetGroup()
		query, _ := directory.ParseQuery(g.GetFilter())
		return slices.Contains(g.GetMembers(), member.GetMetadata().GetName()) || g.GetFilter() != "" && query.Fits(member)
	}
	owns := func(name string) bool {
		return o.GetAccount() != nil && directory.OwnsAccount(c.recipient(name), o) || has(o, c.recipient(name))
	}
	lacks := func(word string) bool { return !strings.Contains(strings.ToLower(o.String()), word) }
	switch {
	case page.GetClass() == classPeople && isGroup(o), page.GetClass() == classGroups && !isGroup(o):
	case page.GetMembersOf() != "" && !has(c.recipient(page.GetMembersOf()), o):
	case len(page.GetBelongingTo()) > 0 && !slices.ContainsFunc(page.GetBelongingTo(), owns):
	default:
		return !slices.ContainsFunc(strings.Fields(strings.ToLower(page.GetSearch())), lacks)
	}
	return false
}

func (c *formsRig) recipient(name string) *directoryv1.Object {
	return c.stored[directory.Key{Kind: directory.KindRecipient, Name: name}]
}

func (c *formsRig) members(group string) string {
	return strings.Join(c.recipient(group).GetRecipient().GetGroup().GetMembers(), " ")
}

// rowOf returns the row of a table that has a text.
func (p reply) rowOf(text string) reply {
	p.t.Helper()
	for _, row := range regexp.MustCompile(`(?s)<tr>.*?</tr>`).FindAllString(p.has(text).body, -1) {
		if strings.Contains(row, text) {
			p.body = row
			return p
		}
	}
	p.t.Fatalf("no row has %q:\n%s", text, p.body)
	return p
}

func TestTheListsOfPeopleGroupsAndDomains(t *testing.T) {
	c := newPeopleRig(t, "{kind: Account, name: bo@example.test, spec: {disabled: true}}")
	c.recipient("lee").GetRecipient().DisplayName = hostile
	p := c.get(trust.RoleViewer, "/people").is(http.StatusOK).isInert().lacks("team@", "Add a person")
	p.rowOf("a.berg@").has("Mailbox on mail", "Active")
	p.rowOf("Lund, Bo").has("bo@example.test and 1 alias", ">Locked<")
	p.rowOf("Cy de Wit").has("Partly locked")
	p.rowOf("lee@").lacks("Active", "ocked")
	c.get(trust.RoleViewer, "/people/person?name=lee").isInert()
	c.get(trust.RoleAdmin, "/people?q=wit").has("Cy de Wit", "Add a person").lacks("Lund")

	p = c.get(trust.RoleViewer, "/groups").lacks("a.berg@", "Create a distribution group")
	p.rowOf("team@").has("3 members")
	p.rowOf("sales@").has("Everybody with department = Sales")
	p.rowOf("staff@").has("corp")

	c.get(trust.RoleViewer, "/domains").has(`href="/domains/domain?name=example.test"`).lacks("Add a domain")
	c.get(trust.RoleViewer, "/domains/domain?name=example.org").is(http.StatusNotFound)
	c.get(trust.RoleViewer, "/domains/domain?name=Example.TEST").has("Their mail is refused.", "Lund, Bo", "team@", "See the DNS records").lacks("Add a person")
	c.recipient("bo").GetRecipient().Addresses[1] = "*@example.test"
	c.get(trust.RoleViewer, "/domains/domain?name=example.test").has("goes to Lund, Bo, who has the catch-all")
}

func TestAPersonsPageOffersOnlyWhatCanBeDone(t *testing.T) {
	c := newPeopleRig(t)
	const cy = "/people/person?name=cy"
	p := c.get(trust.RoleAdmin, cy).has("/tasks/lock?account=cy", "/tasks/unlock?account=phone", "/tasks/leaver?person=cy", "/tasks/alias?recipient=cy").
		lacks("/tasks/lock?account=phone", "/tasks/remove-alias")
	p.rowOf("team@").has("/tasks/group?group=team&amp;remove=cy")
	p.rowOf("sales@").has("By filter").lacks("/tasks/")
	c.get(trust.RoleAdmin, "/people/person?name=bo").has("/tasks/remove-alias?alias=info%40example.test", "/tasks/password?account=bo").lacks("alias=bo%40")
	c.get(trust.RoleViewer, cy).is(http.StatusOK).has("Partly locked", "team@").lacks("/tasks/")
	c.get(trust.RoleHelpDesk, "/groups/group?name=team").has("/tasks/outside-member?group=team", "remove=cy")
	c.get(trust.RoleHelpDesk, "/domains/domain?name=example.test").has("/tasks/dns").lacks("/tasks/person", "/tasks/group")
	c.get(trust.RoleHelpDesk, "/tasks/leaver").is(http.StatusOK).lacks(`name="forward"`)
	c.get(trust.RoleViewer, "/groups/group?name=team").has("Cy de Wit").lacks("Lund", "/tasks/")

	c.recipient("lee").GetRecipient().Addresses = []string{"lee@example.test", "old@example.test", "own@example.test"}
	c.recipient("lee").Metadata.Source.Edited = []string{"addresses=own@example.test"}
	p = c.get(trust.RoleAdmin, "/people/person?name=lee").has("is imported from corp", "alias=own%40").lacks("alias=old%40", "/tasks/password")
	p.rowOf("staff@").has("Imported").lacks("/tasks/")

	c.file = &directoryv1.File{Name: "people.yaml", Mounted: true}
	c.get(trust.RoleAdmin, cy).has("mounted file people.yaml", "/tasks/lock").lacks("/tasks/alias")
	c.down = true
	c.get(trust.RoleAdmin, cy).has("etcd does not answer").lacks("/tasks/")
}

func TestAPersonsPageDoesNotTakeMissingRecordsForNoMail(t *testing.T) {
	c := newPeopleRig(t)
	c.get(trust.RoleViewer, "/people/person?name=cy").is(http.StatusOK).has("The recent mail is unknown").lacks("No message was found")
	c.api.set(trackingv1.TrackingService_Search_FullMethodName, &trackingv1.SearchResponse{Filtered: true, Missing: map[string]string{"oslo-1": "no answer"},
		Messages: []*trackingv1.MessageSummary{{Sender: "old@example.net"}, {Sender: hostile}}})
	p := c.get(trust.RoleViewer, "/people/person?name=cy").isInert().has("oslo-1")
	if strings.Index(p.body, "old@example.net") < strings.Index(p.body, "alert(2)") {
		t.Error("the latest message is not the first")
	}
}

func TestRecentMailShowsThePersonsOwnFate(t *testing.T) {
	outcome := func(state trackingv1.State, to string) *trackingv1.Outcome {
		return &trackingv1.Outcome{State: state, Event: &trackingv1.Event{Recipients: []string{to}}}
	}
	c := newPeopleRig(t)
	c.api.set(trackingv1.TrackingService_Search_FullMethodName, &trackingv1.SearchResponse{Filtered: true, Messages: []*trackingv1.MessageSummary{{
		Sender:   "bo@example.test",
		Outcomes: []*trackingv1.Outcome{outcome(trackingv1.State_STATE_FAILED, "gone@example.net"), outcome(trackingv1.State_STATE_DELIVERED, "Cy@example.test")},
	}}})
	c.get(trust.RoleViewer, "/people/person?name=cy").rowOf("gone@").has(`"state good">Delivered<`)
	c.get(trust.RoleViewer, "/people/person?name=bo").rowOf("gone@").has(`"state bad"`, " for some<")
}

func TestALockedAccountIsMarkedUnderConfiguration(t *testing.T) {
	c := newPeopleRig(t)
	c.get(trust.RoleViewer, "/configuration?kind=Account").rowOf("phone").has("locked")
	c.get(trust.RoleViewer, "/configuration/object?kind=Account&name=phone").has("cannot authenticate")
	c.get(trust.RoleViewer, "/configuration/object?kind=Account&name=cy").lacks("cannot authenticate")
}

func TestFieldsOfferNames(t *testing.T) {
	c := newPeopleRig(t, "{kind: Recipient, name: alcy, spec: {addresses: [alcy@example.test], mailbox: {homeServer: mail}}}")
	offered := func(query string) (names []string) {
		for _, m := range regexp.MustCompile(`data-value="([^"]*)"`).FindAllStringSubmatch(c.get(trust.RoleViewer, "/names?"+query).is(http.StatusOK).body, -1) {
			names = append(names, m[1])
		}
		return names
	}
	for query, want := range map[string]string{
		"of=people&q=CY":       "cy@example.test alcy@example.test",
		"of=people&q=wit+cy":   "cy@example.test",
		"of=people&q=mail":     "",
		"of=groups&q=so":       "solo@example.test",
		"of=groups&q=cy":       "",
		"of=recipients&q=info": "bo@example.test",
		"of=aliases&q=lund":    "info@example.test",
		"of=accounts&q=pho":    "phone",
	} {
		if got := strings.Join(offered(query), " "); got != want {
			t.Errorf("%s: got %q, want %q", query, got, want)
		}
	}
	for i := range 100 {
		o := configRecipient(fmt.Sprint("user", i), hostile, 1)
		c.stored[directory.KeyOf(o)] = o
	}
	if got := offered("of=people&q=user"); len(got) != namesOffered {
		t.Errorf("%d names are offered", len(got))
	}
	c.get(trust.RoleViewer, "/names?of=people&q=user").isInert()
	c.get(trust.RoleViewer, "/names?of=secrets&q=a").is(http.StatusBadRequest)
}

func TestMembersAreTakenAsPeopleWriteThem(t *testing.T) {
	for _, typed := range []string{
		"Lund, Bo\nCy de Wit",
		"lund, bo; cy de wit;",
		"bo, Cy de Wit",
		"bo@example.test cy@example.test",
		"Lund, Bo <bo@example.test>; Cy de Wit <cy@example.test>",
		`"Lund, Bo" <info@example.test>, Cy de Wit <cy@example.test>`,
		"bo@example.test, Cy de Wit <cy@example.test>",
	} {
		c := newPeopleRig(t)
		review := c.send("/tasks/group", reply{}, "group", "staff", "add", typed).is(http.StatusOK).has("These members are added: Lund, Bo; Cy de Wit.")
		c.send("/tasks/group", review).is(http.StatusSeeOther)
		if got := c.members("staff"); got != "lee bo cy" {
			t.Errorf("%q: the members are %s", typed, got)
		}
	}
}

func TestALeaverIsOneChange(t *testing.T) {
	c := newPeopleRig(t, "{kind: ConsoleUser, name: cy}")
	review := c.send("/tasks/leaver", reply{}, "person", "Cy de Wit", "forward", "ann").is(http.StatusOK).
		has("The account cy can no longer authenticate", "phone is locked already", "groups: solo, team.", "forwarded to a.berg@example.test",
			"stays in sales, whose filter", "solo then has no members", "stays the owner of team", "postroadctl user remove cy")
	if to := c.send("/tasks/leaver", review).is(http.StatusSeeOther).header.Get("Location"); to != "/people/person?name=cy&applied=20" {
		t.Errorf("the task leads to %s", to)
	}
	locked := c.stored[directory.Key{Kind: directory.KindAccount, Name: "cy"}].GetAccount().GetDisabled()
	got := fmt.Sprintf("%v [%s] [%s] %s", locked, c.members("team"), c.members("solo"), c.recipient("cy").GetRecipient().GetMailbox().GetForwardTo())
	if want := "true [ann lee] [] a.berg@example.test"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestALeaverKeepsWhatPostroadCannotChange(t *testing.T) {
	c := newPeopleRig(t)
	review := c.send("/tasks/leaver", reply{}, "person", "lee").is(http.StatusOK).has("account in corp", "stays in staff, because that membership is imported")
	c.send("/tasks/leaver", review).is(http.StatusSeeOther)
	if got := c.members("staff") + ", " + c.members("team"); got != "lee, ann cy" {
		t.Errorf("the members are %s", got)
	}
	c.send("/tasks/leaver", reply{}, "person", "lee").is(http.StatusBadRequest).has("nothing to change for lee", "stays in staff")

	c.file = &directoryv1.File{Name: "people.yaml", Mounted: true}
	c.send("/tasks/leaver", reply{}, "person", "cy").is(http.StatusOK).has("disabled: true", "stays in team, which comes from the mounted file").lacks("Recipient/team")
}

func TestALeaverStaysOnlyInTheGroupsThatTheHelpDeskMayNotChange(t *testing.T) {
	c := newPeopleRig(t, "{kind: Recipient, name: audit, spec: {addresses: [audit@example.test], group: {members: [cy]}}}",
		"{kind: Recipient, name: lunch, spec: {addresses: [lunch@example.test], group: {members: [ann, cy]}}}", "{kind: ConsoleUser, name: CY@example.test}")
	c.role = trust.RoleHelpDesk
	refusal := codes.Unavailable
	c.judge = func(ch directory.Change) error {
		if name := ch.Key().Name; name == "audit" || name == "solo" {
			return status.Errorf(refusal, "the help desk may not remove members from %s, because it gets a journal; ask an administrator", ch.Key())
		}
		return nil
	}
	c.send("/tasks/leaver", reply{}, "person", "cy").is(http.StatusServiceUnavailable).lacks("stays in audit", `name="seen"`)

	refusal = codes.PermissionDenied
	review := c.send("/tasks/leaver", reply{}, "person", "cy").is(http.StatusOK).lacks("then has no members").
		has("groups: lunch, team.", "stays in audit", "stays in solo", "Recipient/solo, because it gets a journal", "has left, and stays in audit, solo",
			"postroadctl user remove CY@example.test")
	c.send("/tasks/leaver", review).is(http.StatusSeeOther)
	locked := c.stored[directory.Key{Kind: directory.KindAccount, Name: "cy"}].GetAccount().GetDisabled()
	got := fmt.Sprintf("%v [%s] [%s] [%s] [%s]", locked, c.members("audit"), c.members("lunch"), c.members("solo"), c.members("team"))
	if want := "true [cy] [ann] [cy] [ann lee]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	c.send("/tasks/leaver", reply{}, "person", "cy").is(http.StatusBadRequest).has("nothing to change", "stays in audit")
}

func TestRemovingAnAliasSaysWhereItsMailGoes(t *testing.T) {
	const catchAll = "{kind: Recipient, name: office, spec: {addresses: [office@example.test, '*@example.test'], mailbox: {homeServer: mail}}}"
	for _, tc := range []struct{ more, alias, want string }{
		{"{kind: Account, name: bo}", "", "then is refused."},
		{catchAll, "", "then goes to office, who has the catch-all"},
		{catchAll, "*@example.test", "then is refused."},
		{"{kind: RecipientPolicy, name: default, spec: {domains: [{domain: example.test, shared: true}]}}", "", "goes on to the other mail system"},
		{"{kind: VirtualServer, name: mx, spec: {server: mail, unresolvedHost: old.example.net}}", "", "such as old.example.net"},
	} {
		c := newPeopleRig(t, tc.more)
		alias := cmp.Or(tc.alias, "INFO@example.test")
		c.send("/tasks/remove-alias", c.send("/tasks/remove-alias", reply{}, "alias", alias).is(http.StatusOK).has(tc.want)).is(http.StatusSeeOther)
		if directory.HasAddress(c.recipient("office").GetRecipient(), alias) || directory.HasAddress(c.recipient("bo").GetRecipient(), alias) {
			t.Errorf("%s is still there", alias)
		}
	}
}

func TestAnOutsideMemberBecomesOneContact(t *testing.T) {
	const task, name = "/tasks/outside-member", "pat-news@partner.example"
	c := newPeopleRig(t)
	c.send("/tasks/group", reply{}, "group", "team", "add", "pat@partner.example").is(http.StatusBadRequest).
		has("/tasks/outside-member?address=pat%40partner.example&amp;group=team")
	c.send(task, c.send(task, reply{}, "group", "team", "address", "Pat+News@partner.example", "fullName", "Pat Miller").has("A contact is created")).is(http.StatusSeeOther)
	c.send(task, c.send(task, reply{}, "group", "solo", "address", "pat+news@partner.example").has("listed already, for Pat Miller")).is(http.StatusSeeOther)
	if got := c.members("team") + ", " + c.members("solo"); got != "ann cy lee "+name+", cy "+name {
		t.Errorf("the members are %s", got)
	}
	if contact := c.recipient(name).GetRecipient(); contact.GetContact().GetTargetAddress() != "Pat+News@partner.example" || !directory.IsRelayRecipient(contact) {
		t.Errorf("the contact is %v", contact)
	}
}

func TestTheTasksForPeoplePutProblemsAtTheField(t *testing.T) {
	for _, tc := range []struct {
		more, task, field, problem string
		typed                      []string
	}{
		{"", "leaver", "person", "is a distribution group", []string{"person", "team"}},
		{"", "leaver", "forward", "Choose somebody else", []string{"person", "cy", "forward", "cy@example.test"}},
		{"{kind: Recipient, name: kim, spec: {addresses: [kim@example.test], contact: {targetAddress: kim@example.test}}}",
			"leaver", "forward", "no mailbox in Postroad", []string{"person", "kim", "forward", "ann"}},
		{"", "remove-alias", "alias", "the primary address", []string{"alias", "bo@example.test"}},
		{"", "remove-alias", "alias", "is a name", []string{"alias", "bo"}},
		{"", "remove-alias", "alias", "Nobody has the address", []string{"alias", "gone@example.test"}},
		{"{kind: Account, name: info@example.test}", "remove-alias", "alias", "would pass to its next owner", []string{"alias", "info@example.test"}},
		{"{kind: Recipient, name: lee, source: {name: corp}, spec: {addresses: [lee@example.test, l@example.test], mailbox: {homeServer: mail}}}",
			"remove-alias", "alias", "imported from corp", []string{"alias", "l@example.test"}},
		{"{kind: Recipient, name: kim, spec: {addresses: [kim@example.test, k@example.net], contact: {targetAddress: k@example.net}}}",
			"remove-alias", "alias", "so it must stay", []string{"alias", "k@example.net"}},
		{"{kind: RecipientPolicy, name: more, spec: {secondaryAddresses: ['@example.org']}}\n---\n" +
			"{kind: Recipient, name: kim, generated: [kim@example.org], spec: {addresses: [kim@example.test, kim@example.org], mailbox: {homeServer: mail}}}",
			"remove-alias", "alias", "would give it again", []string{"alias", "kim@example.org"}},
		{"", "outside-member", "address", "not a mail address", []string{"group", "team", "address", hostile}},
		{"", "outside-member", "address", "not a mail address", []string{"group", "team", "address", "*@partner.example"}},
		{"", "outside-member", "address", "one of your own domains", []string{"group", "team", "address", "typo@example.test"}},
		{"", "outside-member", "address", "a member of team already", []string{"group", "team", "address", "cy@example.test"}},
		{"", "outside-member", "group", "create the group first", []string{"group", "gone", "address", "pat@partner.example"}},
	} {
		p := newPeopleRig(t, cmp.Or(tc.more, "{kind: Account, name: bo}")).send("/tasks/"+tc.task, reply{}, tc.typed...).is(http.StatusBadRequest).lacks("<img src=x", `name="seen"`)
		if !regexp.MustCompile(`id="about-` + tc.field + `"><p class="field-problem[^<]*` + tc.problem).MatchString(p.body) {
			t.Errorf("%v: the field lacks its problem:\n%s", tc, p.body)
		}
	}
}
