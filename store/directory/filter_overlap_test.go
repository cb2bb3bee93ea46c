package directory

import (
	"testing"

	"github.com/postroad/postroad/filter"
)

func TestFiltersThatMayOverlap(t *testing.T) {
	const all, nested = "recipient ~ *", "size > 1M and (account = a or account = b)"
	term := func(text string) filterTerm {
		f, err := filter.Parse(filter.Messages, text)
		if err != nil {
			t.Fatal(err)
		}
		return termOf(f.Expr(), false)
	}
	for _, c := range []struct {
		a, b string
		may  bool
	}{
		{"sender = @news.test", all, true},
		{"size > 5M", "client = 10.30.0.0/24", true},
		{"client = 10.0.0.0/8", "client = 10.30.0.0/24", true},
		{"recipient = @a.test", "recipient = Pat@A.test", true},
		{"recipient = *.a.test", "recipient = @b.a.test", true},
		{"recipient = @a.test or size > 1M", "recipient = @b.test", true},
		{"recipient = @a.test", "recipient != pat@a.test", true},
		{"addressee = a@a.test", "addressee = b@a.test", true},
		{"recipient = @a.test", "recipient = pat@b.test", false},
		{"recipient ~ *@a.test", "recipient ~ *@b.test", false},
		{"recipient = pat@a.test", "recipient != @a.test", false},
		{"client = 10.20.0.0/24", "client = 10.30.0.7", false},
		{"account = shop and size > 1M", "account = test", false},
		{"sender = @a.test and not (" + nested + ")", nested, false},
	} {
		if term(c.a).mayOverlap(term(c.b)) != c.may {
			t.Errorf("%+v: got the opposite", c)
		}
	}
}
