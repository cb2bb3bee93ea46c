package directory_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

// copying is an organisation with the groups a, b and c. The settings are those of the
// organisation, of group a, and of the virtual server of s0. A server is its group, then more fields.
func copying(t *testing.T, settings [3]string, servers ...string) ([]*directory.Object, *directory.Configuration) {
	t.Helper()
	text := fmt.Sprintf(`- {kind: Organization, name: o, spec: {secondCopy: {%s}}}
- {kind: RoutingGroup, name: a, spec: {secondCopy: {%s}}}
- {kind: VirtualServer, name: v, spec: {server: s0, secondCopy: {%s}}}
- {kind: RoutingGroup, name: b}
- {kind: RoutingGroup, name: c}
`, settings[0], settings[1], settings[2])
	for i, s := range servers {
		text += fmt.Sprintf("- {kind: Server, name: s%d, spec: {fqdn: s%[1]d.example, routingGroup: %s}}\n", i, s)
	}
	all, err := document.DecodeYAML(strings.NewReader(text), "test")
	if err != nil {
		t.Fatal(err)
	}
	for i, o := range all {
		o.Metadata.Guid = directory.GUID{byte(i + 1)}.String()
	}
	c, err := directory.NewConfiguration(1, all)
	if err != nil {
		t.Fatal(err)
	}
	return all, c
}

func TestSecondCopyAsWritten(t *testing.T) {
	for text, want := range map[string]string{
		"{mode: off}": `mode: "off"`, `{mode: "off"}`: `mode: "off"`, "{mode: OFF}": `mode: "off"`, "{mode: Prefer}": "mode: prefer",
		"{mode: on}": "must be one of off, prefer, require", "{mode: [off]}": "must be one of",
		"prefer": "{mode: prefer}", "off": "{mode: off}",
	} {
		var got strings.Builder
		all, err := document.DecodeYAML(strings.NewReader("kind: RoutingGroup\nname: a\nspec:\n  secondCopy: "+text), "test")
		if err == nil {
			err = document.EncodeYAML(&got, all)
		}
		fmt.Fprint(&got, err)
		if !strings.Contains(got.String(), want) {
			t.Errorf("%s: %s, want %s", text, &got, want)
		}
	}
}

func TestSecondCopyIsChecked(t *testing.T) {
	for want, settings := range map[string][3]string{
		"[]": {"keptIn: [b, a]", "takeOverAfter: 1s", "mode: off"},
		"keptIn[0]: RoutingGroup/d does not exist": {"keptIn: [d]"},
		"keptIn[1]: RoutingGroup/b is named twice": {1: "keptIn: [b, b]"},
		"move it to the RoutingGroup":              {2: "keptIn: [b]"},
		"takeOverAfter: must be 1s or more":        {2: "takeOverAfter: 0s"},
	} {
		all, _ := copying(t, settings, "a")
		if got := fmt.Sprint(directory.Validate(all)); !strings.Contains(got, want) {
			t.Errorf("%q: %s, want %s", settings, got, want)
		}
	}
	all, _ := copying(t, [3]string{"keptIn: [b]", "keptIn: [c]"}, "a, failureDomain: rack\u200b1")
	if got := fmt.Sprint(directory.References(all[0]), directory.References(all[1])); got != "[RoutingGroup/b] [RoutingGroup/c]" {
		t.Errorf("references: %s", got)
	}
	if got := fmt.Sprint(directory.Validate(all)); !strings.Contains(got, "failureDomain") {
		t.Errorf("a character that nobody sees: %s", got)
	}
}

func TestMostSpecificSecondCopyCounts(t *testing.T) {
	for want, settings := range map[string][3]string{
		"PREFER 15m0s [a]": {},
		"OFF 15m0s [a]":    {"mode: off"},
		"PREFER 2m0s [b]":  {"mode: prefer, takeOverAfter: 1m, keptIn: [b]", "takeOverAfter: 2m"},
		"REQUIRE 3m0s [c]": {"mode: off, keptIn: [b]", "mode: require, takeOverAfter: 2m, keptIn: [c]", "takeOverAfter: 3m"},
		"OFF 1m0s [a]":     {"takeOverAfter: 1m", "mode: require", "mode: off"},
	} {
		_, c := copying(t, settings, "a")
		if got := fmt.Sprint(c.SecondCopies(c.Servers()[0])[1]); !strings.Contains(got, want) {
			t.Errorf("%q: %s, want %s", settings, got, want)
		}
	}
}

