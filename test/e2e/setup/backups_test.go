//go:build integration

package setup

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

// A host makes backups from its first minute on, and keeps them whole through changes of users, of the root and of the key.
func TestBackupsHappenByThemselves(t *testing.T) {
	t.Parallel()
	h := newHosts(t, "mail")["mail"]
	const line = "sudo postroad init --foreground --domain example.test --hostname mail.example.test"
	const test, offsite = "sudo postroadctl recovery test --key-file ", "/var/backups/postroad"
	shows := func(line string, parts ...string) {
		t.Helper()
		harness.Shows(t, time.Minute, func() string { r := h.run(line); return r.Stdout + r.Stderr }, parts...)
	}
	p := h.start(line).says(setUp)
	harness.Has(t, p.out.String(), "/etc/postroad/recovery.key", "recovery-key-on-host", "backups-on-one-disk")
	harness.Must(t, h.run(test+"/etc/postroad/recovery.key").Says(0, "admin/ada"))
	harness.Must(t, h.run("sudo postroadctl recovery show").Says(2, "no terminal"))
	first := h.read("/etc/postroad/recovery.key")
	h.write("/first.key", first)
	harness.Has(t, atTerminal(t, "y\n", "recovery", "show", "--key-file", h.path("/etc/postroad/recovery.key")), strings.TrimSpace(first))

	h.write("/partner.yaml", "{kind: SMTPConnector, name: partner, spec: {routingGroup: office, localBridgeheads: [mail], "+
		`addressSpaces: ["SMTP:partner.test"], smartHosts: [smtp.partner.test], tls: verified, credentials: {user: us, passwordFile: /etc/postroad/partner}}}`)
	h.run("sudo postroadctl apply -f /partner.yaml").OK(t)
	h.run("sudo postroadctl user add bob --role viewer --file /bob.context").OK(t)
	h.write("/var/lib/postroad/acme/account.key", "the key of an ACME account")
	shows(test+"/first.key", "viewer/bob", "/etc/postroad/partner (credentials.passwordFile of SMTPConnector/partner)", "the ACME keys of mail")

	before := h.run(test + "/first.key -o json").OK(t).Stdout
	h.run("sudo postroadctl ca replace /etc/postroad/ca2").OK(t)
	h.run("sudo postroadctl ca retire --force --yes").OK(t)
	_, root, _ := strings.Cut(before, `"root"`)
	harness.Eventually(t, time.Minute, func() error {
		if r := h.run(test + "/first.key -o json"); r.Code != 0 || strings.Contains(r.Stdout, root[:36]) {
			return fmt.Errorf("no backup has the new root: %s%s", r.Stdout, r.Stderr)
		}
		return nil
	})

	harness.Must(t, h.run("sudo postroadctl recovery create --replace").Says(2, "--key-file"))
	if r := h.run("sudo postroadctl recovery create --key-file /second.key"); r.Code == 0 || !strings.Contains(r.Stderr, "--replace") {
		t.Fatalf("the key was replaced without --replace: %+v", r)
	}
	harness.Must(t, h.run("sudo postroadctl recovery create --replace --key-file /second.key").Says(0, "The key opens"))
	h.refuses(test+"/first.key", "another recovery key")
	ended := p.stop().OK(t)
	if strings.Contains(ended.Stdout+ended.Stderr+fmt.Sprint(h.files()), "AGE-SECRET-KEY") {
		t.Error("a recovery key is in the output, in the log or in /etc/postroad")
	}

	h.write("/etc/postroad/etcd.env", strings.TrimSpace(h.read("/etc/postroad/etcd.env"))+" --backup-folder "+offsite+"\n")
	h.start(line).says("already set up")
	shows("sudo postroadctl doctor --check backup-copy-fails", "was not copied off the host")
	harness.Must(t, errors.Join(os.MkdirAll(h.path(offsite), 0o755), os.Chmod(h.path(offsite), 0o777)))
	h.run("sudo postroadctl delete SMTPConnector partner").OK(t)
	var copies []string
	harness.Eventually(t, time.Minute, func() error {
		if copies, _ = filepath.Glob(h.path(offsite + "/example_*.zip.age")); len(copies) == 0 {
			return errors.New("no backup was copied")
		}
		return nil
	})
	copied := strings.TrimPrefix(copies[0], h.root)
	shows(test+"/second.key "+copied, "The key opens")
	h.run("sudo postroadctl directory restore --dry-run --recovery-key-file /second.key " + copied).OK(t)
	shows("sudo postroadctl doctor --all --check backup-copy-fails,backup-overdue,recovery-key-on-host",
		"No copy of a backup has failed", "The backups are up to date", "No recovery key was left")
}

// atTerminal runs postroadctl with a terminal as its output, and returns what that shows.
func atTerminal(t *testing.T, typed string, args ...string) string {
	t.Helper()
	screen, terminal := openTerminal(t)
	cmd := exec.Command(harness.Binary(t, "postroadctl"), args...)
	cmd.Stdin = strings.NewReader(typed)
	cmd.Stdout = terminal
	harness.Must(t, errors.Join(cmd.Run(), terminal.Close()))
	shown, _ := io.ReadAll(screen) // a closed terminal ends with an error
	return string(shown)
}
