package postfix

import (
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/internal/lazyregexp"
	"github.com/postroad/postroad/node/outbound/hostusers"
)

// hostNames is what Postfix's local program knows about the names that it gets mail for.
type hostNames struct {
	aliases, forwards map[string][]string // the targets of a name
	// A user's command runs as that user, and the command of an alias as nobody.
	userCommands, aliasCommands map[string]string
	aliasUsers                  map[string]string // who take the place of nobody
}

// isLocal says whether Postfix's local program gets the mail for an address or a domain.
func (r *recipients) isLocal(key string) bool {
	w, _ := r.wayFor(r.destinationOf(strings.ToLower(key)), "*")
	return w.fate == delivered && w.transport == "local"
}

// localDomains are the domains whose mail Postfix's local program gets. myorigin comes first.
func (r *recipients) localDomains() []string {
	return slices.DeleteFunc(slices.Concat(r.classes.ownNames(), r.classes.adopted), func(d string) bool { return r.classes.class[d] != local || !r.isLocal(d) })
}

func localPart(address string) string {
	return strings.ToLower(strings.TrimSuffix(address, "@"+domainOf(address)))
}

func (r *recipients) readAliases() {
	r.hostNames = hostNames{map[string][]string{}, map[string][]string{}, map[string]string{}, map[string]string{}, map[string]string{}}
	domains := r.localDomains()
	r.hasLocalDomains = len(domains) > 0
	if !r.hasLocalDomains {
		if r.main.changed("alias_maps") {
			r.NotNeeded(r.main.label("alias_maps"), "Postfix delivers no domain locally, so it never looks at the aliases.")
		}
		return
	}
	known := r.main.get("local_recipient_maps")
	acceptedAsUser := func(name string) bool { return r.isUser(name) && strings.Contains(known, "passwd.byname") }
	for i, t := range r.main.lookupTables("alias_maps") {
		listed := known == "" || strings.Contains(known, r.main.list("alias_maps")[i])
		for _, e := range t.entries {
			alwaysAccepted := e.key == "postmaster" || e.key == "mailer-daemon"
			if !listed && !alwaysAccepted && !acceptedAsUser(e.key) {
				r.main.notPossible("local_recipient_maps", "It lacks "+t.name+", so Postfix may have refused those aliases to SMTP clients. Postroad accepts them.",
					"Refuse the private aliases with a MailRule. If none is private, add $alias_maps in your copy of main.cf.")
			}
			addresses := inDomains(e.key, domains)
			if t.form != indexed || !isAddress(addresses[0]) {
				r.skip(e, "The alias is a pattern or no valid name, and is left out.", "Add a Recipient, or a rewrite rule for the field recipient.")
			} else if r.aliases[e.key] == nil {
				var commands map[string]string
				owner := r.aliasUser(t)
				ordinaryUser := e.key != "root" && r.isUser(e.key)
				if owner != "" && !ordinaryUser && r.runsCommands("alias") {
					commands = r.aliasCommands
				}
				if r.aliases[e.key] = r.localTargets(r.included(e), addresses, commands); r.aliases[e.key] != nil {
					r.add("alias_maps", addresses, r.aliases[e.key])
				}
				if commands[e.key] != "" && owner != "nobody" {
					r.aliasUsers[e.key] = owner
				}
			}
		}
	}
}

// aliasUser is the user who runs the commands of a table of aliases, or empty if that is unknown. Postfix takes the table's owner.
func (r *recipients) aliasUser(t *table) string {
	uid, known := r.source.host.Owners[t.name]
	systemAliases := path.Base(t.name) == "aliases" && strings.Contains(t.name, ":/etc/")
	ownedByRoot := uid == 0 && (known || systemAliases)
	if ownedByRoot {
		return r.main.peek("default_privs")
	}
	if i := slices.IndexFunc(r.source.host.Users, func(u user) bool { return u.UID == uid }); known && i >= 0 {
		return r.source.host.Users[i].Name
	}
	return ""
}

