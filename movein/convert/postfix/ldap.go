package postfix

import (
	"cmp"
	"net"
	"path"
	"regexp"
	"slices"
	"strings"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// addressTest matches a part of an LDAP filter that compares an attribute with the whole address.
var addressTest = regexp.MustCompile(`(?i)\(([\w-]+)=(smtp:)?%s\)`)

// unreadFields would make an entry anything but a known address whose mail is passed on.
const unreadFields = "type alias login homeServer forwardTo targetAddress members query moderated authenticatedSendersOnly acceptFrom rejectFrom " +
	"maxReceiveSize maxSendSize maxRecipients"

// directorySource is the source for an LDAP table of valid recipients, without credentials. It is nil if
// the table has an export, or does more than look for addresses.
func (v view) directorySource(spec string) *directoryv1.DirectorySource {
	if _, exported := v.readExport(spec); exported || !strings.HasPrefix(strings.TrimPrefix(spec, "proxy:"), "ldap:/") {
		return nil
	}
	o := v.options(spec)
	query := o["query_filter"]
	if !strings.HasPrefix(query, "(") {
		query = "(" + query + ")"
	}
	var attributes []string
	for _, m := range addressTest.FindAllStringSubmatch(query, -1) {
		attributes = append(attributes, m[1])
	}
	source := &directoryv1.DirectorySource{Bases: []string{o["search_base"]}, Filter: addressTest.ReplaceAllString(query, "($1=*)"),
		CaFile: o["tls_ca_cert_file"], Servers: []string{v.Server()}}
	// One attribute must hold the plain address to which the entry's mail is sent.
	hasMail := slices.ContainsFunc(attributes, func(a string) bool { return strings.EqualFold(a, "mail") })
	if !hasMail || o["search_base"] == "" || strings.Contains(source.Filter+o["search_base"], "%") || cmp.Or(o["scope"], "sub") != "sub" ||
		o["bind"] == "sasl" || o["tls_cert"]+o["domain"]+o["special_result_attribute"] != "" || strings.Contains(o["server_host"], "ldapi:") {
		return nil
	}
	source.Attributes = []string{"addresses=" + strings.Join(attributes, ","), "routingAddress=mail"}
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

// addDirectorySource converts a table of the recipients whose mail goes to another host. It is false if the table is none for a source.
func (r *recipients) addDirectorySource(name, spec string) bool {
	source := r.main.directorySource(spec)
	if source == nil {
		return false
	}
	o, label := r.main.options(spec), strings.TrimSuffix(path.Base(spec), ".cf")
	if o["bind"] != "no" && o["bind_dn"] != "" {
		source.Credentials = &directoryv1.OutboundCredentials{User: o["bind_dn"], PasswordFile: r.Password(label, o["bind_pw"])}
	}
	label = r.Add(label, "From "+name+". Each entry becomes a relay recipient.", source)
	r.main.converted(name, "DirectorySource "+label+"; mail for another address of an entry is passed on to its address in the attribute mail")
	r.Step("After apply, run `postroadctl source sync " + label + "`. Mail for the recipients in LDAP is refused until that has succeeded. " +
		"With TLS, Postroad always checks the certificate of the LDAP server.")
	return true
}
