package document

import (
	"fmt"
	"strings"
	"testing"
)

// Bound on YAML and JSON of objects: 32 levels, and a bound on what aliases become. Beyond the bound, the file is refused.
func TestTextsThatWouldExplodeAreRefused(t *testing.T) {
	repeat := strings.Repeat
	laughs := "a0: &a0 [x, x, x, x]\n"
	for i := range 20 {
		laughs += fmt.Sprintf("a%d: &a%[1]d [*a%d, *a%[2]d, *a%[2]d, *a%[2]d]\n", i+1, i)
	}
	group := func(members int) string {
		return "kind: Recipient\nname: g\nspec: {displayName: &a " + repeat("x", 1000) + ", addresses: [" + repeat("*a,", members) + "]}\n---\n"
	}
	for name, x := range map[string]struct{ text, want string }{
		"JSON lists":          {repeat("[", 4<<20), "nested more than 32"},
		"JSON objects":        {repeat(`{"a":`, 1<<20), "nested more than 32"},
		"YAML brackets":       {"a: " + repeat("[", 100) + repeat("]", 100), "nested more than 32"},
		"YAML lists":          {repeat("- ", 100) + "a", "nested more than 32"},
		"YAML past its limit": {repeat("- ", 1<<20), "max depth"},
		"aliases of aliases":  {laughs, "aliases"},
		"a long alias":        {group(2000), "aliases"},
		"many documents":      {repeat(group(100), 100), "aliases"},
		"an alias of itself":  {"a: &a [*a]", "nested more than 32"},
		"many mistakes":       {"kind: Recipient\nname: " + repeat("x", 5000) + "\nspec: {addresses: [" + repeat("[],", 5000) + "]}", "more than 1000 mistakes"},
	} {
		_, err := DecodeYAML(strings.NewReader(x.text), "file")
		if got := fmt.Sprint(err); !strings.Contains(got, x.want) || len(got) > 1<<20 {
			t.Errorf("%s: %.300s (%d octets), want %q", name, got, len(got), x.want)
		}
	}
}

func TestUsualAliasesAreRead(t *testing.T) {
	text := "- {kind: Recipient, name: first, spec: &usual {displayName: 'R&D *', mailbox: {homeServer: paris-1}}}\n"
	for i := range 1000 {
		text += fmt.Sprintf("- {kind: Recipient, name: r%d, spec: {<<: *usual, alias: r%[1]d}}\n", i)
	}
	if objs, err := DecodeYAML(strings.NewReader(text), "file"); err != nil || len(objs) != 1001 || objs[1000].GetRecipient().GetMailbox().GetHomeServer() != "paris-1" {
		t.Errorf("%d objects, %.300v", len(objs), err)
	}
}
