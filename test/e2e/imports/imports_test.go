//go:build integration

// Package imports brings files of recipients into a running organisation, and sends them mail.
package imports

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

const organization = `kind: Organization
name: example
---
kind: RecipientPolicy
name: default
spec: {domains: [{domain: example.test}]}
---
kind: RoutingGroup
name: paris
---
kind: Server
name: paris-1
spec: {routingGroup: paris, fqdn: paris-1.example.test}
---
kind: VirtualServer
name: paris-1
spec: {server: paris-1}
---
kind: Recipient
name: alice
spec: {addresses: [alice@example.test], mailbox: {homeServer: paris-1}}
`

const patience = time.Minute

type world struct {
	*testing.T
	*harness.Cluster
}

// imports runs the command on a text, and wants an exit code and words in what it says.
func (w world) imports(text, flags string, code int, want ...string) harness.Result {
	w.Helper()
	r := w.AtNode("paris-1", text, strings.Fields("import-recipients - "+flags)...)
	harness.Must(w.T, r.Says(code, want...))
	return r
}

func (w world) send(to string) error {
	const from = "alice@example.test"
	return w.Send("paris-1", from, strings.ReplaceAll(to, "@", "."), "for "+to, to)
}

func (w world) arrives(to string, mailboxes ...string) {
	w.Helper()
	harness.Eventually(w.T, patience, func() error { return w.send(to + "@example.test") })
	for _, box := range mailboxes {
		w.WaitMail(patience, "paris-1", box+"@example.test", "for "+to+"@")
	}
}

func (w world) refused(to string) {
	w.Helper()
	harness.Eventually(w.T, patience, func() error {
		if err := w.send(to + "@example.test"); err == nil || !strings.Contains(err.Error(), "User unknown") {
			return fmt.Errorf("mail to %s: %v, want it unknown", to, err)
		}
		return nil
	})
}

// staff is a spreadsheet of so many people, as Excel saves it in much of Europe.
func staff(n int) string {
	text := "Staff;;\r\n;;\r\nName;E-Mail;Aliases\r\n"
	for i := range n {
		text += fmt.Sprintf("Zoë %[1]d;p%[1]d@example.test;q%[1]d@example.test\r\n", i)
	}
	return text
}

func TestMailFollowsTheFile(t *testing.T) {
	w := world{t, harness.Up(t, organization)}
	inWindows1252 := strings.ReplaceAll(staff(30), "ë", "\xeb")
	w.imports(inWindows1252, "--source hr", 2, "line 4 is not UTF-8", "--encoding")
	w.imports(inWindows1252, "--source hr --dry-run --encoding windows-1252", 0, "windows-1252", "displayName: Zoë 7", "30 created")
	w.refused("p7")
	w.imports(staff(30)+"Bad;bad@;\r\nAlice;alice@example.test;\r\n", "--source hr", 1, "30 created", "skipped: line 34", "skipped: line 35")
	w.arrives("q7", "p7")
	w.imports("email,department\np7@example.test,Sales", "--source hr", 0, "0 created, 1 changed")
	w.imports(staff(30), "--source hr --prune", 0, "0 created, 0 changed, 0 deleted, 30 unchanged")

	w.imports("root: p1\nteam: root, q2, alice\n", "", 0, "names are in example.test", "2 created")
	w.arrives("team", "p1", "p2", "alice")

	w.imports(staff(29)+`"Zoe;p29@example.test;`, "--source hr --prune", 4, "line 33 is skipped")
	w.imports(staff(29), "--source hr --prune", 0, "Recipient/p29 deleted", "1 deleted")
	w.refused("p29")

	held := strings.Fields(w.imports(staff(10), "--source hr --prune", 4, "19 of 29", "nothing was changed").Stderr)
	confirmed := "--source hr --prune --confirm " + held[len(held)-1]
	w.imports(staff(9), confirmed, 4, "20 of 29")
	w.arrives("p20", "p20")
	w.imports(staff(10), confirmed, 0, "19 deleted")
	w.refused("p20")
	w.arrives("alice", "alice")

	w.imports("email,aliases\nalice@example.test,al@example.test", "--adopt", 0, "Recipient/alice changed")
	w.arrives("al", "alice")
}

// All that the readers make of their samples can be stored, and is found again.
func TestEachFormatIsImportedOnce(t *testing.T) {
	w := world{t, harness.Up(t, organization)}
	names, _ := filepath.Glob(filepath.Join(harness.Root(t), "store/importfile/testdata/*.golden"))
	if len(names) == 0 {
		t.Fatal("no samples")
	}
	for _, name := range names {
		name = strings.TrimSuffix(name, ".golden")
		text := harness.ReadFile(t, name)
		flags := "--prune --source " + filepath.Base(name)
		if r := w.imports(text, flags, 0, " created\n"); strings.Contains(r.Stderr, "left out") {
			t.Errorf("%s: %s", name, r.Stderr)
		}
		w.imports(text, flags, 0, "0 created, 0 changed, 0 deleted")

		var doc struct {
			Import struct{ Hold struct{ Token string } }
		}
		harness.Must(t, json.Unmarshal([]byte(w.imports("email", flags+" -o json", 4).Stdout), &doc))
		w.imports("email", flags+" --confirm "+doc.Import.Hold.Token, 0, " deleted\n")
	}
}
