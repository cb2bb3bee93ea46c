package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestConvertExitCodes(t *testing.T) {
	const sample = "../../migration/convert/exchange/testdata/connectors-and-domains.clixml"
	for _, c := range []struct {
		args           string
		code           int
		stdout, stderr string
	}{
		{sample, exitPartial, "kind: Server", "Not possible ("},
		{sample + " --into testdata/replay.yaml", exitPartial, "replaces the existing VirtualServer smtp", "the file lacks"},
		{sample + " --into testdata/replay.yaml --server other", exitFailed, "", "it has relay-1"},
		{sample + " --from EX9", exitFailed, "", "only of [EX1]"},
		{sample + " -o name", exitUsage, "", "must be yaml or json"},
		{"testdata/replay.log", exitFailed, "", "testdata/replay.log: this is not the output of Export-Clixml"},
		{"missing.xml", exitFailed, "", "missing.xml"},
	} {
		code, stdout, stderr := run(t, "", strings.Fields("convert exchange "+c.args)...)
		if code != c.code || !strings.Contains(stdout, c.stdout) || c.stdout == "" && stdout != "" || !strings.Contains(stderr, c.stderr) {
			t.Errorf("%s: exit code %d, want %d with %q and %q:\n%s%s", c.args, code, c.code, c.stdout, c.stderr, stdout, stderr)
		}
	}
}

func TestCollectReplacesOnlyFiles(t *testing.T) {
	link := filepath.Join(t.TempDir(), "stdout")
	if err := os.Symlink("elsewhere", link); err != nil {
		t.Fatal(err)
	}
	if code, _, stderr := run(t, "", "convert", "collect-postfix", link); code != exitFailed || !strings.Contains(stderr, "not a regular file") {
		t.Errorf("exit code %d:\n%s", code, stderr)
	}
}

func TestConvertKeepsPasswordsApart(t *testing.T) {
	source := t.TempDir()
	folder := filepath.Join(t.TempDir(), "passwords")
	convert := func(networks, password string) (int, string, string) {
		for name, text := range map[string]string{
			"main.cf": "myhostname = old.example.test\nmydestination =\nalias_maps =\nmynetworks = " + networks +
				"\nrelayhost = [smtp.example.net]:587\nsmtp_sasl_auth_enable = yes\nsmtp_sasl_password_maps = hash:/etc/postfix/sasl_passwd\n",
			"sasl_passwd": "[smtp.example.net]:587 relay:" + password + "\n",
		} {
			if err := os.WriteFile(filepath.Join(source, name), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		return run(t, "", "convert", "postfix", source, "--passwords", folder, "-o", "json")
	}

	code, stdout, stderr := convert("0.0.0.0/0", "first-secret")
	if _, err := os.Stat(folder); code != exitFailed || stdout != "" || !strings.Contains(stderr, "open relay") || err == nil {
		t.Fatalf("an open relay gives exit code %d, and the folder %v:\n%s%s", code, err, stdout, stderr)
	}
	var got struct {
		File     string
		Findings []struct{ Setting, Verdict string }
		Files    []string `json:"password_files"`

		Steps, Differences []string
	}
	for range 2 { // the same password again is no conflict
		code, stdout, stderr = convert("10.0.0.0/8", "first-secret")
		if err := json.Unmarshal([]byte(stdout), &got); err != nil || code != 0 || len(got.Findings) == 0 || len(got.Files) != 1 ||
			!strings.Contains(got.File, got.Files[0]) || strings.Contains(stdout+stderr, "secret") {
			t.Fatalf("exit code %d, %v:\n%s%s", code, err, stdout, stderr)
		}
	}
	if isStep := strings.Contains(strings.Join(got.Steps, " "), "own Received fields"); isStep || len(got.Differences) == 0 {
		t.Errorf("the steps are %q, and the differences %q", got.Steps, got.Differences)
	}
	if code, stdout, stderr = convert("10.0.0.0/8", "other-secret"); code != exitFailed || stdout != "" || !strings.Contains(stderr, "has another password") {
		t.Errorf("another password gives exit code %d:\n%s%s", code, stdout, stderr)
	}
	text, _ := os.ReadFile(got.Files[0])
	if info, err := os.Stat(got.Files[0]); err != nil || info.Mode()&0o007 != 0 || string(text) != "first-secret\n" {
		t.Errorf("the password file has %q: %v, %v", text, info, err)
	}
}
