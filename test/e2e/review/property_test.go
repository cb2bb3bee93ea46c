//go:build integration

package review

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
	"github.com/postroad/postroad/test/e2e/harness"
)

var (
	seed          = flag.Uint64("seed", 1, "seed of the first organisation of TestReviewTellsWhatHappens; 0 draws a new one")
	organizations = flag.Int("organizations", 2, "how many organisations to draw at least, each from the next seed")
	changes       = flag.Int("changes", 15, "how many changes each organisation gets; each is undone again")
)

// The review of a random change names each client that it refuses or lets relay, and counts each queued message that it
// bounces or moves. It announces nothing else of these kinds. The same holds for the undo of the change.
func TestReviewTellsWhatHappens(t *testing.T) {
	first := *seed
	if first == 0 {
		first = uint64(rand.Uint32()) + 1
	}
	seen := map[string]int{}
	lacking := func() []string {
		return slices.DeleteFunc([]string{"clients: " + refuses, "relay", "queued: " + bounces, "queued: " + sends, "none"},
			func(effect string) bool { return seen[effect] > 0 })
	}
	// Each new field of the schema shifts the draws, so the test goes on until it has met each kind of effect.
	for n := 0; n < *organizations || len(lacking()) > 0 && !t.Failed(); n++ {
		if n > *organizations+20 {
			t.Fatalf("no change had the effects %q", lacking())
		}
		s := first + uint64(n)
		t.Run(fmt.Sprint("seed=", s), func(t *testing.T) { newTrial(t, s, seen).run() })
	}
	t.Logf("steps by their effect: %v", seen)
}

// trial is one organisation with its node and its clients.
type trial struct {
	*node
	drawer
	clients []client
	// last is the observation of the present configuration.
	last observation
	seen map[string]int
}

func newTrial(t *testing.T, seed uint64, seen map[string]int) *trial {
	d := dice{rand.New(rand.NewPCG(seed, 0))}
	text := d.organization()
	objects, err := document.DecodeYAML(strings.NewReader(text), "the drawn organisation")
	harness.Must(t, err)
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("repeat with -seed %d -organizations 1 -changes %d; the organisation:%s", seed, *changes, text)
		}
	})
	problems, _ := directory.CheckOffline(objects)
	harness.Must(t, directory.Invalid(problems))
	// A virtual server keeps its old settings while a certificate is missing, so the schema's examples for it must exist.
	folder := t.TempDir()
	for _, name := range []string{"mx", "other"} {
		harness.Certificate(t, "paris-1.example.test", filepath.Join(folder, name+".crt"), filepath.Join(folder, name+".key"))
	}
	return &trial{node: startNode(t, text), drawer: newDrawer(d, objects, folder), clients: d.clients(), seen: seen}
}

func (tr *trial) run() {
	tr.last = tr.observe(tr.clients, time.Now())
	for i := 1; i <= *changes; {
		c := tr.change()
		stdin, args := "", []string{"apply", "--overwrite", "-f", "-"}
		if c.deleted != nil {
			args = []string{"delete", directory.KindOf(c.deleted), c.deleted.GetMetadata().GetName()}
		} else {
			stdin = yamlOf(tr.t, c.applied)
		}
		revision := tr.newest().GetRevision()
		tr.step(fmt.Sprint("change ", i), c, stdin, args...)
		if tr.newest().GetRevision() == revision {
			continue // The node has refused the change, or found that it changes nothing.
		}
		if !tr.step(fmt.Sprint("undo of change ", i), c, "", "directory", "undo", fmt.Sprint(tr.newest().GetRevision())) {
			tr.t.Fatalf("change %d cannot be undone:\n%s", i, stdin)
		}
		i++
	}
}

// step reviews and makes a change, and compares both reviews with its effects. It reports whether the node has accepted the change.
func (tr *trial) step(name string, c change, stdin string, args ...string) bool {
	dryRun := tr.Pipe(stdin, append(args, "--dry-run")...)
	if dryRun.Code != 0 {
		tr.t.Logf("%s is refused: %s", name, dryRun.Stderr)
		return false
	}
	start := time.Now()
	made := tr.Pipe(stdin, args...).OK(tr.t)
	tr.awaitChange()
	before, after := tr.last, tr.observe(tr.clients, start)

	objects := tr.describe(c)
	var found effects
	var faults []string
	// The node applies rules and limits to its queues in the background, and tells nobody when it has finished.
	for deadline := time.Now().Add(within); ; after.queued, after.failures = tr.queued(), tr.failuresSince(start) {
		found = effectsOf(tr.clients, before, after)
		if args[0] == "apply" {
			found.excuseOwnDomains(c.applied)
		}
		switch {
		case !testsSubject(c.applied):
		case args[0] == "apply":
			found.excuseNewSubjectRule(tr.clients, after)
		default:
			found.excuseOldSubjectRule(tr.clients, before, after)
		}
		faults = slices.Concat(found.check(warningsOf(dryRun), objects), found.check(warningsOf(made), objects))
		if !slices.ContainsFunc(faults, isPending) || time.Now().After(deadline) {
			break
		}
		time.Sleep(100 * time.Millisecond)
	}
	for _, effect := range found.kinds() {
		tr.seen[effect]++
	}
	if len(faults) > 0 {
		slices.Sort(faults)
		tr.t.Errorf("%s (%s):\n%s\nfaults:\n  %s\nthe dry run said:\n  %s\nthe change said:\n  %s", name, strings.Join(args, " "), objects,
			strings.Join(slices.Compact(faults), "\n  "), strings.Join(warningsOf(dryRun), "\n  "), strings.Join(warningsOf(made), "\n  "))
	}

	// Some mail stays for later changes, so that the queues also have mail that was planned under another configuration.
	old := maps.Clone(before.queued)
	maps.DeleteFunc(old, func(e entry, p place) bool {
		_, stays := after.queued[e]
		return !stays || strings.HasPrefix(p.messageID, fmt.Sprint(tr.observations-1, "."))
	})
	after.queued = tr.remove(old)
	tr.last = after
	return true
}

// describe prints the objects of a change as they are without it and with it.
func (tr *trial) describe(c change) string {
	var b strings.Builder
	for _, o := range tr.objects {
		if !slices.Contains(c.after(tr.objects), o) {
			fmt.Fprintf(&b, "- %s\n", harness.OneLine(document.Compact(o)))
		}
	}
	for _, o := range c.applied {
		fmt.Fprintf(&b, "+ %s\n", harness.OneLine(document.Compact(o)))
	}
	return b.String()
}

func yamlOf(t *testing.T, objects []*directory.Object) string {
	var b strings.Builder
	harness.Must(t, document.EncodeYAML(&b, objects))
	return b.String()
}
