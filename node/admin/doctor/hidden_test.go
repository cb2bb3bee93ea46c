package doctor

import (
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/internal/phrase"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

func TestAHiddenHostIsNeitherDownNorStopped(t *testing.T) {
	hidden := Complete([]string{HostHidden}, []Finding{Hidden("c", "paris", PortsOf(&directoryv1.Server{Fqdn: "c.example.test"}))})
	for _, path := range []phrase.Fault{phrase.FaultSilent, phrase.FaultRefused} {
		facts := ClusterFacts{Asked: "a", Nodes: twoNodes(), Members: etcdOf("uuu"), Majority: true, Hidden: HiddenNodes(hidden),
			Silent: map[string]string{"c": "c:6910: no answer within 2s"}, Paths: map[string]phrase.Fault{"c": path}}
		found := Fold(append(facts.Judge(time.Now()), hidden...))
		got := strings.Join(strings.Fields(faultLines(found)), " ")
		if got != "FAIL host-hidden Server/c c > FAIL node-silent Server/c c" || found[1].GetPaste() != "" {
			t.Errorf("fault %d: got %s, with the command %q", path, got, found[1].GetPaste())
		}
	}
}

func TestTheCureOfAHiddenHostNamesItsOwnPorts(t *testing.T) {
	cure := Hidden("c", "paris", PortsOf(&directoryv1.Server{Fqdn: "c.example.test", SmtpAddress: "192.0.2.7:2525"})).Cure
	for _, want := range []string{"2525 (mail), 691 (link state), 6910 (administration)", "let 192.0.2.7 and c.example.test lead", "VPN"} {
		if !strings.Contains(cure, want) {
			t.Errorf("%q lacks %q", cure, want)
		}
	}
}

func TestAWitnessWithoutTheCheckLeavesItUndecided(t *testing.T) {
	const want = "It is unknown whether c can be reached. The version of a does not have this check."
	if found := SeenFrom("a", "c", nil); len(found) != 1 || !found[0].GetUndecided() || found[0].GetText() != want {
		t.Errorf("got %v", found)
	}
}
