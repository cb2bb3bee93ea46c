package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/internal/testport"
	"github.com/postroad/postroad/node/authority/trust"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
)

func fetch(t *testing.T, address, path string) (int, string) {
	t.Helper()
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	resp, err := client.Get("http://" + address + path)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return resp.StatusCode, string(b)
}

// A node that is still booting can be watched: alive, not ready, and how far.
func TestObservatoryWhileBooting(t *testing.T) {
	address := testport.Address(t)
	n := &Node{deps: Deps{Manager: nobody{}}, cfg: Config{Name: "paris-1", Metrics: address}, ready: make(chan struct{}), log: zap.NewNop()}
	p := newParts(n.log)
	if _, err := newObservatory(n, p); err != nil {
		t.Fatal(err)
	}
	defer p.stopAll()
	for _, step := range []struct {
		reach string
		code  int
		body  string
	}{
		{"", http.StatusServiceUnavailable, "booting: reached nothing"},
		{"spool", http.StatusServiceUnavailable, "booting: reached spool"},
	} {
		if step.reach != "" {
			n.reached(step.reach)
		}
		if code, body := fetch(t, address, "/readyz"); code != step.code || strings.TrimSpace(body) != step.body {
			t.Errorf("/readyz: %d %q, want %d %q", code, body, step.code, step.body)
		}
		if code, body := fetch(t, address, "/healthz"); code != http.StatusOK || strings.TrimSpace(body) != "ok" {
			t.Errorf("/healthz: %d %q", code, body)
		}
	}
	if _, err := newObservatory(n, p); err == nil || !strings.Contains(err.Error(), "set metrics to another address") {
		t.Errorf("a second one on the same port: %v", err)
	}
}

func TestObservatoryOff(t *testing.T) {
	n := &Node{deps: Deps{Manager: nobody{}}, cfg: Config{Name: "paris-1", Metrics: "off"}, ready: make(chan struct{}), log: zap.NewNop()}
	p := newParts(n.log)
	if _, err := newObservatory(n, p); err != nil {
		t.Fatal(err)
	}
	if len(p.list) != 0 {
		t.Errorf("parts %v, want none", p.list)
	}
}

// Everything that runs in a node names its metrics by Prometheus' conventions:
// one prefix, base units, the unit last but for _total, and labels without bound
// (an address, a message, a domain) nowhere.
func TestMetricNames(t *testing.T) {
	c := startCluster(t)
	l := newLetter("alice@example.test", "olav@example.test", "counted")
	c.mustSend("paris-1", l)
	c.awaitCopy("oslo-1", "olav@example.test", l)

	_, text := fetch(t, c.members["paris-1"].cfg.Metrics, "/metrics")
	if !strings.Contains(text, `postroad_ledger_messages_total{line="accepted"} 1`) || !strings.Contains(text, `postroad_ledger_recipients_total{line="relayed"} 1`) {
		t.Errorf("the ledger does not say what became of the letter:\n%s", text)
	}
	families := parseMetrics(text)
	for _, want := range []string{"postroad_info", "postroad_spool_messages", "postroad_queue_messages", "postroad_catalog_age_seconds", "postroad_links_down", "postroad_message_events_total", "postroad_ledger_messages_total", "postroad_ledger_off", "postroad_queue_stalls_total"} {
		if families[want] == nil {
			t.Errorf("no metric %s", want)
		}
	}
	for name, f := range families {
		if strings.HasPrefix(name, "go_") || strings.HasPrefix(name, "process_") {
			continue // made by Prometheus' own library
		}
		for _, fault := range f.faults(name) {
			t.Errorf("%s: %s", name, fault)
		}
	}
}

// family is what /metrics says of one metric.
type family struct {
	help, kind string
	labels     []string
}

// parseMetrics reads Prometheus' text format.
func parseMetrics(text string) map[string]*family {
	all := make(map[string]*family)
	var now *family
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if rest, ok := strings.CutPrefix(line, "# HELP "); ok {
			name, help, _ := strings.Cut(rest, " ")
			now = &family{help: help}
			all[name] = now
		} else if rest, ok := strings.CutPrefix(line, "# TYPE "); ok {
			_, now.kind, _ = strings.Cut(rest, " ")
		} else {
			for _, l := range labelName.FindAllStringSubmatch(line, -1) {
				now.labels = append(now.labels, l[1])
			}
		}
	}
	return all
}

var (
	metricName = regexp.MustCompile(`^postroad(_[a-z][a-z0-9]*)+$`)
	labelName  = regexp.MustCompile(`[{,]([a-zA-Z_]+)="`)
	scaledUnit = regexp.MustCompile(`_(ms|us|ns|millis|milliseconds|microseconds|minutes|hours|days|kb|mb|kib|mib|kilobytes|megabytes|percent)(_|$)`)
	// bounded are the labels whose values are few: not an address, a message, a domain. "mx" is a rule's pattern.
	bounded = []string{"action", "bound", "by", "carrier", "check", "connector", "event", "frame", "kind", "le", "level", "line", "mx", "node", "outcome", "resource", "result", "state", "status", "tls", "unit", "version", "virtual_server"}
)

