package main

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/postroad/postroad/node/authority/trust"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

// fakeCluster has matching messages on several nodes, and remembers where it has acted.
type fakeCluster struct {
	matches map[string]int64
	missing map[string]string

	mu    sync.Mutex
	acted []string
}

func (f *fakeCluster) act(r *queuev1.ActRequest) *queuev1.ActResponse {
	f.mu.Lock()
	defer f.mu.Unlock()
	m := &queuev1.ActResponse{}
	if r.GetAllNodes() {
		m.Missing = f.missing
	}
	for _, node := range sortedKeys(f.matches) {
		if !r.GetAllNodes() && node != r.GetNode() && (r.GetNode() != "" || node != "paris-1") {
			continue
		}
		m.Results = append(m.Results, &queuev1.ActResult{Node: node, Messages: f.matches[node], Recipients: f.matches[node]})
		if !r.GetDryRun() {
			f.acted = append(f.acted, node)
		}
	}
	return m
}

func (f *fakeCluster) show() *topologyv1.ShowResponse {
	g := &topologyv1.Group{}
	for _, node := range slices.Concat(sortedKeys(f.matches), sortedKeys(f.missing)) {
		g.Servers = append(g.Servers, &topologyv1.Server{Name: node})
	}
	return &topologyv1.ShowResponse{Node: "paris-1", Groups: []*topologyv1.Group{g}}
}

// typedAtTerminal returns a terminal at which a person has typed a line.
func typedAtTerminal(t *testing.T, line string) io.Reader {
	t.Helper()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	keyboard, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	check(err)
	t.Cleanup(func() { keyboard.Close() })
	check(unix.IoctlSetPointerInt(int(keyboard.Fd()), unix.TIOCSPTLCK, 0))
	n, err := unix.IoctlGetInt(int(keyboard.Fd()), unix.TIOCGPTN)
	check(err)
	terminal, err := os.OpenFile(fmt.Sprint("/dev/pts/", n), os.O_RDWR|unix.O_NOCTTY, 0)
	check(err)
	t.Cleanup(func() { terminal.Close() })
	_, err = keyboard.WriteString(line + "\n")
	check(err)
	return terminal
}

// operatorFlags returns the flags that sign calls at a socket.
func operatorFlags(t *testing.T) []string {
	t.Helper()
	dir := t.TempDir()
	cert, key := filepath.Join(dir, "otto.crt"), filepath.Join(dir, "otto.key")
	ca, err := trust.OpenAuthority(dir, "example", time.Now())
	if err == nil {
		err = ca.Issue(trust.Name{Organization: "example", Role: trust.RoleOperator, Name: "otto"}, nil, cert, key, time.Now())
	}
	if err != nil {
		t.Fatal(err)
	}
	return []string{"--ca", filepath.Join(dir, trust.AuthorityCert), "--cert", cert, "--key", key}
}