// runsCommands says whether Postfix gave the commands in an "alias" or a "forward" file to an unrestricted shell.
func (r *recipients) runsCommands(in string) bool {
	allowed := r.main.setting("allow_mail_to_commands")
	return (allowed == nil || slices.Contains(list(allowed.value), in)) && r.main.peek("local_command_shell") == ""
}

func (c *converter) isUser(name string) bool {
	return slices.ContainsFunc(c.source.host.Users, func(u user) bool { return u.Name == name })
}

// fileTargets joins the lines of a .forward file or an :include: list.
func fileTargets(file []byte) string {
	return strings.Join(slices.DeleteFunc(physicalLines(file), func(line string) bool {
		return strings.HasPrefix(line, "#") || strings.Trim(line, blanks) == ""
	}), ", ")
}

var (
	includeTarget = lazyregexp.New(`"?:include:\s*(/[^\s,"]+)"?`)
	commandTarget = lazyregexp.New(`(?:^|[\s,])(?:"\|([^"\\]*)"|\|"([^"\\]*)"|\|([^\s,"]+))\s*(?:,|$)`)
	fileTarget    = lazyregexp.New(`(?:^|[\s,])"?(/[^\s,"\\]+)"?\s*(?:,|$)`)
	nullTarget    = lazyregexp.New(`(?:^|[\s,])"?/dev/null"?\s*(?:,|$)`)
)

// included gives an alias with the addresses of its :include: lists in their place. A list with commands or files stays unread.
func (r *recipients) included(e *entry) *entry {
	expanded := *e
	expanded.value = includeTarget().ReplaceAllStringFunc(e.value, func(target string) string {
		name := includeTarget().FindStringSubmatch(target)[1]
		file, err := r.open(name)
		if err != nil || strings.Contains(string(file), "|") || fileTarget().MatchString(nullTarget().ReplaceAllString(fileTargets(file), ",")) {
			return target
		}
		r.Converted(name, "the members of an alias; later changes of the file have no effect")
		return fileTargets(file)
	})
	return &expanded
}

// localTargets reads an alias or a .forward file. A command takes the place of the name's own mailbox,
// and goes into commands. If that is nil, the command is reported.
func (r *recipients) localTargets(e *entry, addresses []string, commands map[string]string) (targets []string) {
	rest := *e
	command := ""
	if rest.value = nullTarget().ReplaceAllString(e.value, ","); len(list(rest.value)) == 0 && rest.value != e.value {
		command = "cat >/dev/null"
		if commands == nil {
			commands = r.aliasCommands // it needs no rights
		}
	} else if m := commandTarget().FindStringSubmatch(rest.value); m != nil && commands != nil {
		command = m[1] + m[2] + m[3]
		rest.value = strings.Replace(rest.value, m[0], ",", 1)
	} else if m := fileTarget().FindStringSubmatch(rest.value); m != nil && commands != nil && !r.main.changed("allow_mail_to_files") &&
		!strings.HasSuffix(rest.value[:strings.Index(rest.value, m[0])], ":") { // ":include: /file" is a list that could not be read
		command = hostusers.AppendTo + " " + m[1]
		rest.value = strings.Replace(rest.value, m[0], ",", 1)
		r.Step("If " + m[1] + " is an mbox file, it must belong to the user who delivers there. Otherwise its mail waits.")
	}
	name := localPart(addresses[0])
	targets = r.targets(&rest, addresses)
	if r.unconverted[&rest] {
		return nil
	}
	if command != "" {
		if slices.ContainsFunc(targets, func(to string) bool { return localPart(to) == name && r.isLocal(to) }) {
			r.skip(e, "A name has a mailbox or a command, not both, so the command is left out.", "Let the command store the mail too.")
		} else {
			commands[name] = command
			targets = append(targets, addresses[0])
		}
	}
	for i, to := range targets {
		if r.isLocal(to) {
			targets[i] = r.pastVirtual(to)
		}
	}
	return targets
}

