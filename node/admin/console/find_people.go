package console

import (
	"cmp"
	"slices"
	"strings"

	"github.com/postroad/postroad/store/directory"
)

// peopleOffered bounds the people whose mail a search offers.
const peopleOffered = 5

// namedPerson is a Recipient whose name fits a search, with the link to its mail.
type namedPerson struct {
	Name, Address, Link string
	exact               bool
}

// peopleNamed returns the Recipients whose name or full name has all words of the search, those with
// exactly that name first. The records know only addresses, so they cannot answer such a search.
func peopleNamed(r *request) []namedPerson {
	typed := strings.ToLower(tidy(r.FormValue("q")))
	if typed == "" || mayBeID(typed) || isClientAddress(typed) {
		return nil
	}
	found, _ := (&form{r: r}).search(directory.KindRecipient, typed, largestObjectPage) // without an answer, the search stays one of the records
	var exact, similar []namedPerson
	for _, o := range found {
		name, full := o.GetMetadata().GetName(), o.GetRecipient().GetDisplayName()
		p := namedPerson{Name: cmp.Or(full, name), Address: directory.PrimaryKey(o.GetRecipient())}
		p.Link = address("/find", r.URL.Query(), []string{"q", p.Address, "before", ""})
		name, _, _ = strings.Cut(name, "@") // or else a domain would name everybody who was imported under an address
		lacks := func(word string) bool { return !strings.Contains(strings.ToLower(name+" "+full), word) }
		switch p.exact = strings.EqualFold(name, typed) || strings.EqualFold(full, typed); {
		case p.Address == "":
		case p.exact:
			exact = append(exact, p)
		case !slices.ContainsFunc(strings.Fields(typed), lacks):
			similar = append(similar, p)
		}
	}
	all := append(exact, similar...)
	return all[:min(len(all), peopleOffered)]
}

// onlyPerson returns the link to the mail of the one person who has exactly the name, or nothing.
func onlyPerson(people []namedPerson) string {
	ambiguous := len(people) > 1 && people[1].exact
	if len(people) == 0 || !people[0].exact || ambiguous {
		return ""
	}
	return people[0].Link
}
