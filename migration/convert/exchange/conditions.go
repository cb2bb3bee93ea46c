package exchange

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/migration/convert"
)

// match is the condition of a transport rule: all of its conditions, and none of its exceptions.
type match struct {
	parts        []filter.Expr
	perRecipient bool
	// readsAttachments says that a part tests the names of attachments, which only a check can do.
	readsAttachments bool
}

func (m match) text() string {
	if len(m.parts) == 0 {
		return ""
	}
	return filter.And(m.parts).String()
}

// predicate converts one kind of condition. Its values are alternatives. Prefix is "ExceptIf" for an exception.
type predicate struct {
	property     string
	perRecipient bool
	convert      func(prefix string, values []string) (filter.Expr, error)
}

func (c *conversion) conditions(o *object) (m match, err error) {
	predicates := c.predicates(o)
	for _, prefix := range []string{"", "ExceptIf"} {
		for _, p := range predicates {
			values := o.list(prefix + p.property)
			if len(values) == 0 {
				continue
			}
			e, err := p.convert(prefix, values)
			if err == nil {
				_, err = filter.Parse(filter.Messages, e.String())
			}
			if err != nil {
				return m, fmt.Errorf("in %s, %w", prefix+p.property, err)
			}
			if prefix != "" {
				e = not(e)
			}
			m.parts = append(m.parts, e)
			m.perRecipient = m.perRecipient || p.perRecipient
		}
	}
	if extensions := o.list("AttachmentExtensionMatchesWords"); len(extensions) > 0 {
		m.readsAttachments = true
		m.parts = append(m.parts, hasExtension(extensions))
	}
	return m, nil
}

func (c *conversion) predicates(o *object) []predicate {
	type converter = func(string, []string) (filter.Expr, error)
	// search looks for the regular expression that the values make in a field.
	search := func(in func(prefix, re string) filter.Expr, expression func([]string) (string, error)) converter {
		return func(prefix string, values []string) (filter.Expr, error) {
			re, err := expression(values)
			return in(prefix, re), err
		}
	}
	sender := func(_, re string) filter.Expr { return senderMatches(o, re) }
	recipient := func(_, re string) filter.Expr { return matches(filter.Recipient, "", re) }
	subject := func(_, re string) filter.Expr { return matches(filter.Header, "Subject", re) }
	header := func(property string) func(prefix, re string) filter.Expr {
		return func(prefix, re string) filter.Expr { return matches(filter.Header, o.text(prefix+property), re) }
	}
	// A pattern for an address would also be found in the display name, which a sender chooses freely.
	inEnvelope := func(expression func([]string) (string, error)) converter {
		return func(_ string, values []string) (filter.Expr, error) {
			re, err := expression(values)
			if !o.is("SenderAddressLocation", "Envelope") {
				err = errors.New("parts of the From address are compared, which works only for the envelope's sender")
			}
			return matches(filter.Sender, "", re), err
		}
	}
	return []predicate{
		{"From", false, search(sender, addresses)},
		{"SenderDomainIs", false, search(sender, domains)},
		{"FromAddressContainsWords", false, inEnvelope(words)},
		{"FromAddressMatchesPatterns", false, inEnvelope(patterns)},
		{"FromScope", false, c.scope(func(own string) filter.Expr { return filter.And{c.authenticated(), senderMatches(o, own)} })},
		{"SenderIpRanges", false, clientRanges},
		{"SentTo", true, search(recipient, addresses)},
		{"RecipientDomainIs", true, search(recipient, domains)},
		{"RecipientAddressContainsWords", true, search(recipient, words)},
		{"RecipientAddressMatchesPatterns", true, search(recipient, patterns)},
		{"SentToScope", true, c.scope(func(own string) filter.Expr { return recipient("", own) })},
		{"SubjectContainsWords", false, search(subject, words)},
		{"SubjectMatchesPatterns", false, search(subject, patterns)},
		{"HeaderContainsWords", false, search(header("HeaderContainsMessageHeader"), words)},
		{"HeaderMatchesPatterns", false, search(header("HeaderMatchesMessageHeader"), patterns)},
		{"MessageSizeOver", false, func(prefix string, _ []string) (filter.Expr, error) {
			return filter.Compare{Field: filter.Size, Op: filter.GreaterEqual, Number: o.size(prefix + "MessageSizeOver")}, nil
		}},
	}
}

