//go:build integration

package setup

import (
	"crypto/rand"
	"regexp"
	"strings"
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
	"github.com/postroad/postroad/test/standin"
)

func TestContainerFollowsAFolder(t *testing.T) {
	e := newEngine(t, 21)
	tenant := standin.Microsoft365Connector("example.com")
	tenant.ListedAddress = true
	e.serve(tenant, "25")
	e.write("postroad/out/internet.yaml", `kind: SMTPConnector
name: internet
spec: {routingGroup: office, addressSpaces: ["SMTP:*"], preset: microsoft365-connector, tenantDomain: example.com}`)
	e.write("postroad/dkim.yaml", blocks(t, "dkim.md", "Sign from a file that a container follows", "yaml")[0])
	e.write("postroad/scanner.yaml", "{kind: Account, name: scanner, spec: {passwordFile: scanner.txt}}")
	e.write("postroad/scanner.txt", "first-Tr0ub4dor\r\n")
	run := `docker run -d --name relay --read-only --cap-drop ALL -v "$PWD/postroad:/etc/postroad:ro" -v postroad:/var/lib/postroad ` +
		"-e POSTROAD_FILE=/etc/postroad -e POSTROAD_TYPE=relay -e POSTROAD_DOMAIN=example.com -e POSTROAD_HOSTNAME=relay.example.com " +
		"-e POSTROAD_ADMIN=ada -e POSTROAD_RELAY_NETWORKS=10.1.0.0/16 postroad init"
	isSigned := func() bool {
		id := rand.Text()
		harness.Must(t, harness.SendLetter(t, e.address()+":25", "devices@example.com", id, "A scan.", "pat@partner.example"))
		e.arrives(tenant, id)
		all := tenant.Accepted()
		return strings.Contains(all[len(all)-1].Content, "s=s1;")
	}
	e.start(run)
	harness.Shows(t, patience, e.log, "Applied /etc/postroad.")
	record := regexp.MustCompile(`s1\._domainkey\.example\.com\. IN TXT "v=DKIM1.*`).FindString(e.log())
	harness.Shows(t, patience, e.prints("doctor --one --all --check dkim-rotation"), "WARN", record)
	if record == "" || isSigned() {
		t.Fatalf("the log has the record %q; want one, and no signature while DNS lacks it", record)
	}

	e.names.Add(record)
	e.write("postroad/scanner.txt", "second-Tr0ub4dor\n")
	harness.Shows(t, patience, e.log, "Account/scanner changed")
	harness.Shows(t, patience, e.prints("get DKIMKey"), "signing")
	e.start(run)
	harness.Shows(t, patience, e.log, "Applied /etc/postroad.")
	if strings.Contains(e.log(), "Account/scanner changed") || !isSigned() {
		t.Fatal("a restart has changed the password, or has ended the signing")
	}
	e.sh("rm postroad/scanner.yaml").OK(t)
	harness.Shows(t, patience, e.log, "Account/scanner deleted")
}
