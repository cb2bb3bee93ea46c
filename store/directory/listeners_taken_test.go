package directory_test

import (
	"strings"
	"testing"

	"github.com/postroad/postroad/store/directory"
)

func TestAVirtualServerTakesNoPortByDefault(t *testing.T) {
	own := func(fields string) string {
		return "{kind: VirtualServer, name: own, spec: {server: b, " + fields + "}}"
	}
	const elsewhere, refused = `bindings: [":26"]`, "would replace VirtualServer/mx on port 25 of Server/b"
	for name, c := range map[string]struct{ stored, applied, want string }{
		"a new one":                  {"", own("connectorsOnly: true"), refused},
		"its bindings are removed":   {own(elsewhere), own(""), refused},
		"its clients are removed":    {own("clients: [192.0.2.7]"), own(""), refused},
		"another port":               {"", own(elsewhere), ""},
		"a free port of a preset":    {"", own("preset: submission"), ""},
		"the port is named":          {"", own(`bindings: [":25"]`), ""},
		"the port is shared":         {"", own("clients: [192.0.2.7]"), ""},
		"a stored one is changed":    {own(""), own("state: paused"), ""},
		"it had named the port":      {own(`bindings: [":25"]`), own(""), ""},
		"it comes with its server":   {"", serverWith("c", "") + "\n---\n{kind: VirtualServer, name: own, spec: {server: c}}", ""},
		"the other one moves away":   {"", own("") + "\n---\n{kind: VirtualServer, name: mx, spec: {routingGroup: paris, " + elsewhere + "}}", ""},
		"the other one is for a now": {"", own("") + "\n---\n{kind: VirtualServer, name: mx, spec: {server: a}}", ""},
	} {
		var more []string
		if c.stored != "" {
			more = append(more, c.stored)
		}
		stored, err := directory.Overlay(nil, siteWith(t, more...))
		if err != nil {
			t.Fatalf("%s: a whole configuration is refused: %v", name, err)
		}
		_, applied := directory.Overlay(stored, decodeAll(t, c.applied))
		_, compared := directory.Compare(stored, decodeAll(t, c.applied), "", false)
		for _, err := range []error{applied, compared} {
			if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
				t.Errorf("%s: got %v, want %q", name, err, c.want)
			}
		}
	}
}
