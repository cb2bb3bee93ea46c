//go:build integration

// Package git follows docs/configuration.md with real git. The steps that need Docker are in test/e2e/setup.
package git

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
)

const organization = `
{kind: Organization, name: example, spec: {protectChanges: true}}
---
{kind: RoutingGroup, name: paris}
---
{kind: Server, name: mail, spec: {routingGroup: paris, fqdn: mail.example.test, smtpAddress: "127.0.0.1:2501", gossipAddress: "127.0.0.1:6901", adminAddress: "127.0.0.1:6951"}}
---
{kind: VirtualServer, name: mx, spec: {server: mail, bindings: ["127.0.0.1:2501"]}}
---
{kind: Schedule, name: day, spec: {open: ["Mon-Fri 08:00-17:00"]}}
---
{kind: Schedule, name: night, spec: {open: ["Mon-Fri 20:00-23:00"]}}
`

// shell stands before each step. It has no `set -e`, because people paste the steps into a shell that goes on after a failure.
const shell = `cd %q
export GIT_CONFIG_GLOBAL=/dev/null GIT_CONFIG_NOSYSTEM=1 POSTROAD_CONFIG=/dev/null
postroadctl() { %q --data %q "$@"; }
`

// stepBelow returns the first commands below a heading of the page.
func stepBelow(t *testing.T, heading string) string {
	t.Helper()
	_, section, _ := strings.Cut(harness.ReadFile(t, filepath.Join(harness.Root(t), "docs/configuration.md")), "## "+heading+"\n")
	block := regexp.MustCompile("(?ms)^```sh\n(.*?)^```").FindStringSubmatch(section)
	if block == nil {
		t.Fatalf("the page has no commands below %q", heading)
	}
	return block[1]
}

func TestEndingDriftKeepsTheCommitThatWaits(t *testing.T) {
	harness.Program(t, "git")
	cluster := harness.Up(t, organization)
	prelude := fmt.Sprintf(shell, t.TempDir(), harness.Binary(t, "postroadctl"), cluster.Data)
	run := func(code int, script string, parts ...string) {
		t.Helper()
		if err := harness.Command(t, "", "bash", "-c", prelude+script).Says(code, parts...); err != nil {
			t.Fatalf("%s\n%v", script, err)
		}
	}
	commit := func(old, with string) {
		t.Helper()
		run(0, fmt.Sprintf("sed -i s/%s/%s/ config/postroad.yaml && git commit -m Change config", old, with))
	}
	drift := func(open string) {
		t.Helper()
		cluster.Apply(fmt.Sprintf("{kind: Schedule, name: night, spec: {open: [%q]}}", open), "--overwrite").OK(t)
	}
	apply := stepBelow(t, "Apply a commit")
	endDrift := stepBelow(t, "Resolve drift")
	run(0, "git init -q -b main && git config user.name Ada && git config user.email ada@example.test")
	run(0, stepBelow(t, "Export the configuration"))

	commit("08:00", "07:00")
	drift("Mon-Fri 21:00-23:00")
	run(4, apply, "Schedule/night")
	run(0, endDrift)
	run(0, apply)
	run(0, "postroadctl export", "07:00-17:00", "21:00-23:00")
	run(0, "git show main:config/postroad.yaml", "07:00-17:00", "21:00-23:00")
	run(0, "postroadctl diff -f config --complete")

	// If both sides have changed one line, the steps stop before they apply anything.
	commit("21:00", "19:00")
	drift("Mon-Fri 22:00-23:00")
	run(1, endDrift, "CONFLICT")
	run(0, "postroadctl export", "22:00-23:00")
	run(0, "git merge --abort && git show main:config/postroad.yaml", "19:00-23:00")

	// A repository without the tag loses nothing either.
	run(128, "git tag --delete applied\n"+endDrift)
	run(0, "cat config/postroad.yaml", "19:00-23:00")
}
