package doctor

import (
	"fmt"
	"maps"
	"slices"

	"github.com/postroad/postroad/internal/phrase"
)

// LossSuspects returns the nodes whose hosts accept connections, although the node, its member of etcd or a TLS handshake is late.
// Heavy packet loss has the same signs as a hung process, a slow disk and a small MTU, so it takes a probe of its own.
func (c ClusterFacts) LossSuspects() (names []string) {
	var withLateMember []string
	for m, node := range c.HostOf {
		if c.isLate(m) {
			withLateMember = append(withLateMember, node)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(c.Paths)) {
		late := timedOut(c.Silent[name]) || timedOut(c.Unchecked[name]) || slices.Contains(withLateMember, name)
		path := c.Paths[name]
		if path == phrase.FaultStalls || late && (path == phrase.FaultHangs || path == phrase.FaultOther) {
			names = append(names, name)
		}
	}
	return names
}

func timedOut(why string) bool {
	return phrase.NoAnswerWithin.In(why) || phrase.FaultOf(why) == phrase.FaultSilent
}

// dropsLargePackets reports whether a TLS handshake with a node stalls, and packet loss does not explain it.
func (c ClusterFacts) dropsLargePackets(node string) bool {
	return c.Paths[node] == phrase.FaultStalls && !c.Lossy[node]
}

func (c ClusterFacts) lossText(node string) string {
	return fmt.Sprintf("The network loses packets between %s and %s.", c.Asked, node)
}

// withLoss replaces the guess at the cause of a timeout, if the path to the node loses packets. why is the error of the failed call.
func (c ClusterFacts) withLoss(f Finding, node, why string) Finding {
	if c.Lossy[node] && timedOut(why) {
		return f.blamingLoss(c.lossText(node), "The host may also have a fault, so run `postroadctl doctor` on that host.")
	}
	return f
}

// blamingLoss adds the evidence of packet loss to a finding, and replaces its fix.
func (f Finding) blamingLoss(evidence, otherChecks string) Finding {
	f.Text += " " + evidence
	f.Cure = "Find the hop that loses packets, for example with mtr. " + otherChecks
	f.Paste, f.InImage, f.InPod = "", nil, nil
	return f
}
