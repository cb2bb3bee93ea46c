//go:build integration

package printers

import (
	"regexp"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

func TestEssentialServersAreNotDeleted(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	second := s.install(t, "relay2.example.com")
	google := gmail().serve(t, s)
	s.network.Start()
	s.write(t, "/provider.secret", google.secret+"\n")
	s.start(t, quickStart(t))
	refuses := func(command string, texts ...string) {
		t.Helper()
		for _, flag := range []string{" --dry-run", ""} {
			harness.Eventually(t, time.Minute, func() error { // The member of etcd restarts after `ca issuer`.
				return s.run(t, "postroadctl "+command+flag).Says(1, append(texts, "postroadctl node remove")...)
			})
		}
	}
	const issuer, onlyMember = "ca issuer", "only member of etcd"

	refuses("delete Server relay", issuer, onlyMember)
	refuses("delete server RELAY", issuer, onlyMember)
	s.write(t, "/server.yaml", s.run(t, "postroadctl get Server relay -o yaml").OK(t).Stdout)
	s.write(t, "/other.yaml", "{kind: Schedule, name: other, spec: {}}")
	s.run(t, "postroadctl apply --label git -f /server.yaml").OK(t)
	refuses("apply --label git --prune -f /other.yaml", issuer, onlyMember)

	t.Log("the refusal follows the issuer to another host")
	added := s.run(t, "postroadctl node add relay2.example.com").OK(t)
	revision := regexp.MustCompile(`(?m)^\d+`).FindString(s.run(t, "postroadctl directory log").OK(t).Stdout)
	second.start(t, regexp.MustCompile(`postroad join \S+`).FindString(added.Stdout))
	s.run(t, "postroadctl delete Server relay2 --dry-run").OK(t)
	harness.Eventually(t, time.Minute, func() error { return s.run(t, "postroadctl node list").Err() })
	s.run(t, "postroadctl ca issuer relay2").OK(t)
	refuses("delete Server relay2", issuer, "!"+onlyMember)
	refuses("directory undo --force "+revision, issuer)
	refuses("delete Server relay", onlyMember, "!"+issuer)
	refuses("--endpoint unix:/run/postroad/admin.sock delete Server relay", onlyMember)
}
