package graph

import (
	"slices"
	"strings"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/header"
)

// movedPrefix begins the new name of a field that must not address anybody.
const movedPrefix = "X-Postroad-Original-"

// longestName bounds a display name in octets, so that its mailbox fits on one line.
const longestName = 150

// Address returns a header whose fields To, Cc and Bcc name each of the recipients once, and nobody else. Their addresses must be ASCII.
//
// A recipient whom the old header shows stays in To or Cc, and all others go into Bcc, which Exchange removes. The three fields are
// written from the recipients and never copied, so it does not matter whether Exchange would read an odd field as we do. They come
// first, because readers disagree on where a damaged header ends.
func Address(old header.Fields, recipients []mail.Address) header.Fields {
	l := newListing(recipients)
	var rest header.Fields
	for _, f := range old {
		f = withoutStrayOctets(f)
		switch name := strings.ToLower(f.Name()); {
		case name == "bcc", name == "resent-bcc":
		case name == "to", name == "cc":
			if complete := l.show(name, f.Unfolded()); !complete {
				rest = append(rest, movedPrefix+f)
			}
		case name == "apparently-to", strings.HasPrefix(name, "resent-"): // with any Resent field, some readers ignore To and Cc
			rest = append(rest, movedPrefix+f)
		default:
			rest = append(rest, f)
		}
	}
	for _, a := range recipients {
		l.place("bcc", "", a.Key())
	}
	fields := slices.Concat(l.field("To"), l.field("Cc"), l.field("Bcc"), rest)
	fields.Fold()
	return fields
}

// CanName reports whether an address means the same in a header. Some readers decode an encoded word even in a local part, and
// would then find another recipient.
func CanName(a mail.Address) bool { return !strings.Contains(a.Local, "=?") }

// withoutStrayOctets replaces a bare CR and a NUL, behind which some readers would find another field.
func withoutStrayOctets(f header.RawField) header.RawField {
	return header.RawField(strings.NewReplacer("\r\n", "\r\n", "\r", " ", "\x00", " ").Replace(string(f)))
}

// listing gives each recipient its place in one of the three fields.
type listing struct {
	recipients map[string]mail.Address // by key
	placed     map[string]bool
	mailboxes  map[string][]string // by the name of the field in lower case
}

func newListing(recipients []mail.Address) *listing {
	l := &listing{recipients: map[string]mail.Address{}, placed: map[string]bool{}, mailboxes: map[string][]string{}}
	for _, a := range slices.Backward(recipients) {
		l.recipients[a.Key()] = a
	}
	return l
}

// show places the recipients whom the value of an old field names, and reports whether that value says no more.
func (l *listing) show(field, value string) (complete bool) {
	list, err := header.Addresses(value)
	complete = err == nil || value == ""
	for _, m := range list {
		complete = l.place(field, m.Name, m.Address.Key()) && complete
	}
	return complete
}

// place reports whether the key is that of a recipient.
func (l *listing) place(field, name, key string) bool {
	a, isRecipient := l.recipients[key]
	if !isRecipient || l.placed[key] {
		return isRecipient
	}
	l.placed[key] = true
	mailbox := "<" + a.String() + ">"
	if isHarmless(name) {
		mailbox = header.Mailbox{Name: name, Address: a}.String()
	}
	l.mailboxes[field] = append(l.mailboxes[field], mailbox)
	return true
}

// isHarmless reports whether no reader can find an address in a display name, even if it decodes the name first or twice.
func isHarmless(name string) bool {
	return name != "" && len(name) <= longestName && name == header.OneLine(name) && !strings.ContainsAny(name, "@<>\\\"") && !strings.Contains(name, "=?")
}

func (l *listing) field(name string) header.Fields {
	mailboxes := l.mailboxes[strings.ToLower(name)]
	if len(mailboxes) == 0 {
		return nil
	}
	return header.Fields{header.RawField(name + ": " + strings.Join(mailboxes, ",\r\n ") + "\r\n")}
}