// pastVirtual is an address of the same local name that no virtual alias takes. The local program
// delivers to a local target itself, so virtual aliases do not apply to it.
func (r *recipients) pastVirtual(address string) string {
	for _, other := range append([]string{address}, inDomains(localPart(address), r.localDomains())...) {
		if a := r.find(other); a == nil || a.origin != "virtual_alias_maps" {
			return other
		}
	}
	return address
}

// shadowed gives a local target an address of its own if virtual aliases send the mail for all its addresses elsewhere.
func (r *recipients) shadowed(from *alias, target string) string {
	const domain = "localhost.invalid"
	name := localPart(target)
	v := r.find(target)
	if v == nil || v == from || v.origin != "virtual_alias_maps" ||
		!slices.ContainsFunc(v.targets, func(to string) bool { return localPart(to) != name || !r.isLocal(to) }) {
		return target
	}
	own := name + "@" + domain
	r.classes.class[domain] = local
	knownName := r.isUser(name) || name == "root" || r.aliases[name] != nil
	if !r.isLocal(own) || r.main.get("mailbox_transport") != "" || !knownName {
		r.NotPossible(from.origin+", "+from.addresses[0], "Postfix applied no virtual alias to its local target "+name+", but Postroad does.",
			"Write the final address into your copy of the alias.")
		return target
	}
	r.add("mydestination", []string{own}, []string{own})
	r.onlyByAlias(from, own)
	return own
}

// readUsers makes recipients of the host's users, and reads their .forward files.
func (r *recipients) readUsers() {
	known := r.main.get("local_recipient_maps")
	users := r.source.host.Users
	domains := slices.DeleteFunc(slices.Concat(r.classes.ownNames(), r.classes.adopted), func(d string) bool {
		w, _ := r.wayFor(r.destinationOf(d), "*")
		return r.classes.class[d] != local || w.fate != delivered && (w.fate != sent || known == "")
	})
	if len(domains) == 0 {
		return
	}
	listed := known == "" || strings.Contains(known, "passwd.byname")
	switch i := slices.IndexFunc(domains, r.canHavePolicy); {
	case r.source.collected || !listed:
		r.main.converted("mydestination", "the addresses of recipients; add a Recipient for each later user or alias")
	case i >= 0:
		r.main.notPossible("mydestination", "The users of the host had mailboxes in "+domains[i]+
			". They are not in Postfix's files, so their mail is refused unless an alias names them.", r.source.missingFile())
	default:
		r.main.converted("mydestination", "the addresses of root and of the aliases")
	}
	if !r.source.collected {
		r.Step("A folder has neither the users of the host nor their .forward files. Mail for a user whom no alias names is treated as mail " +
			"for an unknown address, and no .forward file applies. To carry both over, convert an archive of `postroadctl convert collect-postfix`.")
		users = []user{{Name: "root"}}
	}
	for _, u := range users {
		addresses := inDomains(u.Name, domains)
		if u.Name != strings.ToLower(u.Name) || !isAddress(addresses[0]) { // Postfix does not find such a user either
			continue
		}
		r.readForward(u)
		if listed && r.aliases[u.Name] == nil && !r.broken[addresses[0]] {
			r.add("mydestination", addresses, []string{r.pastVirtual(addresses[0])})
		}
	}
}

