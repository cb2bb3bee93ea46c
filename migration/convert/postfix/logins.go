package postfix

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/migration/convert"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// logins is the users who sign in, and the senders that they own.
type logins struct {
	accounts map[string]*account // by the name that a client gives
	senders  map[string][]string // by Postfix's name of the user
	checked  bool                // some service keeps its users to their own senders
}

type account struct {
	saslName, password, origin string // saslName is the name that smtpd_sender_login_maps knows
}

// loginsFile is where the administrator may put names and passwords that the converter cannot read.
const loginsFile = "logins.export"

// convertPasswords chooses where a listener's passwords are checked.
func (l *listener) convertPasswords(auth *directoryv1.ServerAuthentication) {
	if options := strings.Join(l.list("smtpd_sasl_security_options"), " "); (options == "noanonymous noplaintext" || options == "noplaintext noanonymous") &&
		l.get("smtpd_sasl_tls_security_options") == "noanonymous" {
		l.convertedIfSet("passwords only over TLS", "smtpd_sasl_security_options", "smtpd_sasl_tls_security_options")
	}
	file := l.main.get("config_directory") + "/" + loginsFile
	switch _, err := l.open(file); {
	case err == nil:
		for _, e := range l.table("smtpd_sasl_auth_enable", "texthash:"+file).entries {
			l.addAccount(e.key, &account{e.key, e.value, file})
		}
	case l.get("smtpd_sasl_type") == "dovecot":
		l.convertedIfSet("authentication.dovecotSocket", "smtpd_sasl_auth_enable", "smtpd_sasl_type", "smtpd_sasl_path")
		if l.changed("smtpd_sasl_local_domain") {
			l.NotNeeded(l.label("smtpd_sasl_local_domain"), "Postfix passes no realm to Dovecot.")
		}
		if address, remote := strings.CutPrefix(l.get("smtpd_sasl_path"), "inet:"); remote {
			auth.DovecotSocket = l.proxyDovecot(address)
			return
		}
		auth.DovecotSocket = l.localDovecot()
		return
	case slices.Contains(l.source.host.PAM, l.get("smtpd_sasl_path")):
		auth.DovecotSocket = l.replaceSaslauthd()
		return
	case l.source.host.Logins[l.get("smtpd_sasl_path")] != nil:
		l.readSasldb(l.source.host.Logins[l.get("smtpd_sasl_path")])
	default:
		l.notPossible("smtpd_sasl_auth_enable", "The passwords are in no sasldb that was collected, so no user can sign in yet.",
			"Write lines of the form NAME PASSWORD into "+file+", and convert again. For users of PAM or LDAP, set authentication.dovecotSocket "+
				"or authentication.ldap instead.")
		return
	}
	l.convertedIfSet("Accounts with password hashes; they offer PLAIN, LOGIN and SCRAM, but neither CRAM-MD5 nor DIGEST-MD5",
		"smtpd_sasl_auth_enable", "smtpd_sasl_type", "smtpd_sasl_path", "smtpd_sasl_local_domain")
}

// readSasldb makes two accounts of a user in the default realm, because a client may leave that realm out.
func (l *listener) readSasldb(passwords map[string]string) {
	realm := l.get("smtpd_sasl_local_domain")
	for full, password := range passwords {
		l.addAccount(full, &account{full, password, "sasldb"})
		if name, ok := strings.CutSuffix(full, "@"+cmp.Or(realm, l.get("myhostname"))); ok && realm == "" {
			l.addAccount(name, &account{name, password, "sasldb"})
		} else if ok {
			l.addAccount(name, &account{full, password, "sasldb"})
		}
	}
}

func (c *converter) addAccount(name string, a *account) {
	a.saslName = strings.ToLower(a.saslName)
	if old := c.logins.accounts[strings.ToLower(name)]; old != nil && old.password != a.password {
		c.NotPossible("the login "+name, "Two users have this name, apart from letter case or service. Only one of them can sign in.", "Add an Account for the other.")
	}
	c.logins.accounts[strings.ToLower(name)] = a
}

