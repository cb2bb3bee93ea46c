package console

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode"
)

const (
	// maxFieldBytes bounds a field of one line, and maxFieldLines one of several lines.
	maxFieldBytes = 1024
	maxFieldLines = 1000
)

// field is one question of a form, and the data of the part "field". It takes one line of text
// unless Choices, Lines or Check is set.
type field struct {
	Name, Label, Help, Example string
	Required                   bool
	// Path is the field of the object, such as "mailbox.homeServer", whose faults are shown here.
	Path    string
	Choices []choice
	Offers  offer
	Lines   bool // for a list with one entry on each line
	Check   bool // for a checkbox, whose value is "true" or empty
	// Value is the proposal for an empty form. The page's address can give another.
	Value string
	// Stored is true if Value is the object's present value. The form then notices when somebody
	// else changes that value while the form is open.
	Stored bool
	// Folded puts the field among those that are seldom needed.
	Folded bool
	// group and fold are the place of the field in a form that has groups.
	group *settingGroup
	fold  string
	// Generated is true in a form that is made from the schema. The page then shows Path beside the label.
	Generated bool
	// Fixed replaces the input by a note, for a value that only YAML can hold.
	Fixed bool
	// Preset says which value is in effect, if the object's preset makes that differ from Value.
	Preset string
	// Links lead to other settings that affect this one.
	Links []formLink

	Problem string
	Was     string // the stored value that the person has seen
	Secret  bool   // Value is then a sealed password
	Hidden  bool
}

// Labelled reports whether the field has a plain label beside its name.
func (fd *field) Labelled() bool { return fd.Label != fd.Path }

type choice struct{ Value, Label, Help string }

// ask adds a field to the form and returns its value.
func (f *form) ask(fd field) string {
	f.Fields = append(f.Fields, &fd)
	now := fd.Value
	fd.Was = now
	if posted := len(f.r.PostForm) > 0; posted {
		fd.Value = tidy(f.r.PostForm.Get(fd.Name))
	} else if f.r.Form.Has(fd.Name) {
		fd.Value = tidy(f.r.Form.Get(fd.Name))
	}
	if fd.Stored && len(f.r.PostForm) > 0 {
		switch was := tidy(f.r.PostForm.Get("was." + fd.Name)); {
		case fd.Value == was:
			fd.Value = now
		case was != tidy(strings.Map(legible, now)) && fd.Value != now: // the page has shown the value in its legible form
			f.fail(fd.Name, "Somebody else has changed this to “%s” since you opened the form. To replace that value, review the change again.", now)
		}
	}
	switch {
	case !f.sent || fd.Stored && fd.Value == now:
	case fd.Value == "" && fd.Required:
		f.fail(fd.Name, "This field is required. Fill it in.")
	case fd.Lines && strings.Count(fd.Value, "\n") >= maxFieldLines:
		f.fail(fd.Name, "A form takes at most %d lines. Divide the list, or use postroadctl.", maxFieldLines)
	case !fd.Lines && len(fd.Value) > maxFieldBytes:
		f.fail(fd.Name, "The text has %d bytes. Shorten it to %d.", len(fd.Value), maxFieldBytes)
	case fd.Choices != nil && !slices.ContainsFunc(fd.Choices, func(c choice) bool { return c.Value == fd.Value }):
		f.fail(fd.Name, "“%s” is not among the choices. Choose one from the list.", fd.Value)
	}
	return fd.Value
}

// tidy drops the invisible characters that come along when an address is copied from a mail program.
func tidy(typed string) string {
	return strings.TrimSpace(strings.Map(func(r rune) rune {
		if r == '\r' || r == '\u200b' || r == '\ufeff' || legible(r) != r {
			return -1
		}
		return r
	}, typed))
}

// entries divides a list of names or addresses, however it was pasted.
func entries(list string) []string {
	return strings.FieldsFunc(list, func(r rune) bool { return unicode.IsSpace(r) || r == ',' || r == ';' })
}

// fail shows a problem at a field, or above the form if there is no such field.
func (f *form) fail(name, format string, args ...any) {
	i := slices.IndexFunc(f.Fields, func(fd *field) bool { return fd.Name == name })
	if i < 0 {
		i = len(f.Fields)
		f.Fields = append(f.Fields, &field{Name: name, Value: f.r.Form.Get(name), Hidden: true})
	}
	f.Fields[i].Problem = strings.TrimSpace(f.Fields[i].Problem + "\n" + fmt.Sprintf(format, args...))
}

// keepUnasked carries the values of the fields that an error kept from being asked, so that they
// are there again at the next attempt.
func (f *form) keepUnasked() {
	for _, name := range slices.Sorted(maps.Keys(f.r.PostForm)) {
		asked := slices.ContainsFunc(f.Fields, func(fd *field) bool { return fd.Name == strings.TrimPrefix(name, "was.") })
		if !asked && !slices.Contains([]string{"password", "seen", "back", "reason"}, name) {
			f.Fields = append(f.Fields, &field{Name: name, Value: f.r.PostForm.Get(name), Hidden: true})
		}
	}
}

// typed is all that the person has entered. It has a password only in its sealed form.
func (f *form) typed() string {
	var b strings.Builder
	for _, fd := range f.Fields {
		fmt.Fprintf(&b, "%s=%q\n", fd.Name, fd.Value)
	}
	return b.String()
}

// askPassword adds the field "password" and returns its value. The following pages carry the
// password encrypted, with a key that never leaves this process, and only for this person and task.
func (f *form) askPassword(fd field) string {
	fd.Name = "sealed"
	fd.Path = "password"
	fd.Secret = true
	f.Fields = append(f.Fields, &fd)
	password := f.r.PostForm.Get("password")
	bound := []byte(f.r.who.String() + " " + f.r.URL.Path)
	switch sealed := f.r.PostForm.Get(fd.Name); {
	case len(password) >= maxPasswordBytes || strings.ContainsFunc(password, unicode.IsControl):
		f.fail(fd.Name, "A password has fewer than %d bytes and no control characters. Choose another.", maxPasswordBytes)
	case password != "":
		padded := make([]byte, maxPasswordBytes) // the page must not show the length either
		copy(padded, password)
		fd.Value = base64.RawURLEncoding.EncodeToString(f.r.shared.seal.Seal(nil, nil, padded, bound))
	case sealed != "":
		box, _ := base64.RawURLEncoding.DecodeString(sealed) // Open refuses what is damaged
		if padded, err := f.r.shared.seal.Open(nil, nil, box, bound); err != nil {
			f.fail(fd.Name, "The node has restarted and no longer knows the password. Type it again.")
		} else {
			password = strings.TrimRight(string(padded), "\x00")
			fd.Value = sealed
		}
	case f.sent && fd.Required:
		f.fail(fd.Name, "This field is required. Type a password.")
	}
	return password
}

const maxPasswordBytes = 256

// newSeal makes the cipher for the passwords in forms. Neither call can fail with a key of this size.
func newSeal() cipher.AEAD {
	key := make([]byte, 32)
	rand.Read(key)
	block, _ := aes.NewCipher(key)
	seal, _ := cipher.NewGCMWithRandomNonce(block)
	return seal
}
