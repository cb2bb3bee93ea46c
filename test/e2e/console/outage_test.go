//go:build integration

package console

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
	"github.com/postroad/postroad/test/e2e/sickhost"
)

const backupProvider = `---
{kind: SMTPConnector, name: ses, spec: {routingGroup: paris, smartHosts: [%q], addressSpaces: ["SMTP:*;50"]}}
`

func TestTheOverviewOfAProvidersOutage(t *testing.T) {
	reply := "451 4.3.0 Local error in processing. Please try again later, or see https://status.provider.example/" + strings.Repeat("0123456789", 8)
	provider, address := smartHost(t)
	provider.Change(func(b *sickhost.Behaviour) { b.Rcpt = sickhost.Always(reply) })
	backup := harness.StartOutside(t)
	d := demo{harness.Up(t, fmt.Sprintf(relayOrganization+backupProvider, address, backup.Host), "--console", "mail"), harness.Chromium(t)}
	s := &searcher{Tab: d.admin(t), t: t}
	s.See("Checked 1 node")

	harness.Must(t, scan(d.Node("mail").SMTP, "127.0.0.1", "outage@scan", "pat@partner.example"))
	backup.Wait("pat@partner.example", "outage@scan")
	s.Wait(`document.querySelector("h1").innerText.startsWith("Mail is using the backup connector ses")`)
	s.Wait(fmt.Sprintf(`[%q, "Fix:"].every(text => document.querySelector("#urgent")?.innerText.includes(text))`, reply))
	s.Wait(`/internet \S+:\d+\s+degraded/.test(document.body.innerText)`)
	s.picture("relay-outage")

	s.Resize(375, 800)
	s.Wait(`document.documentElement.scrollWidth <= 375`)

	provider.Change(func(b *sickhost.Behaviour) { b.Rcpt = nil })
	harness.Must(t, scan(d.Node("mail").SMTP, "127.0.0.1", "recovery@scan", "pat@partner.example"))
	harness.Eventually(t, 2*time.Minute, func() error { // The page repeats doctor once a minute.
		var headline string
		s.Eval(`document.querySelector("h1").innerText`, &headline)
		if strings.Contains(headline, "backup connector") {
			return fmt.Errorf("after the recovery, the headline is %q", headline)
		}
		return nil
	})
}
