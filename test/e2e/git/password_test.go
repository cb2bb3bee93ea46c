//go:build integration

package git

import (
	"fmt"
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
)

func TestPasswordFromAFile(t *testing.T) {
	cluster := harness.Up(t, organization)
	prelude := fmt.Sprintf(shell, t.TempDir(), harness.Binary(t, "postroadctl"), cluster.Data)
	const apply, diff = "postroadctl apply -f config", "postroadctl diff -f config"
	for _, step := range []struct {
		script string
		code   int
		says   string
	}{
		{"mkdir config; echo '{kind: Account, name: scanner, spec: {passwordFile: ../secret}}' > config/a.yaml; postroadctl check -f config", 0, "No errors"},
		{diff, 1, "Account/scanner: created"},
		{apply, 1, "Account/scanner: passwordFile: open secret"},
		{`printf 'first-Tr0ub4dor\r\n' > secret; ` + apply, 0, "created"},
		{`printf 'first-Tr0ub4dor' > secret; ` + apply, 0, "unchanged"},
		{"echo '{kind: Account, name: scanner, spec: {password: first-Tr0ub4dor}}' | postroadctl apply -f -", 0, "unchanged"},
		{"postroadctl export | postroadctl diff -f - && postroadctl get Account scanner -o yaml | postroadctl apply -f -", 0, "unchanged"},
		{"echo second-Tr0ub4dor > secret; " + diff, 1, "Account/scanner: changed"},
		{apply + " && " + diff, 0, "scanner"},
		{": > secret; " + diff, 2, "has no text"},
		{"rm secret; " + diff, 0, "was not compared"},
	} {
		if err := harness.Command(t, "", "bash", "-c", prelude+step.script).Says(step.code, step.says); err != nil {
			t.Fatalf("%s\n%v", step.script, err)
		}
	}
}
