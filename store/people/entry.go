package people

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/internal/syntax"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// reading is a record on its way to an entry.
type reading struct {
	*Mapping
	Record
	listed bool // it is meant as a recipient even without an address
	// inCloud: it is a licensed user of Microsoft 365, whose principal name is its address unless it has others.
	inCloud bool
	least   class // what it is, even if it does not say so
	entry   *directoryv1.ImportEntry
}

func (r *reading) fail(format string, args ...any) {
	r.entry.Problem = cmp.Or(r.entry.Problem, clean(fmt.Sprintf(format, args...)))
}

func (r *reading) note(format string, args ...any) {
	r.entry.Notes = append(r.entry.Notes, clean(fmt.Sprintf(format, args...)))
}

func (r *reading) read() *directoryv1.ImportEntry {
	to := &directoryv1.Recipient{}
	r.entry = &directoryv1.ImportEntry{Place: clean(r.Place), Id: r.id(), Dn: NormalDN(cmp.Or(r.DN, r.text(dn))), Recipient: to}
	r.joinRanges()
	to.Addresses = r.addresses()
	to.Alias = r.text(alias)
	r.entry.Disabled = r.Disabled(r.Record)
	if strings.Contains(to.Alias, "@") {
		to.Alias = "" // it is among the addresses
	}
	class := r.class()
	target := r.target(to.Addresses)
	hasNoMail := !r.listed && len(to.Addresses) == 0 && to.Alias+r.text(targetAddress) == ""
	if class == machine || hasNoMail {
		return nil
	}
	switch list := r.references(members); {
	case class == dynamic || r.text(query) != "":
		r.fail("is a dynamic group, whose query cannot be translated; make it by hand, with group.filter")
		fallthrough
	case class == static || len(list) > 0:
		to.Type = &directoryv1.Recipient_Group{Group: r.group(list)}
	case class == outsider || target != "":
		to.Type = &directoryv1.Recipient_Contact{Contact: &directoryv1.Contact{TargetAddress: cmp.Or(target, cmp.Or(to.Addresses...))}}
		if len(to.Addresses) == 0 && target != "" {
			to.Addresses = []string{target}
		}
	default:
		to.Type = &directoryv1.Recipient_Mailbox{Mailbox: r.mailbox()}
		r.entry.Elsewhere = r.elsewhere()
		if name := r.text(login); to.Alias == "" && !strings.ContainsAny(name, `@\ `) {
			to.Alias = name
		}
	}
	r.entry.Keys = append(r.all(login), r.references(key)...)
	to.DisplayName = r.text(displayName)
	to.Person = r.person()
	to.ExemptFromPolicies, to.Restrictions = r.exempt(), r.restrictions()
	return r.entry
}

// class is what a source says that an entry is. Of several, the last in this list counts.
type class int

const (
	unsaid class = iota
	outsider
	static
	dynamic
	machine
)

func (r *reading) class() class {
	c := r.least
	words := r.all(kind)
	for _, s := range r.sources[kind] {
		if strings.EqualFold(s.name, "msExchRecipientTypeDetails") && hasBits(r.Values[s.key], ofExchange) {
			return machine
		}
	}
	if strings.Contains(r.text(login), "#EXT#") { // a guest in Microsoft 365
		c = max(c, outsider)
	}
	for _, word := range words {
		switch fold(word) {
		case "contact", "mailcontact", "guest", "guestmailuser", "mailuser", "kontakt":
			c = max(c, outsider)
		case "group", "groupofnames", "groupofuniquenames", "groupofmembers", "mailgroup", "nismailalias",
			"mailuniversaldistributiongroup", "mailuniversalsecuritygroup", "mailnonuniversalgroup", "groupmailbox", "roomlist",
			"universal", "universalsecurityenabled", "microsoft365", "mailenabledsecurity",
			"distribution", "distributiongroup", "distributionlist", "list", "mailinglist", "gruppe", "verteiler", "groupe":
			c = max(c, static)
		case "posixgroup": // an account may be its own group
			if !slices.ContainsFunc(words, func(w string) bool { return strings.EqualFold(w, "posixAccount") }) {
				c = max(c, static)
			}
		case "msexchdynamicdistributionlist", "dynamicdistributiongroup":
			c = max(c, dynamic)
		case "computer", "organizationalunit", "msexchsystemmailbox", "systemmailbox", "systemattendantmailbox",
			"arbitrationmailbox", "discoverymailbox", "monitoringmailbox":
			c = machine
		}
	}
	return c
}

