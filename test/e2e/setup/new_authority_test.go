//go:build integration

package setup

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

// The first host burns with ca.key, the recovery key and the only context. One command on each
// other host brings the administrator back, and mail flows between them all the while.
func TestAllKeysAreLost(t *testing.T) {
	t.Parallel()
	o := newTrio(t)
	b, c := o.b, o.c
	o.a.write("/kim.yaml", "{kind: Recipient, name: kim, spec: {addresses: [kim@example.test], mailbox: {homeServer: paris-3}}}")
	o.a.run("postroadctl apply -f /kim.yaml").OK(t)
	b.prints("sudo postroadctl get Recipient", "kim")
	o.running[o.a].stop().OK(t)
	sent := 0
	mailFlows := func() {
		t.Helper()
		sent++
		harness.Must(t, c.send(b, "pat@partner.test", "kim@example.test", fmt.Sprintf("letter-%d@partner.test", sent)))
		c.receives("kim@example.test", fmt.Sprint("letter-", sent))
	}

	b.prints("sudo postroad recover --new-authority --dry-run", "Nothing was changed")
	if _, err := os.Stat(b.path("/etc/postroad/ca")); !errors.Is(err, os.ErrNotExist) {
		t.Fatalf("after a dry run: %v", err)
	}
	const line = "sudo postroad recover --new-authority --yes"
	interrupted := b.start(line).says("Waiting for paris-3.")
	trust := regexp.MustCompile(`sudo postroad recover --trust \S+`).FindString(interrupted.stop().Stdout)
	moving := b.start(line).says(trust).says("Waiting for paris-3.")
	mailFlows()
	c.refuses(trust[:len(trust)-8]+" --yes", "copy the whole line")
	c.run(trust + " --yes").OK(t)
	mailFlows()
	harness.Has(t, moving.result().OK(t).Stdout, "do not answer: paris-1", "paris-2 is the issuer")
	mailFlows()

	t.Log("the new administrator changes the configuration, and ends the trust in the lost root")
	b.write("/lee.yaml", "{kind: Recipient, name: lee, spec: {addresses: [lee@example.test], mailbox: {homeServer: paris-3}}}")
	b.prints("postroadctl apply -f /lee.yaml", "lee")
	b.prints("sudo postroadctl ca retire --force --yes --dry-run", "root")
	harness.Eventually(t, time.Minute, func() error { // the exit code tells of the host that is lost
		b.run("sudo postroadctl ca retire --force --yes")
		return harness.Contains(b.run("sudo postroadctl ca list").Stdout, "withdrawn")
	})
	harness.Eventually(t, time.Minute, func() error { // a member that restarts with the new trust shows no certificate
		if list := b.run("sudo postroadctl ca list").Stdout; strings.Count(list, "in use") != 6 {
			return fmt.Errorf("want the root, the issuer, two nodes and two members in use:\n%s", list)
		}
		return nil
	})
	for _, h := range []*host{b, c} {
		o.running[h].stop().OK(t)
		o.start(h)
	}
	b.write("/max.yaml", "{kind: Recipient, name: max, spec: {addresses: [max@example.test], mailbox: {homeServer: paris-3}}}")
	b.prints("postroadctl apply -f /max.yaml --endpoint paris-3.example.test:6910", "max")
	mailFlows()
}
