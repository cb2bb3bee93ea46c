//go:build integration

package setup

import (
	"crypto/tls"
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

const initMail = "sudo postroad init --foreground --domain example.test --hostname mail.example.test"

func TestVoidTokens(t *testing.T) {
	t.Parallel()
	hosts := newHosts(t, "mail", "second", "third")
	first, h := hosts["mail"], hosts["second"]
	running := first.start(initMail).says(setUp)

	expired := first.joinLine("postroadctl node add second --ttl 1s")
	<-time.After(time.Second) // the token was made before its line was printed
	h.refuses(expired, "the token expired at")
	line := first.joinLine("postroadctl node add second")
	h.refuses(expired, "a newer token has replaced it")
	h.start(line).says(setUp).stop().OK(t)
	hosts["third"].refuses(line, "the token was used at")

	// Another organisation now answers at the address in the token.
	line = first.joinLine("postroadctl node add third")
	running.stop().OK(t)
	for _, folder := range []string{"/etc/postroad", "/var/lib/postroad", "/var/lib/postroad-etcd", "/home/ada/.config", "/root"} {
		harness.Must(t, os.RemoveAll(first.path(folder)))
	}
	first.start(initMail).says(setUp)
	hosts["third"].refuses(line, "the token was not sent: its certificate authority has another hash")
}

// The renewed certificate, the record and the names of all Servers are in the data folder. Without
// it a node has only its first certificate, which has expired, and the address of etcd.
func TestLostDataFolderAfterTheFirstCertificate(t *testing.T) {
	t.Parallel()
	hosts := newHosts(t, "mail", "second")
	first, h := hosts["mail"], hosts["second"]
	first.start(initMail).says(setUp)
	lifetime := func(d string) {
		first.write("/organization.yaml", "{kind: Organization, name: example, spec: {postmaster: ada@example.test, security: strict, certificateLifetime: "+d+"}}")
		first.run("postroadctl apply -f /organization.yaml").OK(t)
	}
	lifetime("15s")
	h.start(first.joinLine("postroadctl node add second")).says(setUp).stop().OK(t)
	lifetime("90d")

	pair, err := tls.LoadX509KeyPair(h.path("/etc/postroad/node.crt"), h.path("/etc/postroad/node.key"))
	harness.Must(t, err)
	if time.Until(pair.Leaf.NotAfter) > time.Minute {
		t.Fatalf("the first certificate lasts until %v", pair.Leaf.NotAfter)
	}
	<-time.After(time.Until(pair.Leaf.NotAfter) + time.Second)
	harness.Must(t, os.RemoveAll(h.path("/var/lib/postroad")))
	running := h.start("sudo postroad join --foreground")
	harness.Eventually(t, time.Minute, func() error {
		if !strings.Contains(running.log.String(), "identity_renewed") {
			return errors.New("the node has not renewed")
		}
		return first.send(h, "pat@partner.test", "ada@example.test", "back@partner.test")
	})
	first.receives("ada@example.test", "back")
}
