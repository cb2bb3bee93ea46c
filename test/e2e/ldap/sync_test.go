//go:build integration

package ldap

import (
	"os"
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
)

func TestSyncByHand(t *testing.T) {
	t.Parallel()
	const referral = "\ndn: ou=Asia," + staff + "\nobjectClass: referral\nobjectClass: extensibleObject\nref: ldap://asia.invalid/dc=asia\n"
	w := newWorld(t, harness.StartSlapd(t, crowd(600, 2)+referral), "2m")
	w.says("source sync corp", 3, "DirectorySource/corp: not found")
	w.source(w.URL, harness.SlapdLimited, staff, "paused: true")
	w.says("source sync corp", 1, "only a part of the entries.*size=unlimited")
	for _, user := range []string{harness.SlapdSmallPages, harness.SlapdNoPages} {
		w.source(w.URL, user, staff, "paused: true")
		w.says("source sync corp --dry-run", 0, "601 created")
	}
	w.source(w.URL, harness.SlapdReader, "ou=Asia,"+staff, "paused: true")
	w.says("source sync corp", 1, "kept by another server")
	w.source(w.SecureURL, harness.SlapdReader, staff, "paused: true")
	harness.Must(w.TB, os.Remove(w.passwordFile))
	w.says("source sync corp", 1, "no such file.*name those that have it in servers")
	w.password(harness.LDAPPassword)
	w.says("source sync CORP --dry-run", 0, `601 created.*\(dry run\)`)
	w.unknown("p0")
	w.says("source sync corp", 0, "601 created")
	w.reaches("all", "p0", "p1")
	t.Log(w.says("source show corp", 0, `(?s)601, 0 skipped.*paused.*asia.invalid.*is a referral`))

	t.Log("the reader is in the perimeter")
	w.source(w.SecureURL, harness.SlapdReader, staff, "interval: 1s")
	w.RestartEtcd("--perimeter", "first")
	w.set("uid=p0,"+staff, "mailLocalAddress", "pat@example.test")
	w.says("source list", 0, "failed: .*source sync corp.*first is not an inside server")
	for node, refusal := range map[string]string{"first": "not an inside server", "second": "no administrator has signed"} {
		harness.Eventually(t, within, func() error {
			return harness.Ctl(t, "", "source", "sync", "corp", "--endpoint", w.Node(node).AdminSocket).Matches(1, refusal)
		})
	}
	w.unknown("pat")
	w.says("source sync corp --reason married", 0, "1 changed")
	w.reaches("pat", "p0")
	w.says("directory log", 0, "source sync corp.*married")
	w.says("source list", 0, "corp +first +ok")
}