// loginMismatch reads the restrictions that compare a sender with its owners in smtpd_sender_login_maps.
func (r *restrictionReader) loginMismatch(word string, s step) {
	s.setting += ", " + word
	if !r.signIn {
		r.NotNeeded(s.setting, "Postfix ignores the restriction on a service without SASL.")
		return
	}
	if s.trial {
		r.NotNeeded(s.setting, "After warn_if_reject, the restriction only wrote to Postfix's log.")
		return
	}
	owners := r.senderOwners()
	signedIn := is(filter.Submitter, "user")
	v := verdict{action: actionRefuse, reason: "the sender address belongs to another login"}
	known := word == "reject_known_sender_login_mismatch"
	users := word != "reject_unauthenticated_sender_login_mismatch"
	r.ownersByPattern(word, s, v)
	for _, key := range slices.Sorted(maps.Keys(owners)) {
		sender := inDomain(filter.Sender, key[1:])
		others := never
		if key[0] != '@' {
			sender = r.keyCondition(accessKey{field: filter.Sender, local: localPart(key), domain: domainOf(key)})
		}
		// sendAs cannot take an address out of a domain that somebody else owns, so a rule does that.
		exceptedFromDomain := users && key[0] != '@' && owners["@"+domainOf(key)] != nil
		if known || exceptedFromDomain {
			others = and(signedIn, not(r.signedInAs(owners, key)))
		}
		if word != "reject_authenticated_sender_login_mismatch" {
			r.refuse(s, and(not(signedIn), sender), v)
		}
		if others != never {
			r.refuse(s, and(sender, others), v)
		}
	}
	r.Converted(s.setting, "mail rules, and sendAs of the Accounts")
	if users && !known {
		r.add(s, ownSenders)
	}
}

// senderOwners has the owners of each address and "@domain".
func (r *restrictionReader) senderOwners() map[string][]string {
	owners := map[string][]string{}
	ts := r.lookupTables("smtpd_sender_login_maps")
	for _, t := range ts {
		for _, e := range t.entries {
			keys := []string{e.key}
			if derivesOwner(t, e) {
				continue
			} else if key, literal := e.pattern.key(); t.form != indexed && literal && len(e.within) == 0 && strings.Contains(key, "@") {
				keys[0] = key
			} else if t.form != indexed {
				r.skip(e, "The converter cannot list the senders that a pattern matches, so no user owns them.", "Add them to sendAs of the Accounts.")
				continue
			} else if !strings.Contains(e.key, "@") {
				keys = inDomains(e.key, r.classes.ownNames())
			}
			for _, key := range keys {
				_, value := r.findAddress(ts, example(key))
				if isAddress(example(key)) {
					owners[key] = list(strings.ToLower(value))
				}
			}
		}
	}
	for key, names := range owners {
		for _, name := range names {
			r.logins.senders[name] = append(r.logins.senders[name], key)
		}
	}
	r.convertedIfSet("mail rules, and sendAs of the Accounts", "smtpd_sender_login_maps")
	return owners
}

// derivesOwner says whether an entry makes the login from the address, as /^(.*)@example\.com$/ ${1} does.
func derivesOwner(t *table, e *entry) bool {
	return t.form == patterns && strings.Contains(template(e.value), "${")
}

// ownersByPattern gives each known user the addresses that such an entry derives the user's name from.
func (r *restrictionReader) ownersByPattern(word string, s step, v verdict) {
	ts := r.lookupTables("smtpd_sender_login_maps")
	for _, t := range ts {
		for _, e := range t.entries {
			if !derivesOwner(t, e) {
				continue
			}
			domain, ok := e.pattern.key()
			ownedByLocalPart := ok && domain[0] == '@' && template(e.value) == "${1}"
			if !ownedByLocalPart || !r.source.collected || word == "reject_known_sender_login_mismatch" {
				r.skip(e, "The converter cannot list the senders that a pattern matches, so no user owns them.", "Add them to sendAs of the Accounts.")
				continue
			}
			if word != "reject_authenticated_sender_login_mismatch" {
				r.refuse(s, and(not(is(filter.Submitter, "user")), matching(filter.Sender, e)), v)
			}
			for _, name := range r.loginNames() {
				if found, _ := ts.find(name + domain); found == e && isAddress(name+domain) {
					r.logins.senders[name] = append(r.logins.senders[name], name+domain)
				}
			}
			r.Step("The converter has applied " + e.where + " to the host's users and the known logins. Give each other user an Account with sendAs.")
		}
	}
}

