//go:build integration

package monitoring

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/emersion/go-smtp"

	"github.com/postroad/postroad/test/e2e/harness"
)

// up starts the demo with a provider, and with the features whose metrics exist only when they
// are in use. Clients may relay through oslo-1, and paris-2 has a filter that is down.
func up(t *testing.T) *harness.Cluster {
	var deferrals atomic.Int32
	provider := harness.StartRefusingOutside(t, func(to string) error {
		switch {
		case strings.HasPrefix(to, "nobody@"):
			return &smtp.SMTPError{Code: 550, EnhancedCode: smtp.EnhancedCode{5, 1, 1}, Message: "no such user"}
		case strings.HasPrefix(to, "late@") && deferrals.Add(1) <= 2:
			return &smtp.SMTPError{Code: 450, EnhancedCode: smtp.EnhancedCode{4, 2, 0}, Message: "greylisted"}
		}
		return nil
	})
	return harness.Up(t, strings.NewReplacer(
		"[127.0.0.1]:2599", provider.Host,
		"  postmaster: alice@example.test\n", "  postmaster: alice@example.test\n  probeInterval: 10s\n",
		"\n  server: oslo-1\n", "\n  server: oslo-1\n  relay: {networks: [127.0.0.1/32]}\n",
		"\n  server: paris-2\n", "\n  server: paris-2\n  milters: [{name: gone, address: '"+t.TempDir()+"/milter', onFailure: accept}]\n",
	).Replace(harness.DemoWithoutCopies(t)))
}

// top returns the totals and all rows, without the sizes.
func top(t *testing.T, c *harness.Cluster, args ...string) (lines []string, code int) {
	type counts struct{ Messages, Recipients, Deferred, Failed, Refused, Delivered, Sent string }
	var answer struct {
		Totals counts
		Tables []struct {
			Rows []struct {
				Name   string
				Counts counts
			}
		}
	}
	r := c.Ctl(append([]string{"top", "-o", "json"}, args...)...)
	if err := json.Unmarshal([]byte(r.Stdout), &answer); err != nil {
		t.Fatalf("%v: %+v", err, r)
	}
	lines = []string{fmt.Sprintf("%+v", answer.Totals)}
	for _, table := range answer.Tables {
		for _, r := range table.Rows {
			lines = append(lines, strings.Join([]string{r.Name + ":", r.Counts.Messages, r.Counts.Recipients, r.Counts.Deferred, r.Counts.Failed, r.Counts.Refused},
				" "))
		}
	}
	return lines, r.Code
}

func TestWatchingACluster(t *testing.T) {
	c := up(t)
	p := startPrometheus(t, c)
	send := func(node, from string, to ...string) error {
		return c.Send(node, from, to[0], "Hello", to...)
	}
	// The first message crosses three nodes, is split, is retried twice and bounces in part.
	if err := errors.Join(
		send("oslo-1", "olav@example.test", "alice@example.test", "fine@one.example", "late@one.example", "nobody@two.example"),
		send("paris-2", "stranger@one.example", "antoine@example.test"),
	); err != nil {
		t.Fatal(err)
	}
	if send("paris-1", "stranger@one.example", "victim@two.example") == nil {
		t.Fatal("a stranger may relay")
	}
	want := []string{
		"{Messages:3 Recipients:6 Deferred:1 Failed:1 Refused:1 Delivered:3 Sent:2}",
		"olav@example.test: 1 4 1 1 0", "<>: 1 1 0 0 0", "stranger@one.example: 1 1 0 0 1",
		"127.0.0.1: 2 5 1 1 1", "127.0.0.1: 550 5.7.1 at RCPT: 0 0 0 0 1",
		"example.test: 3 3 0 0 0", "one.example: 1 2 1 0 0", "two.example: 1 1 0 1 1",
		"berlin-paris: 1 4 0 0 0", "oslo-berlin: 1 4 0 0 0", "internet: 1 2 1 1 0", "berlin-oslo: 1 1 0 0 0", "paris-berlin: 1 1 0 0 0",
		"4.2.0 one.example: 1 1 1 0 0", "5.1.1 two.example: 1 1 0 1 0", "5.7.1 at RCPT: 0 0 0 0 1",
	}
	slices.Sort(want)
	counted := func(args ...string) {
		t.Helper()
		harness.Eventually(t, time.Minute, func() error {
			got, code := top(t, c, args...)
			slices.Sort(got)
			if code != 0 || !slices.Equal(got, want) {
				return fmt.Errorf("exit code %d:\n%s\nwant:\n%s", code, strings.Join(got, "\n"), strings.Join(want, "\n"))
			}
			return nil
		})
	}
	counted()
	t.Run("alerts and dashboards name real metrics", func(t *testing.T) { checkQueries(t, c, p) })
	t.Run("top in a pipe prints once", func(t *testing.T) {
		if out := c.Ctl("top", "senders", "--sort", "failed", "--limit", "1", "-o", "name").OK(t).Stdout; out != "olav@example.test\n" {
			t.Errorf("the sender with most failures is %q", out)
		}
		if out := c.Ctl("top", "--server", "paris-2").OK(t).Stdout; !strings.Contains(out, "\nstranger@one.example ") || strings.Contains(out, "ACCOUNT") {
			t.Errorf("paris-2 alone:\n%s", out)
		}
	})
	t.Run("reflection has the comments", func(t *testing.T) { checkReflection(t, c) })

	// By now probes have arrived, which must not count.
	c.Kill("oslo-1")
	if r := c.Ctl("top"); r.Code != 6 || !strings.Contains(r.Stderr, "no answer from oslo-1") {
		t.Errorf("without oslo-1: %+v", r)
	}
	c.StartNode("oslo-1")
	counted("--since", "24h")
}