func TestScopeOfActions(t *testing.T) {
	const (
		purge     = "message delete --filter size>0 --no-ndr --reason x"
		both, own = "oslo-1 paris-1", "paris-1"
		elsewhere = "1221 more messages match on other nodes (oslo-1: 1221)."
		queueID   = "06H00000000000000000000000"
	)
	signed := operatorFlags(t)
	for _, c := range []struct {
		line string
		// typed is the answer at a terminal. Without it, the input is a pipe with "y".
		typed                 string
		root, single, outage  bool
		acted, stdout, stderr string // an empty stderr must be empty
		code                  int
	}{
		{line: "message freeze --filter size>0 --yes", acted: both, stdout: "freeze: 1271 messages for 1271 recipients, 0 B on 2 nodes\n"},
		{line: "message thaw a@b --yes", acted: both},
		{line: "message resend --all --yes", acted: both},
		{line: "queue freeze --connector out --yes", acted: both},
		{line: "queue thaw q1 --yes", acted: both},
		{line: "queue freeze q1 --yes --node oslo-1", acted: "oslo-1"},
		{line: "queue freeze q1 --yes --all-nodes=false", acted: own},
		{line: "message freeze a@b --yes -o yaml", acted: both},
		{line: "queue freeze q1 --yes", root: true, acted: own, stderr: "reaches only paris-1. Add --all-nodes to include 1 other node."},
		{line: "queue freeze q1 --yes --all-nodes", root: true, acted: both},
		{line: purge, root: true, typed: "y", acted: own, stderr: "reaches only paris-1"},

		{line: purge, typed: "y", acted: both, stderr: "  oslo-1: 1221 messages for 1221 recipients, 0 B\n  paris-1: 50 messages for 50 recipients, 0 B\ndelete 1271"},
		{line: purge, typed: "n", stderr: "not done", code: exitFailed},
		{line: purge + " --dry-run", typed: "y", stdout: "on 2 nodes (dry run)\n", stderr: "  oslo-1: 1221 messages"},
		{line: purge + " --dry-run", stdout: "on 1 node (dry run)\n", stderr: elsewhere},
		{line: purge, acted: own, stderr: elsewhere},
		{line: purge + " --yes", typed: "y", acted: own, stdout: "delete: 50 messages for 50 recipients, 0 B on 1 node\n", stderr: elsewhere},
		{line: purge + " --yes -o json", acted: own, stderr: elsewhere},
		{line: purge + " --yes --all-nodes", acted: both},
		{line: purge + " --yes --node paris-1", acted: own},
		{line: "queue redirect q1 --to auto --reason x --yes", acted: own, stderr: elsewhere},
		{line: "message delete a@b --no-ndr --reason x --yes", acted: own, stderr: elsewhere},
		{line: "message delete " + queueID + " --no-ndr --reason x --yes", acted: own},

		{line: purge + " --yes", outage: true, acted: own, stderr: elsewhere + " The number of matches is unknown on rome-1"},
		{line: purge, typed: "y", outage: true, acted: both, stderr: "  rome-1: unknown", code: exitPartial},
		{line: "message freeze --filter size>0 --yes --all-nodes", root: true, outage: true, acted: both, code: exitPartial,
			stderr: "When rome-1 is back, run: postroadctl message freeze --filter 'size>0' --yes --node rome-1\n"},

		{line: purge + " --yes", single: true, acted: own},
		{line: "queue freeze q1 --yes", single: true, root: true, acted: own},
		{line: "queue freeze q1 --dry-run", single: true},
	} {
		cluster := &fakeCluster{matches: map[string]int64{"paris-1": 50, "oslo-1": 1221}}
		if c.single {
			delete(cluster.matches, "oslo-1")
		}
		if c.outage {
			cluster.missing = map[string]string{"rome-1": "connection refused"}
		}
		t.Setenv("POSTROAD_ENDPOINT", "unix:"+(&fakeNode{name: "paris-1", cluster: cluster}).serve(t))
		args := strings.Fields(c.line)
		if !c.root {
			args = append(args, signed...)
		}
		var stdin io.Reader = strings.NewReader("y\n")
		if c.typed != "" {
			stdin = typedAtTerminal(t, c.typed)
		}
		var stdout, stderr bytes.Buffer
		code := execute(t.Context(), args, stdin, &stdout, &stderr)
		if acted := strings.Join(cluster.acted, " "); acted != c.acted || code != c.code {
			t.Errorf("%+v: acted on %q with exit code %d\n%s", c, acted, code, &stderr)
		}
		if !strings.Contains(stdout.String(), c.stdout) || !strings.Contains(stderr.String(), c.stderr) || c.stderr == "" && stderr.Len() > 0 {
			t.Errorf("%+v:\n%s\n%s", c, &stdout, &stderr)
		}
		if strings.HasSuffix(c.line, "yaml") && strings.Index(stdout.String(), "paris-1") > strings.Index(stdout.String(), "oslo-1") {
			t.Errorf("the first result is not that of the connected node:\n%s", &stdout)
		}
	}
}
