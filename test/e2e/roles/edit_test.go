//go:build integration

package roles

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/postroad/postroad/node/authority/trust"
	"github.com/postroad/postroad/test/e2e/harness"
)

// edit runs the command with an editor that carries out the next shell script each time it is
// opened, with the file as $1. It returns the texts that the editor was given, and the files that
// the command left behind.
func (u *users) edit(line string, rounds ...string) (r harness.Result, seen, kept []string) {
	u.Helper()
	folder := u.TempDir()
	drafts := filepath.Join(folder, "drafts")
	editor := "set -e\nn=$(ls " + folder + " | grep -c seen || true)\ncp \"$1\" " + folder + "/seen$n\ncase $n in\n"
	for i, script := range rounds {
		editor += fmt.Sprintf("%d) %s;;\n", i, script)
	}
	harness.WriteFile(u.T, filepath.Join(folder, "editor"), editor+"esac\n")
	harness.Must(u.T, os.Mkdir(drafts, 0o700))
	r = harness.Command(u.T, "", "env", slices.Concat([]string{"VISUAL=sh " + folder + "/editor", "TMPDIR=" + drafts, harness.Binary(u.T, "postroadctl"),
		"--context", string(trust.RoleAdmin), "edit"}, strings.Fields(line))...)
	texts := func(pattern string) (all []string) {
		files, _ := filepath.Glob(pattern)
		for _, file := range files {
			all = append(all, harness.ReadFile(u.T, file))
		}
		return all
	}
	return r, texts(folder + "/seen*"), texts(drafts + "/*")
}

func addToSpec(line string) string {
	return fmt.Sprintf(`grep -q ^spec: "$1" || echo spec: >>"$1"; echo '  %s' >>"$1"`, line)
}

func (u *users) editKeepsSecrets() {
	before := u.secrets()
	key := strings.TrimSpace(u.as(trust.RoleAdmin, "get DKIMKey -o name").OK(u.T).Stdout)
	for object, script := range map[string]string{"Account alice": addToSpec("disabled: true"), "SRS": addToSpec("disabled: true"), key: addToSpec("# seen")} {
		r, seen, _ := u.edit(object, script)
		if !strings.Contains(r.OK(u.T).Stdout, "changed") || slices.ContainsFunc(before, func(secret string) bool { return strings.Contains(seen[0], secret) }) {
			u.Errorf("edit %s: %+v, after showing:\n%s", object, r, seen[0])
		}
	}
	for _, object := range []string{"Account alice", "SRS"} {
		harness.Has(u.T, u.as(trust.RoleAdmin, "patch "+object+" disabled=").OK(u.T).Stdout, "-   disabled: true")
		harness.Has(u.T, u.as(trust.RoleAdmin, "patch "+object+" disabled=true").OK(u.T).Stdout, "+   disabled: true")
	}
	if after := u.secrets(); !slices.Equal(before, after) {
		u.Errorf("edit or patch has changed secrets from %q to %q", before, after)
	}
}

func (u *users) editLosesNothing() {
	const group = "RoutingGroup europe"
	describe := func(text string) string { return `sed -i /description/d "$1"; ` + addToSpec("description: "+text) }
	other := func(text string) string {
		return fmt.Sprintf(`echo '{kind: RoutingGroup, name: europe, spec: {description: %s}}' | %s --context admin apply -f - >/dev/null; `, text,
			harness.Binary(u.T, "postroadctl"))
	}
	for _, c := range []struct {
		name, object string
		rounds       []string
		code, opened int
		// These patterns are for the last text in the editor, the output, the kept file and the stored group.
		shown, output, kept, stored string
	}{
		{name: "left as it is", object: group, opened: 1, output: "Nothing was applied"},
		{name: "emptied", object: group, rounds: []string{`: >"$1"`}, opened: 1, output: "Nothing was applied"},
		{name: "corrected", object: group, rounds: []string{addToSpec("descriptoin: one"), `sed -i /^#/!s/descriptoin/description/ "$1"`}, opened: 2,
			shown: `(?s)^#> .*descriptoin.*\n  descriptoin: one`, output: `\+ +description: one`, stored: "description: one"},
		{name: "saved by Notepad", object: group, rounds: []string{describe("café") +
			`; sed 's/$/\r/' "$1" | iconv -f UTF-8 -t UTF-16 >"$1.new"; mv "$1.new" "$1"`}, opened: 1, stored: "description: .?caf"},
		{name: "given up", object: "Server paris-1", rounds: []string{`sed -i s/europe/atlantis/ "$1"`}, code: 1, opened: 2,
			shown: `(?m)^#> .*atlantis`, output: "are kept in", kept: "routingGroup: atlantis"},
		{name: "renamed", object: group, rounds: []string{`sed -i 's/^name: .*/name: asia/' "$1"`, `: >"$1"`}, code: 1, opened: 2,
			shown: "must hold RoutingGroup/europe", kept: "name: asia"},
		{name: "the editor fails", object: group, rounds: []string{describe("two") + "; exit 3"}, code: 1, opened: 1, kept: "description: two",
			stored: "description: .?caf"},
		{name: "a conflict, without the revision", object: group, rounds: []string{other("theirs") + describe("mine") + `; sed -i /^revision/d "$1"`}, code: 4,
			opened: 2,
			shown:  `(?s)#> \+ +description: theirs.*\n  description: mine`, kept: "description: mine", stored: "description: theirs"},
		{name: "a conflict that is resolved", object: group, opened: 2, stored: "description: mine", rounds: []string{other("again") + describe("mine"),
			`sed -i "s/^revision: .*/$(grep -o "revision: [0-9]*'" "$1" | tr -d "'")/" "$1"`}},
		{name: "a dry run", object: "SMTPConnector internet --dry-run", rounds: []string{addToSpec("disabled: true")}, opened: 1,
			output: `(?s)\+ +disabled: true.*unreachable.*dry run`, kept: "disabled: true"},
	} {
		r, seen, kept := u.edit(c.object, c.rounds...)
		if r.Code != c.code || len(seen) != c.opened || (len(kept) > 0) != (c.kept != "") {
			u.Errorf("%s: %+v; the editor saw %q; kept %q", c.name, r, seen, kept)
			continue
		}
		stored := u.as(trust.RoleViewer, "get -o yaml "+group).OK(u.T).Stdout
		for _, check := range [][2]string{{c.shown, seen[len(seen)-1]}, {c.output, r.Stdout + r.Stderr}, {c.kept, strings.Join(kept, "")}, {c.stored, stored}} {
			if !regexp.MustCompile(check[0]).MatchString(check[1]) {
				u.Errorf("%s: want %s in:\n%s", c.name, check[0], check[1])
			}
		}
	}
}
