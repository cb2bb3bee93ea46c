package postfix

import (
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/postroad/postroad/filter"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// This file joins the host's system users, such as games and daemon, into one Recipient whose mail goes to root.
// Postfix accepted their mail, but a new host lacks many of them, and a Recipient for each would be most of the file.
//
// That Recipient has their addresses in the mail domains, and a catch-all at each of the host's own names.
// A rule keeps other addresses from the catch-all.

// joinSystemUsers replaces the aliases of the system users to which the configuration gives no meaning.
func (r *recipients) joinSystemUsers() {
	domains := r.localDomains()
	if !r.mayJoinUsers(domains) {
		return
	}
	named := r.namedUsers()
	joined := map[*alias]bool{}
	var names []string
	for _, u := range r.source.host.Users {
		a := r.byAddress[u.Name+"@"+domains[0]]
		plain := a != nil && a.origin == "mydestination" && len(a.addresses) == len(domains) && !joined[a]
		if plain && !named[u.Name] && r.isIdleUser(u) {
			joined[a] = true
			names = append(names, u.Name)
		}
	}
	if len(names) < 2 {
		return
	}
	slices.Sort(names)
	r.order = slices.DeleteFunc(r.order, func(a *alias) bool { return joined[a] })
	maps.DeleteFunc(r.byAddress, func(_ string, a *alias) bool { return joined[a] })
	var addresses, catchAlls []string
	for _, domain := range domains {
		if r.isHostName(domain) {
			catchAlls = append(catchAlls, "*@"+domain)
			continue
		}
		for _, name := range names {
			addresses = append(addresses, name+"@"+domain)
		}
	}
	r.system = systemUsers{names: names, addresses: append(addresses, catchAlls...), root: r.find(r.pastVirtual("root@" + domains[0]))}
	r.differs("Mail for the system users that cannot log in now goes to root. Postfix kept it in their own mailboxes. " +
		"If a program reads one of those, move the user from " + systemUsersName + " to a Recipient with a mailbox.")
}

const systemUsersName = "system-users"

// systemUsers are the users that share one Recipient.
type systemUsers struct {
	names, addresses []string
	root             *alias
}

// mayJoinUsers says whether root has a Recipient, and whether a catch-all at the host's names would change nothing else.
func (r *recipients) mayJoinUsers(domains []string) bool {
	listsOtherRecipients := func(p string) bool {
		return r.isHostName(p) && !slices.Contains(domains, p) && r.classes.class[p] != foreign && !r.acceptsAll(p)
	}
	if slices.ContainsFunc(r.classes.patterns, listsOtherRecipients) {
		return false
	}
	if len(domains) == 0 || r.servers > 1 || r.find(r.pastVirtual("root@"+domains[0])) == nil {
		return false
	}
	takesAll := func(domain string) bool { return r.find("*@"+domain) != nil || r.acceptsAll(domain) }
	checksSenders := func(l *listener) bool {
		return slices.ContainsFunc(l.spec.Checks, func(c *directoryv1.Check) bool {
			return slices.Contains(c.Refuse, directoryv1.Defect_DEFECT_UNLISTED_SENDER)
		})
	}
	othersKnowUsers := r.main.changed("mailbox_command_maps") || r.main.changed("mailbox_transport")
	return !slices.ContainsFunc(domains, takesAll) && !slices.ContainsFunc(r.listeners, checksSenders) && !othersKnowUsers
}

// isIdleUser says whether a user is a system user whose mail neither a person nor a program is likely to read.
func (r *recipients) isIdleUser(u user) bool {
	const firstOfPackages, firstOfPeople, nobody = 100, 1000, 65534
	if u.UID == 0 || u.UID >= firstOfPeople && u.UID != nobody {
		return false
	}
	logsIn := !slices.Contains(list("nologin false true sync halt shutdown"), path.Base(u.Shell))
	getsBounces := slices.Contains(list("www-data apache nginx http wwwrun"), u.Name)
	mayHaveProcmailrc := r.main.peek("mailbox_command") != "" && u.UID >= firstOfPackages && u.UID != nobody
	return !logsIn && !getsBounces && !mayHaveProcmailrc && len(u.Forwards) == 0
}

// namedUsers has the local parts of all words that may be addresses in the tables, the .forward files and the settings.
func (r *recipients) namedUsers() map[string]bool {
	var words []string
	for _, t := range r.tables {
		for _, e := range t.entries {
			words = append(append(words, e.key), list(e.value)...)
		}
	}
	for _, targets := range slices.Concat(slices.Collect(maps.Values(r.aliases)), slices.Collect(maps.Values(r.forwards))) {
		words = append(words, targets...)
	}
	for _, s := range r.source.settings {
		if s.name == "always_bcc" || strings.HasSuffix(s.name, "_recipient") {
			words = append(words, view{r.converter, s.service}.peekValue(s.name))
		}
	}
	named := map[string]bool{}
	for _, word := range words {
		name, _, _ := strings.Cut(strings.ToLower(strings.Trim(word, `\"<>`)), "@")
		named[name] = true
		if i := strings.IndexAny(name, r.main.peek("recipient_delimiter")); i > 0 {
			named[name[:i]] = true
		}
	}
	return named
}

// addSystemUsers makes their Recipient. It comes after all others, so that no alias leads to its catch-all.
func (r *recipients) addSystemUsers() {
	if r.system.names != nil {
		r.Add(systemUsersName, "From mydestination. The system users that cannot log in. The rule from mydestination decides which mail reaches the addresses with *.",
			&directoryv1.Recipient{Addresses: r.system.addresses,
				Type: &directoryv1.Recipient_Group{Group: &directoryv1.DistributionGroup{Members: []string{r.system.root.name}}}})
	}
}

// mirrorHostNames moves the mail for the host's own names into a mail domain that has the same recipients. The recipient
// policy then refuses unknown addresses, and no rule has to list the known ones. It returns false if there is no such domain.
func (r *recipients) mirrorHostNames(hostNames []string) bool {
	domains := r.localDomains()
	i := slices.IndexFunc(domains, r.canHavePolicy)
	if r.system.names == nil || i < 0 || len(hostNames) == 0 {
		return false
	}
	if slices.ContainsFunc(r.recipientMaps(), func(t *table) bool { return t.form != indexed }) || r.rewriting != nil {
		return false
	}
	alike := append(slices.Clone(hostNames), domains[i])
	for _, address := range slices.Concat(slices.Collect(maps.Keys(r.byAddress)), slices.Collect(maps.Keys(r.existingHolders))) {
		differs := func(other string) bool { return r.find(other) != r.find(address) }
		if slices.Contains(alike, domainOf(address)) && slices.ContainsFunc(inDomains(localPart(address), alike), differs) {
			return false
		}
	}
	spec := &directoryv1.MailRule{Action: actionRewrite, Fields: []string{"recipient"}}
	for _, name := range hostNames {
		spec.Addresses = append(spec.Addresses, &directoryv1.AddressRewrite{Address: "@" + name, To: "@" + domains[i]})
	}
	return r.rule("host-names", "mydestination. The host's own names have the same recipients as "+domains[i], always, spec)
}

// takenByCatchAll holds for the addresses that no Recipient lists.
func takenByCatchAll() condition { return compare(filter.Addressee, filter.Regexp, `^\*@`) }
