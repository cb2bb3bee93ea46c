package people

import (
	"slices"
	"strings"

	"github.com/go-ldap/ldap/v3"

	"github.com/postroad/postroad/internal/syntax"
)

// NormalDN gives one spelling, but for letter case, to all that mean the same. What is no DN
// stays. Unlike the library's form it keeps letters outside ASCII: people read and filter it.
func NormalDN(s string) string {
	parsed, err := ldap.ParseDN(s)
	if err != nil || len(parsed.RDNs) == 0 {
		return clean(s)
	}
	rdns := make([]string, len(parsed.RDNs))
	for i, rdn := range parsed.RDNs {
		pairs := make([]string, len(rdn.Attributes))
		for j, a := range rdn.Attributes {
			pairs[j] = a.Type + "=" + ldap.EscapeDN(clean(a.Value))
		}
		slices.SortFunc(pairs, func(a, b string) int { return strings.Compare(strings.ToLower(a), strings.ToLower(b)) })
		rdns[i] = strings.Join(pairs, "+")
	}
	return clean(strings.Join(rdns, ","))
}

// isDN tells one from an address or a name, which may have a "=" too.
func isDN(s string) bool {
	typ, rest, ok := strings.Cut(s, "=")
	return ok && strings.Contains(rest, ",") && attributeName().MatchString(strings.TrimSpace(typ))
}

// reference spells what an entry calls another as that one's DN, key or address is spelled.
func reference(s string) string {
	if isDN(s) {
		if i := strings.LastIndex(s, "#'"); i > 0 && strings.HasSuffix(s, "'B") { // RFC 4517 section 3.3.21
			s = s[:i]
		}
		return NormalDN(s)
	}
	// Exchange prints "corp.example/Users/Ada Byron" for the one whose Name is "Ada Byron".
	if domain, _, ok := strings.Cut(s, "/"); ok && strings.Contains(domain, ".") && !strings.Contains(s, "@") && !strings.HasSuffix(s, "/") {
		return s[strings.LastIndexByte(s, '/')+1:]
	}
	return syntax.BareAddress(s)
}

// serverIn finds the server in "/o=Org/.../cn=Servers/cn=NAME" and in the DN of a database. Of a
// database that belongs to no server, it gives the name.
func serverIn(s string) string {
	if strings.HasPrefix(s, "/") {
		return s[strings.LastIndexByte(s, '=')+1:]
	}
	parsed, err := ldap.ParseDN(s)
	if err != nil || len(parsed.RDNs) == 0 {
		return s
	}
	servers := slices.IndexFunc(parsed.RDNs, func(rdn *ldap.RelativeDN) bool { return strings.EqualFold(rdn.Attributes[0].Value, "Servers") })
	return clean(parsed.RDNs[max(servers-1, 0)].Attributes[0].Value)
}
