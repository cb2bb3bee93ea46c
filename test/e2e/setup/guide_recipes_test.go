//go:build integration

package setup

import (
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
)

// This file finds the examples of a guide that change the configuration.

// recipe is a block or an inline command of a guide. It has neither a script nor an edit if the test does not understand it.
type recipe struct {
	page, heading, text string
	// script is for the shell. Without it, text has lines for the editor that the command in edit opens.
	script string
	note
}

func (r recipe) String() string { return fmt.Sprintf("docs/%s.md, %q:\n%s", r.page, r.heading, r.text) }

var (
	guidePart = regexp.MustCompile("(?m:^#+ (.*))|`(?:sudo )?(postroadctl [^`]+)`|(?ms:^( *)```(\\w*)\n(.*?)^ *```)")
	// guideCommand finds postroad only where a command begins, because a user, a group and an image have that name too.
	guideCommand = regexp.MustCompile(`(?m)(?:postroadctl +(?:postroad )?|(?:^|[|;&(] *|sudo )postroad +)(\S.*)`)
	// inlineChange leaves out the mere names of commands, which have no arguments.
	inlineChange = regexp.MustCompile(`^postroadctl (patch|delete|device allow|device remove) \S`)
	syntaxOnly   = regexp.MustCompile(`\b(KIND|NAME|FIELD)\b`)
)

// keepsConfiguration reports whether a command changes no object of a running relay. An unknown command counts as a change.
func keepsConfiguration(command string) bool {
	reads := "status,doctor,get,explain,diff,check,export,schema,route,topology,track,top,trace,replay,probe,console,health,version," +
		"device list,directory log,directory diff,dkim list,node list,source list,source show,tls publish,virtualserver list,user whoami"
	mailAndProcesses := "queue,message,sendmail,log,notify,node restart"
	certificates := "user add,user remove,context,ca issue,ca withdraw"
	otherHosts := "init,join"
	return slices.ContainsFunc(strings.Split(strings.Join([]string{reads, mailAndProcesses, certificates, otherHosts}, ","), ","), func(name string) bool {
		return strings.HasPrefix(command+" ", name+" ")
	})
}

func changesConfiguration(block string) bool {
	return slices.ContainsFunc(guideCommand.FindAllStringSubmatch(block, -1), func(m []string) bool { return !keepsConfiguration(m[1]) })
}

// parseRecipes reads a guide. Lines of a spec belong to the last `edit` of their section.
func parseRecipes(page, text string) (recipes []recipe) {
	var heading, edit string
	for _, m := range guidePart.FindAllStringSubmatch(text, -1) {
		inline := strings.Replace(harness.OneLine(m[2]), " Server NAME", " Server SERVER", 1)
		isYAML := m[4] == "yaml"
		r := recipe{page: page, heading: heading, text: strings.ReplaceAll("\n"+m[5], "\n"+m[3], "\n")[1:]}
		switch {
		case m[1] != "":
			heading, edit = m[1], ""
			continue
		case strings.HasPrefix(inline, "postroadctl edit "):
			edit = inline
			continue
		case inlineChange.MatchString(inline) && !syntaxOnly.MatchString(inline):
			r.text, r.script = inline, inline
		case isYAML && strings.HasPrefix(r.text, "kind:"):
			r.script = "postroadctl apply -f - <<'EOF'\n" + r.text + "EOF"
		case isYAML && strings.HasPrefix(r.text, "  "):
			r.edit = edit
		case isYAML:
		case changesConfiguration(r.text):
			r.script = r.text
		case !strings.Contains(r.text, "kind:"):
			continue
		}
		recipes = append(recipes, r)
	}
	return recipes
}

// recipesOf returns the recipes of a page with their notes. It fails if a recipe is not understood, if a note fits
// no recipe, or if the guide does not tell the reader why a recipe is skipped.
func recipesOf(t *testing.T, page string) []recipe {
	t.Helper()
	text := harness.ReadFile(t, filepath.Join(harness.Root(t), "docs", page+".md"))
	recipes := parseRecipes(page, text)
	for _, n := range notes()[page] {
		i := slices.IndexFunc(recipes, func(r recipe) bool { return strings.Contains(r.text, n.at) })
		if i < 0 {
			t.Fatalf("docs/%s.md has no recipe with %q any more; correct or delete its note", page, n.at)
		}
		recipes[i].note = n
		_, section, _ := strings.Cut(text, "# "+recipes[i].heading+"\n")
		section, _, _ = strings.Cut(section, "\n##")
		if n.skip != "" && (n.says == "" || !strings.Contains(harness.OneLine(section), n.says)) {
			t.Errorf("%s\nis skipped because %s, but its section does not say %q", recipes[i], n.skip, n.says)
		}
	}
	for _, r := range recipes {
		if r.script+r.edit+r.skip == "" {
			t.Fatalf("%s\nmay change the configuration, and this test does not understand it; add a note in guide_notes_test.go", r)
		}
	}
	return recipes
}

func TestWhichPartsOfAGuideAreRecipes(t *testing.T) {
	const ignored, unknown, run, edited = "ignored", "not understood", "run", "edited"
	for text, want := range map[string]string{
		"```sh\npostroadctl status\npostroadctl queue list\n```":                    ignored,
		"```sh\ninstall -g postroad a.secret /etc/postroad\n```":                    ignored,
		"`postroadctl patch KIND NAME FIELD=VALUE` and `postroadctl patch`":         ignored,
		"```sh\npostroadctl status\npostroadctl future-command\n```":                run,
		"```\nsudo postroad reconfigure --sender a@example.com\n```":                run,
		"```sh\necho x | postroadctl --timeout 1m apply -f -\n```":                  run,
		"1. Run:\n   ```yaml\n   kind: SRS\n   ```":                                 run,
		"`postroadctl patch Organization\nforwarding=true`":                         run,
		"`postroadctl edit VirtualServer mx`\n```yaml\n  greeting: a\n```":          edited,
		"`postroadctl edit VirtualServer mx`\n## Next\n```yaml\n  greeting: a\n```": unknown,
		"```yaml\n# a comment\nkind: SRS\n```":                                      unknown,
		"```\nkind: SRS\n```":                                                       unknown,
	} {
		got := ignored
		for _, r := range parseRecipes("page", text) {
			switch {
			case r.script != "":
				got = run
			case r.edit != "":
				got = edited
			default:
				got = unknown
			}
		}
		if got != want {
			t.Errorf("%q is %s, want %s", text, got, want)
		}
	}
}
