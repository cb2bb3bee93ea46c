package main

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/postroad/postroad/deploy/scenarios"
)

func TestCheck(t *testing.T) {
	const server = "# A new host.\nkind: Server\nname: rome-1\nspec:\n  fqdn: rome-1.example.test\n  routingGroup: rome\n"
	for _, c := range []struct {
		name, file string
		whole      bool // the file stands beside a whole organisation
		code       int
		want       []string
	}{
		{"dangling reference", server, true, exitUsage, []string{"new.yaml: line 6: Server/rome-1: routingGroup: RoutingGroup/rome does not exist"}},
		{"part of a configuration", server, false, exitOK, []string{"warning: ", "line 6: Server/rome-1: routingGroup: RoutingGroup/rome is not in these files"}},
		{"mistakes of both sorts", server + "  fqnd: x\n", true, exitUsage, []string{"line 7: Server/rome-1: fqnd", "line 6", "2 errors"}},
		{"syntax", "kind: Server\nkind: Server\n", true, exitUsage, []string{"new.yaml", "line 2", "1 error"}},
		{"twice", "\nkind: RoutingGroup\nname: paris\n", true, exitUsage, []string{"new.yaml: line 3: RoutingGroup/paris: name: occurs twice"}},
		{"imported members", "kind: Recipient\nname: ours\nspec:\n  addresses: [ours@example.test]\n  group: {members: [x, z]}\n", true, exitOK,
			[]string{"line 5", "if the recipient is imported", "1 more"}},
		{"exported account", "kind: Account\nname: scanner\n", true, exitOK, []string{"No errors"}},
		{"password", "kind: Account\nname: scanner\nspec: {password: hunter2}\n", true, exitOK, []string{"do not commit", "is weak"}},
		{"open relay", "kind: VirtualServer\nname: open\nspec:\n  server: paris-1\n  bindings: [':2599']\n  relay: {networks: [1.0.0.0/2]}\n", false, exitUsage,
			[]string{"line 6", "relay.networks"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			folder := t.TempDir()
			files := map[string][]byte{"new.yaml": []byte(c.file)}
			if c.whole {
				files["all.yaml"] = []byte(scenarios.ThreeSites)
			}
			for name, text := range files {
				if err := os.WriteFile(filepath.Join(folder, name), text, 0o600); err != nil {
					t.Fatal(err)
				}
			}
			var out bytes.Buffer
			code := execute(t.Context(), []string{"check", "-f", folder}, strings.NewReader(""), &out, &out)
			for _, want := range c.want {
				if code != c.code || !strings.Contains(out.String(), want) || strings.Contains(out.String(), "hunter2") {
					t.Errorf("exit code %d, want %d and %q:\n%s", code, c.code, want, &out)
				}
			}
		})
	}
}

func TestCheckOfStandardInputAsJSON(t *testing.T) {
	var out, stderr bytes.Buffer
	code := execute(t.Context(), []string{"check", "-f", "-", "-o", "json"}, strings.NewReader("kind: Schedule\nname: a\nspec:\n  open: [never ever]\n"), &out, &stderr)
	var r checked
	if err := json.Unmarshal(out.Bytes(), &r); err != nil || code != exitUsage || len(r.Errors) != 1 || !strings.HasPrefix(r.Errors[0], "standard input: line 4: ") {
		t.Errorf("exit code %d, %v:\n%s", code, err, &out)
	}
}
