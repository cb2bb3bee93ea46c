package doctor

import (
	"fmt"
	"strings"

	"github.com/postroad/postroad/node/admin/verify"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

// Codes of the checks that say what the loss of one host would take.
const (
	CAKeyOnHost = "ca-key-on-host"
	SingleExit  = "single-exit"
	SingleHub   = "single-hub"
)

const howSinglePointsAreFound = "The check routes sample messages of up to 10 MB by the configuration, whatever is up or drained now. " +
	"A backup route does not count for mail that its restrictions exclude, or that `onLinkDown: hold` keeps back."

// singlePointChecks are not Cheap, because a layout that was chosen on purpose must not raise an alert.
var singlePointChecks = []Check{
	{Code: CAKeyOnHost, Area: Host, Limit: localLimit, Passed: "No mail host has the CA's key.",
		Impact: Advice, Title: "the CA's key is on a mail host",
		Explanation: "The CA's key, `ca.key`, is on a mail host of an organisation with several hosts. An intruder on that host could sign in as an " +
			"administrator, and a fire would take the key with the host. The node looks beside its CA file, and in the folder `ca` there. " +
			"It may not read the folder that `postroad init` makes, so it warns as long as that folder exists. The check is skipped in a demo."},
	{Code: SingleExit, Area: Cluster, OfCluster: true, Limit: LongestLimit, Passed: "No server depends on one other host for its Internet mail.",
		Impact: Advice, Title: "all Internet mail depends on one host",
		Explanation: "One host is the only bridgehead of all connectors for the address space `*` that other servers can use. While it is down, their " +
			"mail to the Internet is queued. " + howSinglePointsAreFound + " It does not count your MX records, " +
			"and is skipped for a single host and in a demo."},
	{Code: SingleHub, Area: Cluster, OfCluster: true, Limit: LongestLimit, Passed: "No single host joins the routing groups.",
		Impact: Advice, Title: "one host joins the routing groups",
		Explanation: "Every route between two routing groups leads through one host, so other servers cannot exchange mail while it is down. " +
			howSinglePointsAreFound + " It is skipped for a single host and in a demo."},
}

// singleHost returns why the loss of one host is not worth a warning, or "" if it is.
func singleHost(m *topologyv1.ShowResponse) string {
	switch {
	case len(layoutOf(m).group) < 2:
		return "The whole installation is on one host."
	case ClusterFacts{Map: m}.demo():
		return "All nodes listen on loopback addresses, as in a demo."
	}
	return ""
}

// CAKeyPlace is where a node has found the CA's key.
type CAKeyPlace struct {
	// Host is the name of the node's host. Path is the key's own folder, or the key itself if its
	// folder also holds files of the node. Path is empty if nothing was found.
	Host, Path string
	// Closed says that the node has no permission to read the folder.
	Closed bool
}

// CAKey warns of the CA's key on a mail host.
func CAKey(at CAKeyPlace, m *topologyv1.ShowResponse) []Finding {
	if why := singleHost(m); why != "" {
		return []Finding{Skipped(CAKeyOnHost, why)}
	}
	if at.Path == "" {
		return nil
	}
	text := "The key of Postroad's certificate authority (CA) is on this mail host."
	if at.Closed {
		text = "The folder for the key of Postroad's certificate authority (CA) is on this mail host, so the key probably is too."
	}
	copied := "postroad-" + at.Path[strings.LastIndex(at.Path, "/")+1:]
	return []Finding{{Code: CAKeyOnHost, Result: Warn, Object: at.Path,
		Text:    text + " With that key, an intruder could sign in as an administrator. If the host is lost, so is the key.",
		Cure:    "Move it to your workstation by running this line there. Then see \"Administer from your workstation\" in " + manualOnHost + "users.md.",
		InImage: advise("Follow \"Take the CA's key out of the container\" in " + manualInImage + "containers.md."),
		Paste: fmt.Sprintf("test ! -e %[1]s && scp -rp %[2]s %[1]s && ssh %[3]s rm -r %[4]s",
			copied, shellWord("root@"+at.Host+":"+at.Path), shellWord("root@"+at.Host), shellWord(shellWord(at.Path)))}}
}

// singlePoints warns of each host whose loss would stop the mail of other hosts.
func (c ClusterFacts) singlePoints() (found []Finding) {
	if why := singleHost(c.Map); why != "" {
		return []Finding{Skipped(SingleExit, why), Skipped(SingleHub, why)}
	}
	l := layoutOf(c.Map)
	for _, exit := range c.SinglePoints.Exits {
		f := Finding{Code: SingleExit, Result: Warn, Nodes: []string{exit.Host}, Object: server(exit.Host)}
		text := "This host alone sends the Internet mail of %s. While it is down, that mail is queued."
		if exit.Partly {
			text = "This host alone sends some Internet mail of %s, because the other connectors do not take it. While it is down, that mail is queued."
		}
		f.Text = fmt.Sprintf(text, strings.Join(exit.Groups, ", "))
		f.Cure, f.Paste = l.secondBridgehead(exit.Host, exit.Connectors)
		f.Cure = "The second host needs a PTR record and a place in your SPF record, or access to the smart host. " + f.Cure
		found = append(found, f)
	}
	for _, hub := range c.SinglePoints.Hubs {
		f := Finding{Code: SingleHub, Result: Warn, Nodes: []string{hub.Host}, Object: server(hub.Host)}
		text := "This host alone joins routing groups. While it is down, mail is queued %s."
		if hub.Partly {
			text = "This host alone joins routing groups for mail that the other routes do not take. While it is down, that mail is queued %s."
		}
		f.Text = fmt.Sprintf(text, describeCuts(hub))
		f.Cure, f.Paste = l.wayRound(hub)
		found = append(found, f)
	}
	return found
}

func describeCuts(hub verify.SingleHub) string {
	var words []string
	for _, c := range hub.Cuts {
		if c.BothWays {
			words = append(words, "between "+c.From+" and "+c.To)
		} else {
			words = append(words, "from "+c.From+" to "+c.To)
		}
	}
	if hub.MoreCuts > 0 {
		words = append(words, fmt.Sprintf("and on %d more routes", hub.MoreCuts))
	}
	return strings.Join(words, ", ")
}

// secondBridgehead is the cure that lets another server of the host's group carry these connectors too.
func (l layout) secondBridgehead(host string, connectors []string) (cure, paste string) {
	group := l.group[host]
	var lines []string
	second, ok := l.beside(host)
	cure = fmt.Sprintf("Make %s a bridgehead too:", second)
	if !ok {
		cure = fmt.Sprintf("Add a second host to %s, here called %s, and run the printed `postroad join` on it:", group, second)
		lines = append(lines, fmt.Sprintf("postroadctl node add %s --group %s", shellWord(second), shellWord(group)))
	}
	for _, name := range connectors {
		lines = append(lines, fmt.Sprintf("postroadctl group bridgeheads %s %s %s --connector %s",
			shellWord(group), shellWord(host), shellWord(second), shellWord(name)))
	}
	return cure, strings.Join(lines, "\n")
}

// wayRound is the cure for a hub. It prefers a cure that needs no new host.
func (l layout) wayRound(hub verify.SingleHub) (cure, paste string) {
	if len(hub.Bypass) == 0 {
		return l.secondBridgehead(hub.Host, hub.Connectors)
	}
	var lines []string
	for _, w := range hub.Bypass {
		lines = append(lines, fmt.Sprintf("postroadctl group connect %s %s --cost %d", shellWord(w.From), shellWord(w.To), verify.BypassCost))
	}
	return "Add backup connectors that bypass this host. The servers at their ends must reach each other's ports:", strings.Join(lines, "\n")
}
