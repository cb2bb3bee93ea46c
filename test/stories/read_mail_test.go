package stories

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestReadMailPassesABackupAtAnotherSiteOnlyIfThatFails(t *testing.T) {
	const primary, scanner = "connector primary smartHosts: [gw.example]", "connector scanner smartHosts: [scanner.example]"
	const third = "connector third smartHosts: [third.example]"
	read := []string{
		"host gw at MAIL replies 421 4.3.2 Service not available", "host scanner at dot for odd replies 421 4.3.0 Filter crashed",
		"mail to odd@a.example", "mail 8 every 10ms", "wait 30s",
	}
	// The message is back at the first node, whose own connector is on trial.
	returned := slices.Concat([]string{"site scanner", primary, scanner, third}, read)
	// The message has gone on to a site whose own mail may use neither of the first two connectors.
	const scoped = ", scope: routing-group"
	passed := slices.Concat([]string{"site third", primary + scoped, scanner + scoped, third}, read,
		[]string{"host third at RCPT for odd replies 450 4.2.0 Greylisted", "host gw stops", "host scanner stops", "mail 5 every 1m"})
	for name, c := range map[string]struct {
		first, then []string
		taker       string
	}{
		"the trial fails":           {returned, []string{"mail", "wait 1m", "host scanner recovers"}, "scanner"},
		"the first node restarts":   {returned, []string{"restart", "mail 5 every 1m", "host scanner recovers"}, "scanner"},
		"its own connector flaps":   {returned, []string{"mail 150 every 2m", "host gw recovers"}, "gw"},
		"its own connector is down": {returned, []string{"host gw stops", "mail 10 every 1m", "host scanner recovers"}, "scanner"},
		"the backup's host stops":   {returned, []string{"host scanner stops", "mail 10 every 1m"}, "third"},
		"the backup's node stops":   {returned, []string{"stop scanner", "mail 10 every 1m"}, "third"},
		"the backup is drained":     {returned, []string{"drain scanner", "mail 10 every 1m"}, "third"},
		"a passed backup recovers":  {passed, []string{"host scanner recovers", "wait 5m", "host third recovers"}, "third"},
		"a passed backup flaps": {passed, []string{
			"host scanner recovers", "host scanner at MAIL replies 421 4.3.2 Service not available", "mail 60 every 2m", "host third recovers",
		}, "third"},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				got := strings.Join(play(t, slices.Concat(c.first, c.then, []string{"wait up to 40m"})), "\n")
				taken := regexp.MustCompile(c.taker + `( \(node \w+\))? accepts: m1\b`).MatchString(got)
				if !taken || regexp.MustCompile(`BOUNCE|DUPLICATE|still queued`).MatchString(got) {
					t.Errorf("%s must accept m1:\n%s", c.taker, got)
				}
			})
		})
	}
}
