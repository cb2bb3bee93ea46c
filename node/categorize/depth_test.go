package categorize_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/postroad/postroad/node/categorize"
)

// nestedBook has groups g0, g1 and so on, each with the next one. The last one has alice.
func nestedBook(t *testing.T, depth int) *categorize.Categorizer {
	lines := "news group: {members: [bob, g0], owner: chief, reportToOwner: true}\n"
	for i := range depth - 1 {
		lines += fmt.Sprintf("g%d group: {members: [g%d]}\n", i, i+1)
	}
	return categorize.New(newBook(t, people(lines+fmt.Sprintf("g%d group: {members: [alice]}", depth-1))), paris1)
}

// Bound on distribution groups and forwarding: 255 levels, and the sender's limit of recipients. Beyond the bound, the mail
// bounces.
func TestDeepNesting(t *testing.T) {
	if got := fate(t, nestedBook(t, 255), message(t, "bob g0")); got != "alice" {
		t.Errorf("255 groups deep: %s", got)
	}
	c := nestedBook(t, 300)
	r, err := c.Resolve(message(t, "bob g0"))
	if err != nil || len(r.Failed) != 1 || !strings.Contains(r.Failed[0].Outcome.Text, "nested more than 255 deep") {
		t.Errorf("300 groups deep: %+v, %v", r.Failed, err)
	}
	// The copy of a list begins anew where the limit was reached. Its members must not vanish.
	if got := fate(t, c, message(t, "bob news")); got != "[chief: bob alice]" {
		t.Errorf("300 groups below a list: %s", got)
	}
}
