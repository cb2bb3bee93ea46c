package doctor

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
)

func TestTableOfChecks(t *testing.T) {
	seen := make(map[string]bool)
	for _, c := range Checks() {
		if seen[c.Code] || !regexp.MustCompile(`^[a-z0-9]+(-[a-z0-9]+)*$`).MatchString(c.Code) {
			t.Errorf("the code %q is taken or malformed", c.Code)
		}
		seen[c.Code] = true
		if c.Area == 0 || c.Limit <= 0 || c.Limit > LongestLimit || !strings.HasSuffix(c.Passed, ".") || c.Explanation == "" {
			t.Errorf("the row of %s is incomplete: %+v", c.Code, c)
		}
		if err := Known(c.Causes); err != nil {
			t.Errorf("causes of %s: %v", c.Code, err)
		}
	}
}

// faultLines writes the warnings and failures, one on a line, with ">" before an effect.
func faultLines(findings []*doctorv1.Finding) string {
	var lines []string
	for _, f := range findings {
		if f.GetResult() < Warn {
			continue
		}
		line := fmt.Sprintf("%s %s %s %s", f.GetResult().String()[7:], f.GetCode(), f.GetObject(), strings.Join(f.GetNodes(), ","))
		if f.GetCausedBy() != "" {
			line = "> " + line
		}
		lines = append(lines, strings.Join(strings.Fields(line), " "))
	}
	return strings.Join(lines, "\n")
}

// foldedLines is faultLines for what judges return.
func foldedLines(found ...Finding) string {
	var codes []string
	for _, f := range found {
		codes = append(codes, f.Code)
	}
	return faultLines(Fold(Complete(union(codes, nil), found)))
}

func TestFold(t *testing.T) {
	at := func(result Result, code, object, node string, dependsOn ...string) Finding {
		return Finding{Code: code, Result: result, Object: object, Nodes: strings.Fields(node), DependsOn: dependsOn}
	}
	for name, c := range map[string]struct {
		found []Finding
		want  string
	}{
		"one finding for several nodes": {
			[]Finding{at(Warn, CertExpiring, ClusterCA, "b"), at(Warn, CertExpiring, ClusterCA, "a")},
			"WARN cert-expiring cluster CA a,b"},
		"failures first, then by area": {
			[]Finding{at(Warn, CertExpiring, "x", "a"), at(Fail, MailLost, "y", "a"), at(Fail, PortTaken, "z", "a")},
			"FAIL port-taken z a\nFAIL mail-lost y a\nWARN cert-expiring x a"},
		"a chain, whose cause is in a later area": {
			[]Finding{at(Warn, MailStalled, "q", "a", "C/c"), at(Fail, LinkDown, "C/c", "a", "Server/b"), at(Fail, PortClosed, "Server/b", "a"), at(Fail, NodeSilent, "Server/b", "b")},
			"FAIL node-silent Server/b b\n> FAIL port-closed Server/b a\n> FAIL link-down C/c a\n> WARN mail-stalled q a"},
		"a small MTU takes a link down, although short answers still arrive": {
			[]Finding{at(Fail, LinkDown, "C/c", "a", "Server/b"), at(Fail, PathMTU, "", "b")},
			"FAIL path-mtu b\n> FAIL link-down C/c a"},
		"another object is another fault": {
			[]Finding{at(Fail, PortTaken, "VirtualServer/x", "a"), at(Fail, ObjectDegraded, "VirtualServer/y", "a")},
			"FAIL port-taken VirtualServer/x a\nFAIL object-degraded VirtualServer/y a"},
		"a full disk explains only its own node": {
			[]Finding{at(Fail, DiskFull, "/d", "a"), at(Fail, NodeRefusesMail, "Server/a", "a"), at(Fail, NodeRefusesMail, "Server/b", "b")},
			"FAIL disk-full /d a\n> FAIL node-refuses-mail Server/a a\nFAIL node-refuses-mail Server/b b"},
		"a warning hides no failure": {
			[]Finding{at(Warn, DiskFull, "/d", "a"), at(Fail, NodeRefusesMail, "Server/a", "a")},
			"FAIL node-refuses-mail Server/a a\nWARN disk-full /d a"},
	} {
		if got := foldedLines(c.found...); got != c.want {
			t.Errorf("%s:\n%s\nwant:\n%s", name, got, c.want)
		}
	}
}

// Whatever the findings are, no fault is lost, the exit code stays, and their order does not matter.
func TestFoldKeepsEveryFault(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		object := rapid.SampledFrom([]string{"", "Server/a", "Server/b", "C/c"})
		given := rapid.SliceOfN(rapid.Custom(func(t *rapid.T) *doctorv1.Finding {
			// A smart host that has recovered replaces other findings on purpose.
			c := rapid.SampledFrom(Checks()).Filter(func(c Check) bool { return c.Code != SmartHostRecovered }).Draw(t, "check")
			return &doctorv1.Finding{Code: c.Code, Area: c.Area, Result: rapid.SampledFrom([]Result{Pass, Skip, Warn, Fail, Fail}).Draw(t, "result"),
				Object: object.Draw(t, "object"), DependsOn: []string{object.Draw(t, "depends")}, Nodes: []string{rapid.SampledFrom([]string{"a", "b"}).Draw(t, "node")}}
		}), 0, 60).Draw(t, "findings")
		got := Fold(given)
		for _, f := range given {
			if f.GetResult() >= Warn && !slices.ContainsFunc(got, func(g *doctorv1.Finding) bool {
				return g.GetCode() == f.GetCode() && g.GetObject() == f.GetObject() && g.GetResult() == f.GetResult() && slices.Contains(g.GetNodes(), f.GetNodes()[0])
			}) {
				t.Fatalf("lost: %v", f)
			}
		}
		for i, g := range got {
			if g.GetCausedBy() != "" && !slices.ContainsFunc(got[:i], func(c *doctorv1.Finding) bool { return c.GetCode() == g.GetCausedBy() }) {
				t.Fatalf("stands before its cause: %v", g)
			}
		}
		if (Failed(given) == nil) != (Failed(got) == nil) {
			t.Fatal("the exit code has changed")
		}
		if again := Fold(rapid.Permutation(given).Draw(t, "order")); !slices.EqualFunc(got, again, func(a, b *doctorv1.Finding) bool { return proto.Equal(a, b) }) {
			t.Fatal("the order of the answers matters")
		}
	})
}