// addresses has the primary one first. Where Exchange has marked one, mail is only for people to
// read, and may be anybody's.
func (r *reading) addresses() []string {
	var primary, smtp, foreign []string
	for _, a := range r.all(addresses) {
		switch typ, rest := addressType(a); strings.ToUpper(typ) {
		case "", "SMTP", "MAILTO":
			if typ == "SMTP" {
				primary = append(primary, rest)
			} else {
				smtp = append(smtp, rest)
			}
		case "SIP", "SPO", "EUM", "X500": // no mail is addressed so outside Exchange
		default:
			foreign = append(foreign, strings.ToUpper(typ)+":"+rest)
		}
	}
	aliases := slices.DeleteFunc(r.all(alias), func(a string) bool { return !strings.Contains(a, "@") })
	if len(primary) == 0 {
		primary = r.all(address)
		if r.inCloud && len(smtp)+len(aliases) == 0 {
			primary = slices.DeleteFunc(r.all(login), func(name string) bool { return !strings.Contains(name, "@") || strings.Contains(name, "#EXT#") })
		}
		r.markInformal(primary, slices.Concat(smtp, aliases))
	}
	var list []string
	seen := map[string]bool{}
	for _, a := range slices.Concat(primary, smtp, aliases, foreign) {
		if a = syntax.BareAddress(a); !seen[strings.ToLower(a)] {
			list = append(list, a)
			seen[strings.ToLower(a)] = true
		}
	}
	return list
}

// markInformal tells the import which values of the field address no mail system vouches for. Any
// account may have the attribute mail, and a second value of any such column may be a private one.
func (r *reading) markInformal(values, declared []string) {
	if from, _ := r.first(address); len(values) > 0 && (r.listed || fold(from.name) != "mail") {
		declared = append(declared, values[0])
	}
	formal := make(map[string]bool, len(declared))
	for _, a := range declared {
		formal[strings.ToLower(syntax.BareAddress(a))] = true
	}
	for _, a := range values {
		if a = syntax.BareAddress(a); !formal[strings.ToLower(a)] {
			r.entry.InformalAddresses = append(r.entry.InformalAddresses, a)
		}
	}
	r.entry.MailEnabled = len(r.entry.InformalAddresses) > 0 && (len(declared) > 0 || r.text(alias)+r.text(homeServer)+r.text(routingAddress) != "")
}

// addressType divides "TYPE:address".
func addressType(a string) (typ, rest string) {
	if typ, rest, ok := strings.Cut(a, ":"); ok && !strings.ContainsAny(typ, `@"< `) {
		return typ, rest
	}
	return "", a
}

func (r *reading) group(list []string) *directoryv1.DistributionGroup {
	g := &directoryv1.DistributionGroup{Members: list, Owner: cmp.Or(r.references(owner)...)}
	g.ReportToOwner = g.Owner != "" && r.flag(reportToOwner)
	return g
}

func (r *reading) person() *directoryv1.Person {
	p := &directoryv1.Person{
		GivenName: r.text(givenName), Initials: r.text(initials), Surname: r.text(surname),
		Company: r.text(company), Department: r.text(department), Office: r.text(office),
		Title: r.text(title), City: r.text(city), Country: r.text(country),
	}
	if proto.Size(p) == 0 {
		return nil
	}
	return p
}

func (r *reading) exempt() bool {
	const addressPolicies = "{26491cfc-9e50-4857-861b-0cb8df22b5d7}"
	switch from, _ := r.first(exempt); fold(from.name) {
	case "msexchpoliciesexcluded":
		return strings.Contains(strings.ToLower(strings.Join(r.all(exempt), "")), addressPolicies)
	case "emailaddresspolicyenabled":
		return !r.flag(exempt)
	}
	return r.flag(exempt)
}

func (r *reading) restrictions() *directoryv1.RecipientRestrictions {
	x := &directoryv1.RecipientRestrictions{
		AuthenticatedSendersOnly: r.flag(authenticatedOnly), AcceptFrom: r.references(acceptFrom), RejectFrom: r.references(rejectFrom),
		MaxReceiveSize: r.size(maxReceiveSize), MaxSendSize: r.size(maxSendSize), MaxRecipients: r.count(maxRecipients),
	}
	if r.flag(moderated) && len(x.AcceptFrom) == 0 {
		x.AuthenticatedSendersOnly = true
		r.note("is moderated there, and gets the mail of all who have signed in without approval here; name its senders in restrictions.acceptFrom")
	}
	if proto.Size(x) == 0 {
		return nil
	}
	return x
}
