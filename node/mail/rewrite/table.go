package rewrite

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/mail"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// table has the entries of a rule's addresses. The first entry that matches applies. Only patterns
// are tried one by one, so a table of pairs may be long.
type table struct {
	entries []entry
	// first has the index of the first entry for "local@domain", for "@domain", for ".domain" with its
	// subdomains, and for "", which is every address.
	first      map[string]int
	patterns   []int  // the indexes of the entries with a pattern
	separators string // begin a tag
	dropTags   bool
}

// entry makes a new address of to, or of captures if these are set.
type entry struct {
	pattern  *regexp.Regexp
	to       mail.Address // without a local part, the old one stays
	captures template
	tags     bool // it is for one address, so it also matches that address with a tag
}

func (t *table) add(spec *directoryv1.AddressRewrite, path string, bad *faults) {
	var e entry
	address := strings.TrimSpace(spec.GetAddress())
	domain := strings.TrimSpace(spec.GetDomain())
	pattern := spec.GetPattern()
	key := ""
	err := error(nil)
	switch {
	case count(address, domain, pattern) > 1:
		bad.add(path, "has more than one of address, domain and pattern; write an entry for each")
	case address != "":
		e.tags = !strings.HasPrefix(strings.TrimPrefix(address, "*"), "@")
		if key, err = addressKey(address); err != nil {
			bad.add(path+".address", "%v; write one address, or @example.com for all addresses of a domain", err)
		}
	case domain != "":
		if key, err = domainKey(".", domain); err != nil {
			bad.add(path+".domain", "%v; write it like corp.example, which includes its subdomains", err)
		}
	case pattern != "":
		e.pattern = compilePattern(pattern, path, bad)
	}
	if pattern == "" || e.pattern != nil {
		if err := e.setTarget(strings.TrimSpace(spec.GetTo())); err != nil {
			bad.add(path+".to", "%v", err)
		}
	}
	if t.first == nil {
		t.first = map[string]int{}
	}
	_, taken := t.first[key]
	if e.pattern != nil {
		t.patterns = append(t.patterns, len(t.entries))
	} else if !taken {
		t.first[key] = len(t.entries)
	}
	t.entries = append(t.entries, e)
}

// count says how many of the texts are not empty.
func count(texts ...string) (n int) {
	for _, s := range texts {
		if s != "" {
			n++
		}
	}
	return n
}

func addressKey(text string) (string, error) {
	if domain, ok := strings.CutPrefix(strings.TrimPrefix(text, "*"), "@"); ok {
		return domainKey("@", domain)
	}
	a, err := mail.ParseAddress(syntax.BareAddress(text))
	if stray := syntax.Stray(text); stray != "" {
		err = fmt.Errorf("%q has %s", text, stray)
	}
	return a.Key(), err
}

func domainKey(prefix, domain string) (string, error) {
	key := mail.DomainKey(domain)
	if _, err := mail.ParseAddress("a@" + key); err != nil || !mail.IsASCII(key) {
		return "", fmt.Errorf("%q is no domain", domain)
	}
	return prefix + key, nil
}

// ownAddress reads an address that a rule gives to a message. It is ASCII, so that a message never
// comes to need SMTPUTF8.
func ownAddress(text string) (mail.Address, error) {
	a, err := mail.ParseAddress(text)
	if !mail.IsASCII(a.Domain) {
		a.Domain = mail.DomainKey(a.Domain)
	}
	if err == nil && (!a.IsASCII() || a.Local == "") {
		err = fmt.Errorf("%q must have ASCII characters before the @, and a valid domain", text)
	}
	return a, err
}