func (r *recipients) readForward(u user) {
	domains := r.localDomains()
	file := path.Join(u.Home, ".forward")
	if len(domains) == 0 || !r.source.collected || r.main.peek("forward_path") != r.main.usual("forward_path") {
		return
	}
	for _, name := range u.Forwards {
		text, err := r.open(path.Join(u.Home, name))
		e := &entry{where: path.Join(u.Home, name), value: fileTargets(text)}
		delimiters := r.main.get("recipient_delimiter")
		switch {
		case e.where != file:
			if strings.ContainsAny(name[len(".forward"):][:1], delimiters) {
				r.skip(e, "Mail with this tag goes where the user's other mail goes.", "Add a Recipient for the address with the tag.")
			}
		case err != nil:
			r.skip(e, "The file could not be read, so the mail stays in the mailbox.", r.source.missingFile())
		case e.value != "":
			var commands map[string]string
			if r.runsCommands("forward") {
				commands = r.userCommands
			}
			if r.forwards[u.Name] = r.localTargets(e, inDomains(u.Name, domains), commands); r.forwards[u.Name] != nil {
				r.Converted(file, "the user's Recipient; later changes of the file have no effect")
			}
		}
	}
}

// throughLocal replaces the target at which an alias ends by what the local program makes of it: first its alias, then its .forward.
func (r *recipients) throughLocal(a *alias) (targets []string) {
	for _, to := range a.targets {
		name := localPart(to)
		next := []string{to}
		redirected := r.aliases[name] != nil || r.forwards[name] != nil
		if r.find(to) != a || !redirected || !r.isLocal(to) {
			targets = append(targets, to)
			continue
		}
		if a.origin != "alias_maps" && r.aliases[name] != nil {
			next = r.aliases[name]
		}
		for _, to := range next {
			if localPart(to) == name && r.forwards[name] != nil && r.isLocal(to) {
				targets = append(targets, r.forwards[name]...)
			} else {
				targets = append(targets, to)
			}
		}
	}
	return targets
}

// readUnknownUsers converts luser_relay into a catch-all address. Mail reaches it only if smtpd accepts every name.
func (r *recipients) readUnknownUsers() {
	domains := r.localDomains()
	if len(domains) == 0 || r.main.get("local_recipient_maps") != "" || r.main.get("mailbox_transport")+r.main.get("fallback_transport") != "" {
		return
	}
	written := r.main.get("luser_relay")
	if to := r.qualified(written); written != "" && !strings.Contains(written, "$") && isAddress(to) {
		r.add("luser_relay", inDomains("*", domains), []string{r.pastVirtual(to)})
	}
}

// unknownAt holds for the recipients at one of the host's own names whom no alias takes.
func (r *recipients) unknownAt(hostNames []string) condition {
	names := map[string]bool{"postmaster": true}
	unlisted := always
	addresses := slices.Collect(maps.Keys(r.byAddress))
	if r.system.names != nil {
		unlisted = takenByCatchAll()
		addresses = nil
	}
	for _, name := range r.system.names {
		names[regexp.QuoteMeta(name)] = true
	}
	for _, address := range addresses {
		if r.isHostName(domainOf(address)) {
			names[regexp.QuoteMeta(localPart(address))] = true
		}
	}
	var domains []condition
	delimiters := r.main.get("recipient_delimiter")
	end := "@"
	tags := len(r.localDomains()) > 0 && strings.Contains(delimiters, "+") // the separator of a domain without a policy
	for _, name := range hostNames {
		if r.byAddress["*@"+name] == nil {
			domains = append(domains, inDomain(filter.Recipient, name))
		}
	}
	if tags {
		end = "[+@]"
	}
	if others := strings.ReplaceAll(delimiters, "+", ""); others != "" && len(hostNames) > 0 {
		r.main.notPossible("recipient_delimiter", "At the host's own names only + begins a tag, so mail for root"+others[:1]+"cron@"+hostNames[0]+" is refused.",
			"Give the Recipients those tagged addresses that are in use, and allow them in the rule unknown-recipients. `postroadctl replay` lists them.")
	}
	known := compare(filter.Recipient, filter.Regexp, "^("+strings.Join(slices.Sorted(maps.Keys(names)), "|")+")"+end)
	return and(or(domains...), unlisted, not(known))
}
