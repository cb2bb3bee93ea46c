//go:build integration

package acme

import (
	"crypto/tls"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

// `postroad init` runs in a root folder of its own, and its node as a user other than root.
func TestInit(t *testing.T) {
	const name = "mail.example.test"
	startNameServers(t)
	ca := startAuthority(t, quarter)
	root := t.TempDir()
	put := func(path, text string) string {
		path = filepath.Join(root, path)
		harness.Must(t, errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o644)))
		return path
	}
	mount := func(source, at string) {
		harness.Must(t, syscall.Mount(source, at, "", syscall.MS_BIND|syscall.MS_REC, ""))
		t.Cleanup(func() { harness.Must(t, syscall.Unmount(at, syscall.MNT_DETACH)) })
	}
	harness.Must(t, errors.Join(os.Chmod(root, 0o755), os.Mkdir(filepath.Join(root, "proc"), 0o755)))
	put("etc/passwd", "root:x:0:0::/root:\npostroad:x:6910:6910::/var/lib/postroad:\n")
	put("etc/resolv.conf", "nameserver "+primary+"\n")
	put("etc/ssl/certs/ca-certificates.crt", harness.ReadFile(t, ca.caFile))
	mount("/proc", filepath.Join(root, "proc"))
	mount("/dev/null", put("dev/null", ""))
	for _, program := range []string{"postroad", "postroadctl"} {
		mount(harness.Binary(t, program), put("usr/bin/"+program, ""))
	}
	start(t, &exec.Cmd{Path: "/usr/bin/postroad", Dir: "/", Env: []string{"HOME=/root"}, SysProcAttr: &syscall.SysProcAttr{Chroot: root},
		Args: []string{"postroad", "init", "--foreground", "--domain", "example.test", "--hostname", name, "--admin", "ada", "--acme-agree-to-terms",
			"--acme-url", ca.url}})
	for _, port := range []string{":25", ":587"} {
		harness.Eventually(t, patience, func() error {
			_, err := handshake(public+port, &tls.Config{ServerName: name, RootCAs: ca.roots})
			if err != nil {
				time.Sleep(100 * time.Millisecond)
			}
			return err
		})
	}
	if n := ca.count(issued); n != 1 {
		t.Errorf("the authority issued %d certificates for the two ports", n)
	}
}
