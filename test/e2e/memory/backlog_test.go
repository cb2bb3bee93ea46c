//go:build integration

package memory

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/postroad/postroad/test/bench"
	"github.com/postroad/postroad/test/e2e/harness"
)

// A backlog fills the caches of the spool, and they stay full after it has left. Neither they nor the program's file
// pages may cause back pressure.
func TestASmallContainerAcceptsMailAfterABacklog(t *testing.T) {
	const messages = 15_000
	sink, err := bench.NewSink(messages)
	harness.Must(t, err)
	defer sink.Close()
	smartHost := "[" + strings.Replace(sink.Address(), ":", "]:", 1)
	c := harness.UpNotStrict(t, "all load comes from one address", fmt.Sprintf(organization, "[127.0.0.1]:1"), "--no-restart")
	c.Kill("relay")
	pid := c.StartNodeWith(limited(t, cmp.Or(*program, harness.Binary(t, "postroad")), 256_000_000), "relay")
	smtp := c.Node("relay").SMTP
	harness.AwaitPort(t, smtp)

	_, err = bench.Load{Target: smtp, Messages: messages, Size: 10 << 10, Sessions: 32, PerConn: 50, To: "pat@example.net"}.Send()
	harness.Must(t, err)
	c.Edit("SMTPConnector/internet", "[127.0.0.1]:1", smartHost).OK(t)
	if _, _, missing := sink.Wait(within); missing > 0 {
		t.Fatalf("%d messages have not arrived", missing)
	}
	t.Logf("the node's peak was %d MiB", peak(t, pid)>>20)
	level := func() string {
		return regexp.MustCompile(`postroad_pressure_level{resource="memory"} \d`).FindString(c.Metrics("relay")())
	}
	harness.Has(t, level(), "} 0")
	harness.Must(t, harness.SendLetter(t, smtp, shop, "after@id.test", "text", "pat@example.net"))

	// The caches are in use and cannot be reclaimed, so a threshold below them refuses mail.
	c.Apply(`{kind: Server, name: relay, spec: {routingGroup: office, fqdn: relay.example.com, backPressure: {memoryMedium: 5, memoryHigh: 8}}}`).OK(t)
	harness.Shows(t, within, level, "} 2")
	harness.Has(t, fmt.Sprint(harness.SendLetter(t, smtp, shop, "refused@id.test", "text", "pat@example.net")), "452")
}
