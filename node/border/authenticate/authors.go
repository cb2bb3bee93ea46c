package authenticate

import (
	"slices"
	"strings"
	"unicode"

	"golang.org/x/text/unicode/norm"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/header"
)

const (
	maxAuthors = 5       // domains in From that are looked up
	maxFrom    = 8 << 10 // octets of all From fields that are read
	maxPieces  = 32      // into which blanks and invisible characters may cut one domain

	// rightToLeft are the controls that make a mail program show an address in another order.
	rightToLeft = "\u061c\u200f\u202b\u202e\u2067\u2068"
)

// authors are the domains that a reader may take a message to be from.
type authors struct {
	domains    []string
	fields     int    // named From
	unreadable bool   // one of them is no list of addresses with valid domains
	unknown    string // why a reader may see a domain that is not among these; "": all are known
}

// Authors gives the domains that a reader may take a message to be from, and whether these are all.
func Authors(h header.Fields) (domains []string, all bool) {
	a := authorsOf(h)
	return a.domains, a.unknown == ""
}

func authorsOf(h header.Fields) (a authors) {
	size := 0
	for _, value := range h.Values("From") {
		a.fields++
		if size += len(value); size > maxFrom {
			a.unreadable = true
			a.unknown = "From is too long"
			break
		}
		list, _ := header.Addresses(value) // a field that it cannot read is searched
		if len(list) == 0 {
			a.search(header.Text(value))
		}
		for _, m := range list {
			a.noteDirection(m.Address.Local)
			if isValidName(m.Address.Domain) {
				a.add(m.Address.Domain)
				continue
			}
			a.search("@" + header.Raw(m.Address.Domain))
			if key := domainKey(m.Address.Domain); isASCIIName(key) { // DNS has names with symbols too
				a.add(key)
			}
		}
	}
	return a
}

func (a *authors) noteDirection(text string) {
	if strings.ContainsAny(text, rightToLeft) {
		a.unknown = "the address in From changes the direction of text"
	}
}

// isValidName says whether a domain is the same name to DNS and to a reader.
func isValidName(domain string) bool {
	return isASCIIName(domainKey(domain)) && !strings.HasSuffix(domain, "_") && !strings.ContainsFunc(domain, func(c rune) bool {
		return !readAsName(c) && !unicode.Is(unicode.Join_Control, c) // IDNA allows joiners only where a script needs them
	})
}

func isASCIIName(key string) bool {
	return mail.CheckDomain(key) == nil && mail.Address{Domain: key}.IsASCII()
}

// readAsName says whether a reader takes a character for a part of a domain.
func readAsName(c rune) bool {
	switch {
	case c <= unicode.MaxASCII:
		return inName(c)
	case unicode.In(c, unicode.Other_Default_Ignorable_Code_Point, unicode.Variation_Selector):
		return false
	case unicode.In(c, unicode.L, unicode.M, unicode.Nd):
		return true
	}
	plain := norm.NFKC.String(string(c)) // a letter in a circle is still that letter
	return len(plain) == 1 && inName(rune(plain[0]))
}

// lookalikes are the other forms of "@" and ".".
var lookalikes = strings.NewReplacer("\uff20", "@", "\ufe6b", "@", "\u2024", ".", "\u3002", ".", "\ufe52", ".", "\uff0e", ".", "\uff61", ".")

// search takes whatever follows an "@", because mail programs show fields that no grammar allows.
// A character that has no place in a name may be shown as nothing or as a gap, so the name counts
// both as ending there and as going on.
func (a *authors) search(text string) {
	a.unreadable = true
	a.noteDirection(text)
	var ends header.Ends
	for text = lookalikes.Replace(text); text != ""; {
		_, text, _ = strings.Cut(text, "@")
		text = strings.TrimLeft(text, `"'<[\`)
		domain := ""
		for pieces := 0; ; pieces++ {
			piece, rest, apart := nextPiece(text, &ends)
			if piece == "" {
				break
			}
			// The obsolete syntax has blanks and comments around dots (RFC 5322 section 4.4).
			atDot := piece[0] == '.' || strings.HasSuffix(domain, ".")
			if apart && domain != "" && !atDot {
				break
			}
			if pieces == maxPieces {
				a.unknown = "no readable domain in From"
				return
			}
			if name := tidyName(domain); strings.Contains(name, ".") {
				a.add(name)
			}
			domain = domain + piece
			text = rest
		}
		a.add(tidyName(domain))
	}
}

// nextPiece gives the next run of a name's characters, unless ASCII punctuation comes first. apart
// says that a blank or a comment stands before the run.
func nextPiece(text string, ends *header.Ends) (piece, rest string, apart bool) {
	start := text
	for before := -1; len(start) != before; {
		before = len(start)
		start = strings.TrimLeftFunc(skipComments(start, ends), func(c rune) bool { return c > unicode.MaxASCII && !readAsName(c) })
	}
	rest = strings.TrimLeftFunc(start, readAsName)
	return start[:len(start)-len(rest)], rest, strings.ContainsAny(text[:len(text)-len(start)], " \t(")
}

// tidyName drops the punctuation that a reader overlooks. It converts label by label, so that a bad
// label does not hide the domain above it.
func tidyName(domain string) string {
	labels := strings.FieldsFunc(strings.Trim(domain, "-_."), func(c rune) bool { return c == '.' })
	for i, label := range labels {
		labels[i] = domainKey(label)
	}
	return strings.Join(labels, ".")
}

func (a *authors) add(domain string) {
	switch domain = domainKey(domain); {
	case domain == "", slices.Contains(a.domains, domain):
	case len(a.domains) == maxAuthors:
		a.unknown = "too many domains in From"
	default:
		a.domains = append(a.domains, domain)
	}
}

// flaw says why the message cannot pass whatever its proofs are; "": it can.
func (a *authors) flaw() string {
	switch {
	case a.fields == 0:
		return "no From field"
	case a.unknown != "":
		return a.unknown
	case a.fields > 1:
		return "several From fields"
	case a.unreadable, len(a.domains) == 0:
		return "no readable domain in From"
	case len(a.domains) > 1:
		return "several domains in From"
	}
	return ""
}

// verdict takes one claim for each domain. A flawed From is no way around a policy: the harshest
// of the domains that fail applies.
func (a *authors) verdict(claims []claim) Verdict {
	flaw := a.flaw()
	if flaw == "" {
		return claims[0].verdict()
	}
	worst := Verdict{Finding: Finding{Result: PermError}}
	for _, c := range claims {
		v := c.verdict()
		if a.fields > 1 {
			v = c.unproven // a signature covers the lowest From, and readers see the top one
		}
		// A certain failure counts for more than a possible one.
		firstCertain := v.Policy > PolicyNone && v.Result == Fail && worst.Result != Fail
		asCertain := v.Result == Fail || worst.Result != Fail
		harsher := v.Policy > worst.Policy && asCertain
		if firstCertain || harsher {
			worst = v
		}
	}
	if a.unknown != "" && (worst.Result != Fail || worst.Policy != PolicyReject) {
		// The domain that a reader sees may be one that was not asked.
		worst = Verdict{Finding{Result: PermError}, PolicyReject}
	}
	worst.Reason = flaw
	return worst
}