func matches(field filter.Field, header, re string) filter.Expr {
	return filter.Compare{Field: field, Name: header, Op: filter.Regexp, Text: re}
}

func not(e filter.Expr) filter.Expr {
	if n, ok := e.(filter.Not); ok {
		return n.Of
	}
	return filter.Not{Of: e}
}

func anyOf(list []filter.Expr) filter.Expr {
	if len(list) == 1 {
		return list[0]
	}
	return filter.Or(list)
}

// senderMatches applies an expression for the end of an address where the rule looks for the
// sender. In From, only a comment may follow the address, so a display name cannot stand in for it.
func senderMatches(o *object, re string) filter.Expr {
	inHeader := strings.TrimSuffix(re, "$") + `>?( *\([^()]*\))?$`
	if rest, ok := strings.CutPrefix(inHeader, "^"); ok {
		inHeader = "(^|<)" + rest
	}
	envelope := matches(filter.Sender, "", re)
	header := matches(filter.Header, "From", inHeader)
	switch o.text("SenderAddressLocation") {
	case "Envelope":
		return envelope
	case "HeaderOrEnvelope":
		return filter.Or{header, envelope}
	}
	return header
}

// authenticated matches the mail that Exchange counted as coming from an authenticated client.
func (c *conversion) authenticated() filter.Expr {
	list := []filter.Expr{filter.Compare{Field: filter.Submitter, Text: "user"}, filter.Compare{Field: filter.Submitter, Text: "local"}}
	for _, name := range c.secured {
		list = append(list, filter.Compare{Field: filter.VirtualServer, Text: name})
	}
	return anyOf(list)
}

// scope converts "InOrganization" and "NotInOrganization". Inside gets the expression for the accepted domains.
func (c *conversion) scope(inside func(own string) filter.Expr) func(string, []string) (filter.Expr, error) {
	return func(_ string, values []string) (filter.Expr, error) {
		var own []string
		for _, p := range c.inside {
			own = append(own, regexp.QuoteMeta(p.domain))
			if p.subdomains {
				own[len(own)-1] = `(.+\.)?` + own[len(own)-1]
			}
		}
		e := inside("@" + alternatives(own) + "$")
		switch {
		case len(own) == 0:
			return nil, errors.New("the accepted domains are needed, and the files have none")
		case values[0] == "InOrganization":
			return e, nil
		case values[0] == "NotInOrganization":
			return not(e), nil
		}
		return nil, fmt.Errorf("the scope %s is unknown to Postroad", values[0])
	}
}

func clientRanges(_ string, values []string) (filter.Expr, error) {
	var list []filter.Expr
	for _, text := range values {
		r, err := convert.ParseRange(text)
		if err != nil {
			return nil, err
		}
		for _, p := range r.Prefixes() {
			list = append(list, filter.Compare{Field: filter.Client, Text: p.String()})
		}
	}
	return anyOf(list), nil
}

func alternatives(list []string) string {
	if len(list) == 1 {
		return list[0]
	}
	return "(" + strings.Join(list, "|") + ")"
}

func literals(values []string) string {
	quoted := make([]string, len(values))
	for i, v := range values {
		quoted[i] = regexp.QuoteMeta(v)
	}
	return alternatives(quoted)
}

func addresses(values []string) (string, error) {
	for _, v := range values {
		if !strings.Contains(v, "@") {
			return "", fmt.Errorf("%q is a name in Active Directory and no mail address", v)
		}
	}
	return "^" + literals(values) + "$", nil
}

// domains match their subdomains too, as in Exchange.
func domains(values []string) (string, error) { return "[@.]" + literals(values) + "$", nil }

// words match as whole words. \b would take a letter with an accent for a boundary.
func words(values []string) (string, error) {
	return `(^|[^\pL\pN])` + literals(values) + `($|[^\pL\pN])`, nil
}

// patterns are regular expressions of .NET. Those that RE2 cannot read fail when the filter is parsed.
func patterns(values []string) (string, error) { return alternatives(values), nil }
