package header

import (
	"errors"
	"slices"
	"strings"

	"github.com/postroad/postroad/internal/lazyregexp"
	"github.com/postroad/postroad/node/mail"
)

// NamesAuthor says whether a field tells the reader who wrote or sent the message.
func (f RawField) NamesAuthor() bool {
	return slices.ContainsFunc([]string{"From", "Sender", "Resent-From", "Resent-Sender"}, f.Is)
}

// addressLike finds each "@" with the text that a lenient reader would take for its address.
var addressLike = lazyregexp.New(`[^\s<>(),;:"'@]*@[^\s<>(),;:"'@]*`)

// Authors returns every address that a mail program might show for a field such as From. Programs
// disagree about a field that breaks RFC 5322, so all that looks like an address counts in such a
// field, even in a name, a comment or an encoded word.
func Authors(value string) ([]mail.Address, error) {
	list, exact := byTheLetter(value)
	if !exact {
		var err error
		if list, err = Addresses(value); err != nil {
			return nil, err
		}
	}
	if len(list) == 0 {
		return nil, errNoAddress
	}
	var all []mail.Address
	for _, m := range list {
		all = append(all, m.Address)
	}
	if exact {
		return all, nil
	}
	for _, text := range addressLike().FindAllString(value+" "+Text(value), -1) {
		a, err := mail.ParseAddress(text)
		if err != nil {
			return nil, errors.New(`it has an "@" that belongs to no address`)
		}
		all = append(all, a)
	}
	return all, nil
}

// HasBareCR says whether a field has a CR without LF, behind which some readers begin another field.
func (f RawField) HasBareCR() bool {
	return strings.Count(string(f), "\r") != strings.Count(string(f), "\r\n")
}
