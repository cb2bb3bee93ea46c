//go:build integration

// Package linkstate proves that what is known of links and servers is true, on
// real nodes, and that the CLI says it.
package linkstate

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/protojson"

	linkstatev1 "github.com/postroad/postroad/proto/postroad/linkstate/v1"
	"github.com/postroad/postroad/test/e2e/harness"
)

// A whole site of two servers dies at once: nobody in it is left to say so, and
// the servers at the other end of its connectors do, after four times the
// patience (six seconds in the demo) and the time to refute (one).
func TestSiteDies(t *testing.T) {
	c := harness.Up(t, harness.Demo(t), "--no-restart")
	harness.Eventually(t, 10*time.Second, func() error {
		r := c.Ctl("linkstate", "validate")
		return errors.Join(r.Err(), harness.Contains(r.Stdout, "!FAIL"))
	})
	if r := c.Ctl("linkstate", "diff", "paris-1", "oslo-1").OK(t); !strings.Contains(r.Stdout, "same table") {
		t.Errorf("nodes that agree differ:\n%s", r.Stdout)
	}

	c.Kill("berlin-1")
	c.Kill("berlin-2")
	down := regexp.MustCompile(`state +down, says (paris-[12]|oslo-1)`)
	for _, server := range []string{"berlin-1", "berlin-2"} {
		harness.Eventually(t, 15*time.Second, func() error {
			if r := c.Ctl("linkstate", "get", server); !down.MatchString(r.Stdout) {
				return fmt.Errorf("%s is not down:\n%s%s", server, r.Stdout, r.Stderr)
			}
			return nil
		})
	}
	r := c.Ctl("linkstate", "validate")
	for _, want := range []string{
		"FAIL  every server lives", "FAIL  no island", "oslo does not reach berlin", "PASS  all link state tables are the same",
	} {
		if r.Code != 1 || !strings.Contains(r.Stdout, want) {
			t.Errorf("validate, exit code %d, does not say %q:\n%s", r.Code, want, r.Stdout)
		}
	}
	if r := c.Ctl("linkstate", "diff", "paris-1", "berlin-1"); r.Code != 5 {
		t.Errorf("comparing with a dead node: exit code %d, want 5: %s", r.Code, r.Stderr)
	}

	t.Log("the site returns and refutes")
	c.WithoutSettling("both nodes of the site start together").StartNode("berlin-1")
	c.StartNode("berlin-2")
	c.Await(60*time.Second, "linkstate", "validate")
}

// A link that fails at once is suppressed by settings that damp the first
// change, and the table says until when.
func TestDampingIsVisible(t *testing.T) {
	c := harness.Up(t, harness.Demo(t), "--no-restart")
	old := c.Ctl("get", "RoutingGroupConnector", "paris-oslo", "-o", "yaml").OK(t).Stdout
	damped := strings.Replace(old, "probeInterval: 1s", "probeInterval: 1s\n    damping: {suppress: 900, reuse: 100, halfLife: 4s, maximum: 12s}", 1)
	if r := c.Apply(strings.Replace(damped, "reuse: 100", "reuse: 1000", 1)); r.Code == 0 || !strings.Contains(r.Stderr, "must be below suppress") {
		t.Errorf("reuse above suppress is taken: exit code %d, %s", r.Code, r.Stderr)
	}
	c.Apply(damped).OK(t)
	c.Await(5*time.Second, "linkstate", "validate")

	c.Kill("oslo-1")
	var until int64
	harness.Eventually(t, 10*time.Second, func() error {
		k := link(c, "paris-1", "paris-oslo")
		if until = k.GetSuppressedUntilUnixMs(); k.GetUp() || until == 0 {
			return fmt.Errorf("the damping is not shown: %v", k)
		}
		return nil
	})
	t.Log("oslo-1 is back; the link is not, until its suppression ends")
	c.WithoutSettling("the time until the link returns is judged").StartNode("oslo-1")
	c.Await(30*time.Second, "linkstate", "validate")
	if k := link(c, "paris-1", "paris-oslo"); !k.GetUp() || k.GetSinceUnixMs() < until {
		t.Errorf("suppressed until %d, and then: %v", until, k)
	}
}

// link is what a server says of one of its connectors; nil if nobody answers.
func link(c *harness.Cluster, server, connector string) *linkstatev1.ConnectorEntry {
	var r linkstatev1.GetResponse
	if err := protojson.Unmarshal([]byte(c.Ctl("linkstate", "get", server, "-o", "json").Stdout), &r); err != nil {
		return nil
	}
	for _, k := range r.GetEntry().GetConnectors() {
		if k.GetConnector() == connector {
			return k
		}
	}
	return nil
}