func TestServerWithoutKeeperIsWarnedOf(t *testing.T) {
	for _, tc := range []struct {
		settings    [3]string
		other, want string
	}{
		{[3]string{}, "b", "[]"},
		{[3]string{"mode: require"}, "a", "[]"},
		{[3]string{1: "mode: require, keptIn: [b]"}, "b", "[]"},
		{[3]string{1: "mode: prefer"}, "b", "no second copy: there is no other server in routing group a; add one"},
		{[3]string{2: "mode: require"}, "b", "VirtualServer/v will REFUSE ALL MAIL"},
		{[3]string{"mode: prefer"}, "b", "[]"},
		{[3]string{"mode: prefer, insideOnly: true"}, "a, perimeter: true", "[]"},
		{[3]string{"mode: require, insideOnly: true"}, "a, perimeter: true", "that is not in the perimeter"},
		{[3]string{"mode: prefer, insideOnly: true", "keptIn: [b]"}, "b, perimeter: true", "that is not in the perimeter"},
		{[3]string{1: "mode: prefer"}, "a, failureDomain: RACK", "outside the failureDomain rack"},
		{[3]string{1: "mode: prefer"}, "a, hashedRecipients: true", "with the same hashedRecipients"},
	} {
		all, c := copying(t, tc.settings, "a, failureDomain: rack", tc.other)
		got := slices.DeleteFunc(directory.Warnings(all), func(p directory.Problem) bool { return !strings.Contains(p.Rule, "secondCopy") })
		if !strings.Contains(fmt.Sprint(got), tc.want) {
			t.Errorf("%q: %v", tc, got)
		}
		if s := c.Servers()[0]; (c.NoKeeper(s) == "") != (len(c.Keepers(s.GUID)) > 0) {
			t.Errorf("%q: keepers %v, and %q", tc, directory.NamesOf(c.Keepers(s.GUID)), c.NoKeeper(s))
		}
	}
}

func TestCopiesStayOutOfThePerimeter(t *testing.T) {
	const inside, exposed = "a", "a, perimeter: true"
	for _, tc := range []struct {
		settings [3]string
		servers  []string
		keepers  string // of s0
		copies   bool
	}{
		{[3]string{"mode: prefer"}, []string{inside}, "[]", false},
		{[3]string{}, []string{inside}, "[]", false},
		{[3]string{}, []string{inside, inside}, "[s1]", true},
		{[3]string{}, []string{inside, exposed}, "[]", false},
		{[3]string{}, []string{exposed, inside}, "[s1]", true},
		{[3]string{1: "keptIn: [a]"}, []string{inside, exposed, inside}, "[s2]", true},
		{[3]string{"mode: off"}, []string{inside, inside}, "[s1]", false},
		{[3]string{"mode: prefer"}, []string{inside, exposed}, "[]", false},
		{[3]string{2: "mode: require"}, []string{inside, exposed}, "[s1]", true},
		{[3]string{"mode: prefer, insideOnly: true"}, []string{inside, exposed}, "[]", false},
		{[3]string{"mode: prefer, insideOnly: true"}, []string{exposed, inside, exposed}, "[s1 s2]", true},
		{[3]string{"mode: require, insideOnly: true", "keptIn: [a]"}, []string{inside, exposed}, "[]", true},
		{[3]string{"mode: prefer"}, []string{inside, exposed, inside}, "[s2]", true},
		{[3]string{"mode: prefer"}, []string{inside, exposed, inside + ", drain: soft"}, "[s2]", true},
		{[3]string{"mode: prefer"}, []string{exposed, inside, exposed}, "[s1 s2]", true},
		{[3]string{"mode: prefer", "keptIn: [a]"}, []string{inside, exposed}, "[s1]", true},
		{[3]string{"mode: require"}, []string{inside, exposed, inside}, "[s2]", true},
		{[3]string{"mode: require"}, []string{inside, exposed}, "[s1]", true},
		{[3]string{1: "mode: prefer"}, []string{inside}, "[]", true},
	} {
		_, c := copying(t, tc.settings, tc.servers...)
		s := c.Servers()[0]
		if got := fmt.Sprint(directory.NamesOf(c.Keepers(s.GUID))); got != tc.keepers || c.MakesCopies(s) != tc.copies {
			t.Errorf("%+v: keepers %s, makes copies: %v", tc, got, c.MakesCopies(s))
		}
	}
}

// All ways to put six servers into two racks or none.
func TestKeepersAreElsewhereAndEvenlyLoaded(t *testing.T) {
	const n = 6
	for way := range 3 * 3 * 3 * 3 * 3 * 3 {
		var servers []string
		var sizes [3]int
		for range n {
			servers = append(servers, []string{"a", "a, failureDomain: r1", "a, failureDomain: r2"}[way%3])
			sizes[way%3]++
			way /= 3
		}
		_, c := copying(t, [3]string{}, servers...)
		largest := max(1, sizes[1], sizes[2])
		load := map[string]int{}
		for _, s := range c.Servers() {
			keepers := c.Keepers(s.GUID)
			if len(keepers) > directory.KeepersInGroup || (len(keepers) == 0) != (largest == n) {
				t.Fatalf("%q: %s has %v", servers, s.Name, directory.NamesOf(keepers))
			}
			for i, k := range keepers {
				if d := k.Spec.GetFailureDomain(); k == s || d != "" && d == s.Spec.GetFailureDomain() || slices.Index(keepers, k) != i {
					t.Fatalf("%q: %s has %v", servers, s.Name, directory.NamesOf(keepers))
				}
				if i == 0 {
					load[k.Name]++
				}
			}
		}
		for _, owners := range load {
			if least := (n - 1) / (n - largest); owners > least { // the largest rack, shared out among the rest
				t.Fatalf("%q: first keeper for %v, where %d would do", servers, load, least)
			}
		}
	}
}

func TestSmallSitesShareOutTheirKeepers(t *testing.T) {
	_, c := copying(t, [3]string{"keptIn: [c, a]"}, "a", "b", "c", "c")
	for i, want := range []string{"[s2 s3]", "[s3 s2 s0]", "[s3 s0]", "[s2 s0]"} {
		if got := fmt.Sprint(directory.NamesOf(c.Keepers(c.Servers()[i].GUID))); got != want {
			t.Errorf("s%d: %s, want %s", i, got, want)
		}
	}
}