func (f *family) faults(name string) []string {
	var all []string
	if !metricName.MatchString(name) {
		all = append(all, "want postroad_ and words in lower case")
	}
	if scaledUnit.MatchString(name) {
		all = append(all, "want base units: seconds, bytes, ratio")
	}
	if f.help == "" {
		all = append(all, "has no help")
	}
	if (f.kind == "counter") != strings.HasSuffix(name, "_total") {
		all = append(all, "is a "+f.kind+": counters, and only they, end in _total")
	}
	for _, l := range f.labels {
		if !slices.Contains(bounded, l) {
			all = append(all, "label "+l+": is the number of its values bounded?")
		}
	}
	return all
}

// Why a node waits for its configuration.
func TestMissing(t *testing.T) {
	for revision, want := range map[int64][2]string{
		0: {"nothing has been read", "directory_watch_interrupted"},
		7: {"revision 7, has no Organization or no Server called paris-1", "postroad import"},
	} {
		if reason, cure := missing("paris-1", revision); !strings.Contains(reason, want[0]) || !strings.Contains(cure, want[1]) {
			t.Errorf("revision %d: %q, %q", revision, reason, cure)
		}
	}
}

// Stopping before the directory was ever reached is a clean stop.
func TestStopWhileWaitingForConfiguration(t *testing.T) {
	c := &cluster{t: t, dir: t.TempDir(), members: map[string]*member{}}
	var err error
	if c.ca, err = trust.OpenAuthority(filepath.Join(c.dir, "ca"), "example", time.Now()); err != nil {
		t.Fatal(err)
	}
	files := c.issue(trust.Name{Organization: "example", Role: trust.RoleServer, Name: "paris-1"})
	metrics := testport.Address(t)
	n, err := New(Config{
		Name: "paris-1", Organization: "example", Data: c.dir, TLS: files, Metrics: metrics,
		Etcd: EtcdConfig{Endpoints: []string{"https://" + testport.Address(t)}},
	}, Deps{Logger: zap.NewNop()})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- n.Run(ctx) }()
	eventually(t, patience, func() error {
		if b := n.Boot(); len(b) == 0 || b[len(b)-1].Name != "directory" {
			return fmt.Errorf("reached %v, want directory", b)
		}
		return nil
	})
	if code, body := fetch(t, metrics, "/readyz"); code != http.StatusServiceUnavailable || strings.TrimSpace(body) != "booting: reached directory" {
		t.Errorf("/readyz: %d %q", code, body)
	}
	cancel()
	if err := <-done; err != nil {
		t.Errorf("stopped with %v", err)
	}
}

// paris-1 sends nothing, and has only paris-2 for its copies.
func TestSecondCopyMetrics(t *testing.T) {
	c := startCluster(t)
	c.halt("paris-2")
	if _, err := queuev1.NewQueueServiceClient(c.api("paris-1")).Outbound(t.Context(), &queuev1.OutboundRequest{Disable: true, Reason: "test"}); err != nil {
		t.Fatal(err)
	}
	nonzero := regexp.MustCompile(`(?m)^postroad_second_copy_(\w+ [^0].*)$`)
	scrape := func(node string) string {
		_, text := fetch(t, c.members[node].cfg.Metrics, "/metrics")
		return text
	}
	shows := func(node string, want ...string) {
		t.Helper()
		eventually(t, patience, func() error {
			var got []string
			for _, m := range nonzero.FindAllStringSubmatch(scrape(node), -1) {
				got = append(got, m[1])
			}
			if !slices.Equal(got, want) {
				return fmt.Errorf("%s: %q, want %q", node, got, want)
			}
			return nil
		})
	}
	mode := func(m directoryv1.SecondCopyMode) {
		o := c.object("VirtualServer", "paris-1-smtp")
		o.GetVirtualServer().SecondCopy = &directoryv1.SecondCopy{Mode: m}
		c.apply(o)
	}
	send := func(id string) error {
		return c.send("paris-1", newLetter("alice@example.test", "olav@example.test", id))
	}
	shows("paris-1", "unavailable 1") // copies are on by default
	org := c.object("Organization", "example")
	org.GetOrganization().SecondCopy = &directoryv1.SecondCopy{Mode: directoryv1.SecondCopyMode_SECOND_COPY_MODE_OFF}
	c.apply(org)
	shows("paris-1")
	if err := send("before"); err != nil { // its count shows when a mode is in force
		t.Fatal(err)
	}
	shows("paris-1")
	mode(directoryv1.SecondCopyMode_SECOND_COPY_MODE_REQUIRE)
	shows("paris-1", "missing_messages 1", "unavailable 1")
	if err := send("refused"); err == nil {
		t.Fatal("accepted without a keeper")
	}
	mode(directoryv1.SecondCopyMode_SECOND_COPY_MODE_OFF)
	shows("paris-1", "refused_total 1")
	mode(directoryv1.SecondCopyMode_SECOND_COPY_MODE_PREFER)
	shows("paris-1", "missing_messages 1", "refused_total 1", "unavailable 1")
	if err := errors.Join(send("one"), send("two")); err != nil {
		t.Fatal(err)
	}
	shows("paris-1", "accepted_without_total 2", "missing_messages 3", "refused_total 1", "unavailable 1")

	c.launch("paris-2")
	c.awaitReady("paris-2")
	shows("paris-1", "accepted_without_total 2", "copied_messages 3", "refused_total 1")
	octets := "kept_bytes " + regexp.MustCompile(`\npostroad_spool_bytes (.*)`).FindStringSubmatch(scrape("paris-1"))[1]
	shows("paris-2", octets, "kept_messages 3")
	c.halt("paris-1")
	shows("paris-2", octets, "kept_messages 3", "orphaned_messages 3")
}
