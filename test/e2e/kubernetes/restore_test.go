//go:build cluster

package kubernetes

import (
	"bytes"
	"errors"
	"path/filepath"
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
)

// The values lack the user "desk", who can therefore only come back from the backup.
//
// The two saved files bring the organisation back, and it outlives `helm uninstall`.
func TestRestoreInAnEmptyNamespace(t *testing.T) {
	t.Parallel()
	old := newRelease(t)
	old.install(1)
	old.await(func() error { return old.get("secrets/"+name+"-backup", new(struct{})) })
	backup := func() []byte { return old.secret(name+"-backup", "backup.zip.age") }
	before := backup()
	old.ctl(podName(0), "user", "password", "desk", "--role", "operator", "--generate").OK(t)
	old.await(func() error {
		if bytes.Equal(backup(), before) {
			return errors.New("the Secret has no newer backup")
		}
		return nil
	})
	saved := old.runNotes("base64")
	old.helm("uninstall", name).OK(t)

	r := newRelease(t)
	r.kubectl("create", "secret", "generic", name+"-organization", "--from-file", filepath.Join(saved, "recovery.key")).OK(t)
	r.kubectl("create", "secret", "generic", name+"-backup", "--from-file", filepath.Join(saved, "backup.zip.age")).OK(t)
	r.install(3)
	if r.identity != old.identity {
		t.Fatalf("the organisation %s has come back as %s", old.identity, r.identity)
	}
	harness.Has(t, r.ctl(podName(2), "user", "list").OK(t).Stdout, "desk")
	harness.Must(t, send(r.serviceAt(name, "25"), "restored@example.test"))
	r.receives("restored@example.test")
	r.checkOrganization()

	t.Log("the organisation outlives its release")
	subjects := r.holdMail()
	r.helm("uninstall", name, "--wait").OK(t)
	r.upgrade()
	r.settle()
	r.releaseMail(subjects)
	r.checkOrganization()
}
