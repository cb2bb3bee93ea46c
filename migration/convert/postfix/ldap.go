package postfix

import (
	"cmp"
	"net"
	"path"
	"slices"
	"strings"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"

	"github.com/postroad/postroad/internal/lazyregexp"
)

// These match a part of an LDAP filter that compares an attribute with the whole address, or with its local part.
var (
	addressTest = lazyregexp.New(`\(([\w-]+)=(?i:smtp:)?%[sS]\)`)
	userTest    = lazyregexp.New(`\(([\w-]+)=%[uU]\)`)
)

// unreadFields would make an entry anything but a known address whose mail is passed on.
const unreadFields = "type alias login homeServer forwardTo targetAddress members query moderated authenticatedSendersOnly acceptFrom rejectFrom " +
	"maxReceiveSize maxSendSize maxRecipients"

// directorySource is the source for an LDAP table of valid recipients, without credentials. It is nil if
// the table has an export, or does more than look for addresses or user names.
func (v view) directorySource(name, spec string) *directoryv1.DirectorySource {
	if _, exported := v.readExport(spec); exported || !strings.HasPrefix(strings.TrimPrefix(spec, "proxy:"), "ldap:/") {
		return nil
	}
	o := v.options(spec)
	source := v.ldapSearch(o, map[string]class{"relay_recipient_maps": relayed, "virtual_mailbox_maps": virtualMailbox, "local_recipient_maps": local}[name])
	if source == nil {
		return nil
	}
	fixedSearch := o["search_base"] != "" && !strings.Contains(source.Filter+o["search_base"], "%")
	wholeSubtree := cmp.Or(o["scope"], "sub") == "sub"
	specialAccess := o["bind"] == "sasl" || strings.Contains(o["server_host"], "ldapi:") || o["tls_cert"] != ""
	expandsGroups := o["special_result_attribute"]+o["terminal_result_attribute"]+o["leaf_result_attribute"] != ""
	if !fixedSearch || !wholeSubtree || specialAccess || expandsGroups {
		return nil
	}
	source.Bases = []string{o["search_base"]}
	source.CaFile = o["tls_ca_cert_file"]
	source.Servers = []string{v.Server()}
	for field := range strings.FieldsSeq(unreadFields) {
		source.Attributes = append(source.Attributes, field+"=")
	}
	for _, host := range list(cmp.Or(o["server_host"], "localhost")) {
		if _, _, err := net.SplitHostPort(host); err != nil && !strings.Contains(host, "://") {
			host = net.JoinHostPort(host, cmp.Or(o["server_port"], "389"))
		}
		if !strings.Contains(host, "://") {
			host = "ldap://" + host
		}
		source.Urls = append(source.Urls, strings.TrimSuffix(host, "/"))
		source.Plaintext = source.Plaintext || strings.HasPrefix(host, "ldap://") && o["start_tls"] != "yes"
	}
	return source
}

// ldapSearch has the filter and the attributes that find all keys of a table for one address class. It is nil if no search does.
func (c *converter) ldapSearch(o map[string]string, of class) *directoryv1.DirectorySource {
	query := o["query_filter"]
	if !strings.HasPrefix(query, "(") {
		query = "(" + query + ")"
	}
	domains, all := c.askedDomains(o["domain"], of)
	if users := userTest().FindAllStringSubmatch(query, -1); len(users) == 1 && len(domains) == 1 && c.isMailDomain(domains[0]) && of != local {
		attribute := users[0][1]
		return &directoryv1.DirectorySource{Filter: withResult(userTest().ReplaceAllString(query, "($1=*)"), o, attribute), AddressDomain: domains[0],
			Attributes: []string{"address=" + attribute, "addresses=", "routingAddress=" + attribute}}
	}
	var attributes []string
	for _, m := range addressTest().FindAllStringSubmatch(query, -1) {
		attributes = append(attributes, m[1])
	}
	// One attribute must hold the plain address to which the entry's mail is sent.
	if !all || !slices.ContainsFunc(attributes, func(a string) bool { return strings.EqualFold(a, "mail") }) {
		return nil
	}
	return &directoryv1.DirectorySource{Filter: withResult(addressTest().ReplaceAllString(query, "($1=*)"), o, attributes...),
		Attributes: []string{"addresses=" + strings.Join(attributes, ","), "routingAddress=mail"}}
}

func (c *converter) isMailDomain(pattern string) bool {
	return isDomain(pattern) && !c.isHostName(pattern)
}

// askedDomains are the domains of a class for which Postfix asks a table with that option domain, and whether these are all of the class.
func (c *converter) askedDomains(option string, of class) (domains []string, all bool) {
	patterns := slices.DeleteFunc(slices.Clone(c.classes.patterns), func(p string) bool { return c.classes.class[p] != of })
	listed := list(strings.ToLower(option))
	if len(listed) == 0 {
		return patterns, true
	} else if strings.ContainsAny(option, "/:!") { // a file, a table or an exception
		return nil, false
	}
	all = !slices.ContainsFunc(patterns, func(p string) bool { return !slices.Contains(listed, p) })
	return slices.DeleteFunc(listed, func(domain string) bool { return c.classes.of(domain) != of }), all
}

// withResult narrows a filter to the entries that have a result attribute, because Postfix finds no others.
func withResult(filter string, o map[string]string, tested ...string) string {
	results := list(cmp.Or(o["result_attribute"], "maildrop"))
	if len(tested) == 1 && slices.ContainsFunc(results, func(a string) bool { return strings.EqualFold(a, tested[0]) }) {
		return filter
	}
	present := "(" + strings.Join(results, "=*)(") + "=*)"
	if len(results) > 1 {
		present = "(|" + present + ")"
	}
	return "(&" + filter + present + ")"
}

// addDirectorySource converts a table of the recipients whose mail goes to another host. It is false if the table is none for a source.
func (r *recipients) addDirectorySource(name, spec string) bool {
	source := r.main.directorySource(name, spec)
	if source == nil {
		return false
	}
	o := r.main.options(spec)
	label := strings.TrimSuffix(path.Base(spec), ".cf")
	if o["bind"] != "no" && o["bind_dn"] != "" {
		source.Credentials = &directoryv1.OutboundCredentials{User: o["bind_dn"], PasswordFile: r.Password(label, o["bind_pw"])}
	}
	label = r.Add(label, "From "+name+". Each entry becomes a relay recipient.", source)
	target := "its address in the attribute mail"
	if source.AddressDomain != "" {
		target = "its first user name"
	}
	r.main.converted(name, "DirectorySource "+label+"; mail for another address of an entry is passed on to "+target)
	r.Step("After apply, run `postroadctl source sync " + label + "`. Mail for the recipients in LDAP is refused until that has succeeded. " +
		"With TLS, Postroad always checks the certificate of the LDAP server.")
	return true
}
