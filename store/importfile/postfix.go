package importfile

import (
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/postroad/postroad/internal/lazyregexp"
	"github.com/postroad/postroad/internal/syntax"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// logicalLines are those of Postfix's tables: without comments and empty lines, and continued by
// lines that begin with white space.
func logicalLines(text string) iter.Seq2[int, string] {
	return func(yield func(int, string) bool) {
		var parts []string
		first, n := 0, 0
		for line := range strings.Lines(text) {
			n++
			bare := strings.TrimSpace(line)
			switch {
			case bare == "" || bare[0] == '#':
			case len(parts) > 0 && (line[0] == ' ' || line[0] == '\t'):
				parts = append(parts, bare)
			case len(parts) > 0 && !yield(first, strings.Join(parts, " ")):
				return
			default:
				first = n
				parts = append(parts[:0], bare)
			}
		}
		if len(parts) > 0 {
			yield(first, strings.Join(parts, " "))
		}
	}
}

// target is one on the right side: a comment to the end of the line or in parentheses, a command
// or a file to include, an address behind a name, or a word.
var target = lazyregexp.New(`#.*|\([^()]*\)|(?:\||:include:)(?:"[^"]*"|[^,])*|(?:"[^"]*"\s*|(?:[\pL.'-]+\s+){1,6})?<([^<>]*)>|(?:"[^"]*"|[^\s\pZ,(])+`)

// alias is a line of aliases(5) or virtual(5).
type alias struct {
	line    int
	name    string
	targets []string
}

func parseAlias(format string, n int, line string) alias {
	a := alias{line: n}
	if format == Virtual {
		a.name = strings.Fields(line)[0]
		line = line[len(a.name):]
	} else if m := aliasesLine().FindStringSubmatch(line); m != nil {
		a.name = unquote(m[1])
		line = line[len(m[0]):]
	}
	for _, m := range target().FindAllStringSubmatch(line, -1) {
		if m[1] != "" {
			a.targets = append(a.targets, m[1])
		} else if m[0][0] != '#' && m[0][0] != '(' {
			a.targets = append(a.targets, unquote(m[0]))
		}
	}
	return a
}

func unquote(s string) string {
	if len(s) > 2 && s[0] == '"' && s[len(s)-1] == '"' {
		return s[1 : len(s)-1]
	}
	return s
}

func (f *File) readPostfix(text, domain string) error {
	var list []alias
	names, domains := map[string]bool{}, map[string]bool{}
	for n, line := range logicalLines(text) {
		a := parseAlias(f.Format, n, line)
		_, of, _ := strings.Cut(strings.ToLower(a.name), "@")
		list = append(list, a)
		names[strings.ToLower(a.name)] = true
		domains[of] = true
	}
	domain = strings.TrimPrefix(domain, "@")
	needed := false
	qualify := func(name string) string {
		if hasAddress(name) {
			return syntax.BareAddress(name)
		}
		needed = true
		return name + "@" + domain
	}
	for _, a := range list {
		// "example.com anything" says that a domain is virtual.
		bareName := f.Format == Virtual && !hasAddress(a.name)
		declaresDomain := bareName && (domains[strings.ToLower(a.name)] || slices.Equal(a.targets, []string{"anything"}))
		if declaresDomain {
			continue
		}
		e := a.entry(f.Format, qualify)
		if g := e.GetRecipient().GetGroup(); g != nil && f.Format == Aliases && names["owner-"+strings.ToLower(a.name)] {
			g.Owner = qualify("owner-" + a.name)
			g.ReportToOwner = true
		}
		f.Entries = append(f.Entries, e)
	}
	f.Fields = []string{"type", "contact.targetAddress", "group.members", "mailbox.forwardTo", "mailbox.deliverAndForward"}
	if f.Format == Aliases {
		f.Fields = append(f.Fields, "group.owner", "group.reportToOwner")
	} else {
		f.Fields = append(f.Fields, "contact.copyTo")
	}
	if needed && domain == "" {
		return ErrNoDomain
	}
	if needed {
		f.Layout = "names are in " + domain
	}
	return nil
}

func (a alias) entry(format string, qualify func(string) string) *directoryv1.ImportEntry {
	e := &directoryv1.ImportEntry{Place: place(a.line)}
	switch {
	case a.name == "":
		e.Problem = `is not "name: target, target"; correct it`
		return e
	case a.name[0] == '/':
		e.Problem = "is a regular expression; write a line for each address"
		return e
	case a.name[0] == '@':
		a.name = "*" + a.name
	}
	own := qualify(a.name)
	to := &directoryv1.Recipient{Addresses: []string{own}}
	e.Recipient = to
	mustBeMailbox := format == Aliases || a.name[0] == '*'
	switch others, itself := a.destinations(e, own, qualify); {
	case e.Problem != "":
	case itself && len(others) > 1 && mustBeMailbox:
		e.Problem = "keeps a copy and forwards to several, and a mailbox forwards to one; make an alias of the others"
	case itself:
		to.Type = &directoryv1.Recipient_Mailbox{Mailbox: &directoryv1.Mailbox{ForwardTo: strings.Join(others, ", "), DeliverAndForward: len(others) > 0}}
		// An address that maps to itself goes wherever the mail of its domain goes.
		if !strings.HasPrefix(own, "*@") {
			e.Elsewhere = &directoryv1.Contact{TargetAddress: own, CopyTo: others}
		}
	case len(others) == 1:
		to.Type = &directoryv1.Recipient_Contact{Contact: &directoryv1.Contact{TargetAddress: others[0]}}
	case len(others) > 1:
		to.Type = &directoryv1.Recipient_Group{Group: &directoryv1.DistributionGroup{Members: others}}
	case len(e.Notes) > 0:
		e.Problem = e.Notes[0]
		e.Notes = nil
	default:
		e.Problem = "has no target; write an address behind the name"
	}
	if e.Problem == "" && strings.HasPrefix(own, "*@") {
		e.Notes = append(e.Notes, fmt.Sprintf("%s takes the mail of all unknown recipients, so none is refused", own))
	}
	return e
}

// destinations are the addresses among the targets. What is none is told in the entry.
func (a alias) destinations(e *directoryv1.ImportEntry, own string, qualify func(string) string) (others []string, itself bool) {
	local, _, _ := strings.Cut(own, "@")
	for _, t := range a.targets {
		switch {
		case t[0] == '|' || t[0] == '/':
			e.Notes = []string{"a command or file gets no mail here; write an address in its place"}
			continue
		case strings.HasPrefix(strings.ToLower(t), ":include:"):
			e.Problem = "includes a file, which is not read; import that one with --group " + own
		case strings.HasSuffix(t, ":"):
			e.Problem = "has another alias among its targets; remove the blanks before that name"
		case t[0] == '@' && local == "*":
			e.Problem = "maps a whole domain to another; add the domain to secondaryAddresses of a RecipientPolicy"
		case t[0] == '@':
			t = local + t
		}
		if t = qualify(strings.TrimPrefix(t, `\`)); strings.EqualFold(t, own) {
			itself = true
		} else {
			others = append(others, t)
		}
	}
	return others, itself
}
