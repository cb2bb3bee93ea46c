//go:build integration

package rules

import (
	_ "embed"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

//go:embed testdata/organization.yaml
var organization string

const (
	within   = time.Minute
	stranger = "known@clear.outside.test" // what is sent to him is in the mailbox "outside"
)

type world struct {
	*harness.Cluster
	scanner, outside *harness.Postfix
	marks            int // calls of awaitTable
}

func start(t *testing.T) *world {
	port := harness.Ports(t, 2)
	scanned := fmt.Sprint("127.0.0.1:", port)
	mx := fmt.Sprint("127.0.0.1:", port+1)
	w := &world{
		scanner: harness.StartPostfix(t, "scanner.test", map[string]string{"example.test": scanned, "outside.test": scanned},
			"smtpd_data_restrictions = check_client_access static:{PREPEND X-Scanned: clean}"),
		outside: harness.StartPostfix(t, "outside.test", map[string]string{"example.test": mx},
			"virtual_alias_maps = inline:{echo@outside.test=alice@example.test}"),
	}
	w.Cluster = harness.Up(t, strings.Replace(organization, "OUTSIDE", w.outside.Host(), 1), "--no-restart")
	w.apply(t, `{kind: VirtualServer, name: scanned, spec: {server: front, bindings: [%q], preset: relay, relay: {networks: [127.0.0.1], scanner: inbound}}}`,
		scanned)
	w.apply(t, `{kind: VirtualServer, name: mx, spec: {server: front, bindings: [%q]}}`, mx)
	harness.AwaitPort(t, mx)
	return w
}

func (w *world) apply(t *testing.T, format string, args ...any) harness.Result {
	t.Helper()
	return w.Apply(fmt.Sprintf(format, args...)).OK(t)
}

// rule is in force until the test ends. Each test begins with one, which shows that the nodes
// have dropped that of the test before.
func (w *world) rule(t *testing.T, name, spec string) {
	t.Helper()
	w.apply(t, "{kind: MailRule, name: %s, spec: {%s}}", name, spec)
	t.Cleanup(func() { w.Change("delete", "MailRule", name).OK(t) })
	for _, node := range []string{"front", "back", "edge"} {
		w.shows(t, node, "get", "MailRule", name, "-o", "wide")
	}
}

func (w *world) shows(t *testing.T, text string, args ...string) {
	t.Helper()
	harness.Shows(t, within, w.Prints(args...), text)
}

// send gives a node a stranger's message with a forged From, and all recipients as Bcc.
func (w *world) send(t *testing.T, node, subject string, to ...string) {
	t.Helper()
	for i := range to {
		to[i] += "@example.test"
	}
	harness.Must(t, harness.Send(t, w.Node(node).SMTP, stranger, harness.Letter("boss@example.test", "all@example.test", subject, "text"), to...))
}

// mail is what somebody has got with all these texts in it.
func (w *world) mail(who string, texts ...string) []string {
	all := append(w.Mailbox("front", who+"@example.test"), w.Mailbox("back", who+"@example.test")...)
	if who == "outside" {
		all = w.outside.Known()
	}
	return harness.With(all, texts...)
}

// has waits until somebody has so many messages while the ledgers balance and no mail is queued.
func (w *world) has(t *testing.T, want int, who string, texts ...string) {
	t.Helper()
	harness.Eventually(t, within, func() error {
		var ledger struct {
			Nodes []struct {
				Queued struct{ Messages json.Number }
			}
		}
		r := w.Ctl("node", "ledger", "-o", "json")
		idle := r.Code == 0 && json.Unmarshal([]byte(r.Stdout), &ledger) == nil && len(ledger.Nodes) == 3
		for _, n := range ledger.Nodes {
			idle = idle && strings.Trim(string(n.Queued.Messages), "0") == ""
		}
		if n := len(w.mail(who, texts...)); n != want || !idle {
			return fmt.Errorf("%s has %d messages with %q, want %d; idle: %v", who, n, texts, want, idle)
		}
		return nil
	})
}
