//go:build integration

package console

import (
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

func (d demo) TestRouteOfOneClient(t *testing.T) {
	const rule = "{kind: MailRule, name: shop, spec: {match: account = shop and client = 10.20.4.11, action: rewrite, addresses: [{to: olav@example.test}]}}"
	const step = "rule shop rewrites sender cart@shop.local to olav@example.test"
	d.Apply(rule).OK(t)
	defer func() { d.Change("delete", "MailRule", "shop").OK(t) }()
	harness.Shows(t, time.Minute, d.Prints("route", "explain", "olav@example.test", "--from", consoleNode), "rule shop")
	tab := d.admin(t)
	tab.Open("/map?address=olav@example.test")
	tab.See("not given: account, client")
	tab.Click("#map-sender summary")
	for name, value := range map[string]string{"sender": "cart@shop.local", "client": "10.20.4.11", "account": "shop"} {
		tab.Fill("#map-sender [name="+name+"]", value)
	}
	tab.Press("Explain")
	tab.See(step)
}
