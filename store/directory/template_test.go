package directory

import (
	"strings"
	"testing"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

func personNamed(given, initials, surname string) *Object {
	return &Object{Metadata: &directoryv1.Metadata{Name: "JS7@corp"}, Spec: &directoryv1.Object_Recipient{Recipient: &directoryv1.Recipient{
		DisplayName: given + " " + surname, Person: &directoryv1.Person{GivenName: given, Initials: initials, Surname: surname},
	}}}
}

func TestTemplates(t *testing.T) {
	john := personNamed("John", "Q.", "Smith")
	for _, c := range []struct {
		text string
		who  *Object
		n    int
		want string
	}{
		{"%g.%s@example.com", john, 1, "john.smith@example.com"},
		{"SMTP:%1G%S@Example.COM", john, 2, "jsmith2@example.com"},
		{"@example.com", john, 1, "js7@example.com"},
		{"%3s%12g@example.com", john, 1, "smijohn@example.com"},
		{"%g.%i.%s@example.com", john, 1, "john.q.smith@example.com"},
		{"%r _%d@example.com", john, 1, "john_smith@example.com"},
		{"%g%rhh%s@example.com", john, 1, "johnsmit@example.com"},
		{"X400:c=us;a= ;p=Example;s=%s;g=%g;", john, 3, "X400:c=us;a= ;p=Example;s=smith;g=john3;"},
		{"%g.%i.%s@example.com", personNamed("Jürgen", "", "Groß"), 1, "juergen.gross@example.com"},
		{"%g.%s@example.com", personNamed("Ju\u0308rgen", "", "O'Néill y Łuk-Sø"), 1, "juergen.oneillyluk-so@example.com"},
		{"%g.%s@example.com", personNamed("", "", "Smith"), 1, "js7@example.com"},
		{"%g.%s@example.com", personNamed("太郎", "", "山田"), 1, "js7@example.com"},
		{"%g@example.com", personNamed(strings.Repeat("a", 99), "", ""), 1, strings.Repeat("a", maxStem) + "@example.com"},
	} {
		p, err := parseTemplate(c.text)
		if got := p.address(p.stem(c.who), c.n); err != nil || got != c.want {
			t.Errorf("%s gives %s (%v), want %s", c.text, got, err, c.want)
		}
	}
}

// Whatever people are called, a template gives an address or none, and knows it again.
func FuzzTemplate(f *testing.F) {
	f.Add("%r .%1g.%s@example.com", "..Zoë ", "\r\n<x>")
	f.Add("X400:s=%s;", "", "a;b")
	f.Fuzz(func(t *testing.T, text, given, surname string) {
		p, err := parseTemplate(text)
		if err != nil {
			return
		}
		stem := p.stem(personNamed(given, "", surname))
		if stem == "" || len(p.domain) > 180 {
			return
		}
		c := newChecker(nil)
		a := p.address(stem, 12)
		c.address("", a)
		if len(c.problems) > 0 || !p.made(stem, a) {
			t.Errorf("%q gives %q: %v", text, a, c.problems)
		}
	})
}
