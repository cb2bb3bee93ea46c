package postfix

import (
	"slices"
	"strings"
	"testing"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// Postfix checks no field that the same pass has added. The case trust/prepend of test/e2e/migration shows that with a real one.
func TestChecksDoNotMeetAnAddedField(t *testing.T) {
	const prepend = "/^Subject:/ PREPEND X-Tag: ours\n"
	for table, want := range map[string]struct {
		edits    string
		reported bool
	}{
		prepend + "/^X-Tag:/ IGNORE":                               {"remove add", false},
		"/^X-Tag:/ IGNORE\n" + prepend:                             {"remove add", false},
		prepend + "/^X-Tag: (.*)/ REPLACE X-Tag: x$1":              {"replace add", false},
		prepend + "/^X-Ta/ STRIP":                                  {"remove add", false},
		prepend + "/^X-Tag: theirs/ HOLD":                          {"add", false},
		prepend + "/^X-Tag:/ HOLD":                                 {"", true},
		prepend + "/^X-Tag: ours/ DISCARD":                         {"", true},
		"/^Subject:/ PREPEND Received: by us\n/^Received:/ IGNORE": {"remove add", true},
	} {
		r := converted(t, folderOf(t, usual+"header_checks = regexp:/etc/postfix/checks\n-- checks --\n"+table+"\n"))
		var edits []string
		for _, o := range r.Objects() {
			if strings.HasSuffix(o.GetMetadata().GetName(), "header-checks") {
				for _, e := range o.GetMailRule().GetHeaders() {
					edits = append(edits, verbOf(e))
				}
			}
		}
		reported := slices.ContainsFunc(missing(r), func(setting string) bool { return strings.Contains(setting, "checks") })
		if got := strings.Join(edits, " "); got != want.edits || reported != want.reported {
			t.Errorf("%q gives the edits %q and reports %q, want %+v", table, got, missing(r), want)
		}
	}
}

func verbOf(e *directoryv1.HeaderEdit) string {
	switch {
	case e.GetAdd() != "":
		return "add"
	case e.GetRemove() != "":
		return "remove"
	}
	return "replace"
}