// loginNames are the names under which people may sign in. System users have no password.
func (c *converter) loginNames() (names []string) {
	for _, a := range c.logins.accounts {
		names = append(names, a.saslName)
	}
	for _, u := range c.source.host.Users {
		if u.UID >= 1000 && u.Name != "nobody" {
			names = append(names, strings.ToLower(u.Name))
		}
	}
	return names
}

// signedInAs holds for the owners of a key. For a domain it also holds for the addresses that have owners of their own.
func (r *restrictionReader) signedInAs(owners map[string][]string, key string) condition {
	var each []condition
	for _, owner := range owners[key] {
		each = append(each, is(filter.Account, owner))
	}
	for _, name := range slices.Sorted(maps.Keys(r.logins.accounts)) {
		if slices.Contains(owners[key], r.logins.accounts[name].saslName) {
			each = append(each, is(filter.Account, name))
		}
	}
	if key[0] == '@' {
		for _, other := range slices.Sorted(maps.Keys(owners)) {
			if other != key && strings.HasSuffix(other, key) {
				each = append(each, r.keyCondition(accessKey{field: filter.Sender, local: localPart(other), domain: key[1:]}))
			}
		}
	}
	return or(each...)
}

// keepToOwnSenders notes that signed-in clients reach a restriction that keeps them to their own senders.
func (w *walk) keepToOwnSenders(s step) {
	if w.left.meeting(s).signedIn.empty() {
		return
	}
	w.logins.checked = true
	if s.conditional() || len(w.earlier) > 0 {
		w.NotPossible(s.setting, "The restriction had exceptions for some senders or recipients, and sendAs has none.", "Add those senders to sendAs.")
	}
	w.Converted(s.setting, "sendAs, which is stricter: it holds for all clients and ports, and for the From field too")
}

// convertAccounts adds the Accounts. Without a restriction, Postfix lets a user send from any address.
func (c *converter) convertAccounts() {
	for _, l := range c.listeners {
		if l.signIn {
			l.spec.SenderPolicy = cmp.Or(l.spec.SenderPolicy, &directoryv1.SenderPolicy{})
			l.spec.SenderPolicy.AnyAddress = !c.logins.checked
			l.spec.SenderPolicy.OwnAddressesOnly = c.logins.checked
			if !c.logins.checked {
				c.Converted("the senders of users who sign in", "senderPolicy.anyAddress, because Postfix did not keep users to their own senders; "+
					"it also frees the organisation's other Accounts that have no sendAs")
			}
		}
		if l.spec.GetAuthentication().GetDovecotSocket() != "" && c.logins.checked {
			c.Step("A Dovecot user who is not in smtpd_sender_login_maps could send no mail, and can now use the addresses of the login name. " +
				"To stop such a user, add an Account with `dovecot: true` and `disabled: true`.")
			for name := range c.logins.senders {
				c.logins.accounts[name] = cmp.Or(c.logins.accounts[name], &account{saslName: name, origin: "smtpd_sender_login_maps"})
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(c.logins.accounts)) {
		a := c.logins.accounts[name]
		err := error(nil)
		spec := &directoryv1.Account{Dovecot: a.password == ""}
		if c.logins.checked {
			if spec.SendAs = slices.Compact(slices.Sorted(slices.Values(c.logins.senders[a.saslName]))); spec.SendAs == nil {
				spec.SendAs = []string{"@none.invalid"} // an empty list would allow the user's own address
			}
		}
		if !spec.Dovecot {
			spec.Keys, err = directory.HashPassword(a.password)
		}
		switch {
		case err != nil || convert.Name(name) != name:
			c.NotPossible("the login "+name, "An Account cannot have this name or this password, so it is left out.", "Add an Account, and change the client.")
		case slices.ContainsFunc(c.existing, func(o *directory.Object) bool {
			return o.GetAccount() != nil && strings.EqualFold(o.GetMetadata().GetName(), name)
		}):
			c.NotPossible("the login "+name, "An Account of this name exists, and keeps its password and senders.", "Change or delete that Account.")
		default:
			c.Add(name, "From "+a.origin+".", spec)
		}
	}
}