func (e *entry) setTarget(to string) (err error) {
	const cure = "write an address, or @example.com to replace only the domain"
	if to == "" {
		return errors.New("is missing; " + cure)
	}
	t, err := parseTemplate(syntax.BareAddress(to), e.pattern)
	if err != nil {
		return err
	}
	sample := t.expand(func(int) string { return "a" })
	switch {
	case len(t) > 1 && !mail.IsASCII(sample):
		return fmt.Errorf("is %q, must be ASCII together with captures; write the domain in its xn-- form", to)
	case len(t) > 1 && !strings.Contains(sample, "@"): // a capture may bring it
		e.captures = t
		return nil
	case len(t) > 1:
		e.captures = t
	}
	keepsLocal := strings.HasPrefix(sample, "@")
	if keepsLocal {
		sample = "a" + sample
	}
	if e.to, err = ownAddress(sample); err != nil {
		return fmt.Errorf("%q is no valid address: %w; %s", to, cause(err), cure)
	}
	if keepsLocal {
		e.to.Local = ""
	}
	return nil
}

// cause is an error of mail.ParseAddress without the address.
func cause(err error) error {
	return cmp.Or(errors.Unwrap(err), err)
}

// untagged splits an address at the first separator.
func (t *table) untagged(a mail.Address) (_ mail.Address, tag string) {
	if i := strings.IndexAny(a.Local, t.separators); i > 0 {
		a.Local, tag = a.Local[:i], a.Local[i:]
	}
	return a, tag
}

// find returns the first entry that matches an address, or nil, and the tag that the entry does not name.
func (t *table) find(a mail.Address) (_ *entry, tag string) {
	bare, tag := t.untagged(a)
	best := len(t.entries)
	try := func(key string) {
		if i, ok := t.first[key]; ok {
			best = min(best, i)
		}
	}
	try("")
	if domain := mail.DomainKey(a.Domain); domain != "" {
		try(a.Key())
		if tag != "" {
			try(bare.Key())
		}
		try("@" + domain)
		for more := true; more; _, domain, more = strings.Cut(domain, ".") {
			try("." + domain)
		}
	}
	text := a.String()
	for _, i := range t.patterns {
		if i > best {
			break
		}
		if t.entries[i].pattern.MatchString(text) {
			best = i
		}
	}
	if best == len(t.entries) {
		return nil, ""
	}
	if tag != "" {
		if i, named := t.first[a.Key()]; named && i == best || !t.entries[best].tags {
			tag = ""
		}
	}
	return &t.entries[best], tag
}

// forAll is the one address that replaces every other, or zero.
func (t *table) forAll() mail.Address {
	if i, ok := t.first[""]; ok && t.entries[i].to.Local != "" {
		return t.entries[i].to
	}
	return mail.Address{}
}

// lookup returns the new address, which is a if no entry matches. derived says that it contains
// text of the old one. It is an error if captures make no valid address.
func (t *table) lookup(a mail.Address) (to mail.Address, derived bool, err error) {
	if a.IsZero() { // only an entry for all addresses gives one to a message that has none
		return t.forAll(), false, nil
	}
	switch e, tag := t.find(a); {
	case e == nil:
		return a, false, nil
	case e.captures != nil:
		groups := e.pattern.FindStringSubmatch(a.String())
		text := e.captures.expand(func(n int) string { return groups[n] })
		if strings.HasPrefix(text, "@") && strings.HasPrefix(e.captures[0].text, "@") {
			text = mail.Address{Local: a.Local}.String() + text
		}
		if to, err = mail.ParseAddress(text); err != nil {
			return a, false, fmt.Errorf("the result %q is no valid address", text)
		}
		return to, true, nil
	case e.to.Local == "" && t.dropTags:
		return mail.Address{Local: strings.TrimSuffix(a.Local, tag), Domain: e.to.Domain}, true, nil
	case e.to.Local == "":
		return mail.Address{Local: a.Local, Domain: e.to.Domain}, true, nil
	case tag != "" && !t.dropTags:
		to, err = mail.ParseAddress(mail.Address{Local: e.to.Local + tag, Domain: e.to.Domain}.String())
		if err != nil { // the tag has made it too long
			to = e.to
		}
		return to, false, nil
	default:
		return e.to, false, nil
	}
}
