package doctor

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/postroad/postroad/internal/phrase"
	"github.com/postroad/postroad/node/admin/verify"
)

const meanwhile = "Meanwhile, mail fails over if it has another route, and is queued otherwise."

// network names the nodes that the network keeps from the asked one.
func (c ClusterFacts) network() (found []Finding) {
	var lost, stalled []string
	running := slices.Concat(c.Hidden, c.notReached(), slices.Collect(maps.Keys(c.behindStopped())))
	for _, name := range slices.Sorted(maps.Keys(c.Paths)) {
		switch _, silent := c.Silent[name]; {
		case c.Paths[name] == phrase.FaultStalls && c.Lossy[name]:
			f := Undecided(PathMTU, c.lossText(name)+" It is unknown whether large packets pass.")
			f.Nodes = []string{name}
			found = append(found, f)
		case c.Paths[name] == phrase.FaultStalls: // short answers may still arrive over an old connection
			stalled = append(stalled, name)
		case c.Paths[name] == phrase.FaultSilent && silent && !slices.Contains(running, name):
			lost = append(lost, name)
		}
	}
	if len(lost) > 0 {
		found = append(found, c.lostHosts(lost))
	}
	if len(stalled) > 0 {
		s, _ := serverOf(c.Map, stalled[0])
		address := s.GetSmtpAddress()
		host := strings.Trim(address[:max(strings.LastIndexByte(address, ':'), 0)], "[]")
		const letICMP = "Let ICMP \"fragmentation needed\" through the firewalls on that path, or clamp the MSS on its router."
		found = append(found, Finding{Code: PathMTU, Result: Fail, Nodes: stalled,
			Text: fmt.Sprintf("The network drops large packets: connections from %s to the other side open, and then stall. %s "+
				"The nodes there are running.", c.Asked, c.sides(stalled)),
			Cure:    letICMP + " To find the MTU, lower the size in this command on " + c.Asked + " until the host answers, and add 28:",
			Paste:   "ping -c 3 -M do -s 1472 " + shellWord(host),
			InImage: advise(letICMP, "Check too that the container's network has no larger MTU than the machine's.")})
	}
	return found
}

// lostHosts is the finding about hosts that send no packet back. Nothing here tells a dead host from a cut line.
func (c ClusterFacts) lostHosts(lost []string) Finding {
	f := Finding{Code: NetworkPartition, Result: Fail, Nodes: lost, Maintenance: c.inMaintenance(lost...)}
	if len(lost) == 1 {
		f.Text = fmt.Sprintf("The host %s does not answer. It is unknown whether it is down or only cut off: %s gets no packet back from it. "+
			"If it is cut off, its node may still be accepting mail.", lost[0], c.Asked)
		f.Cure = "Check that the host has power and has joined. If it runs, check the WAN link, the VPN, the routes and the firewalls, " +
			"and run `postroadctl doctor` there. " + meanwhile
		return f
	}
	f.Text = fmt.Sprintf("%d hosts do not answer. It is unknown whether they are down or the network is split: %s gets no packet back from them. %s "+
		"The nodes there may be running and accepting mail.", len(lost), c.Asked, c.sides(lost))
	f.Cure = "Check the WAN link, the VPN, the routes and the firewalls between the two sides, and that those hosts have power and have joined. " +
		meanwhile + " To see the other side, run `postroadctl doctor` on a host there."
	return f
}

// sides lists, by routing group, the nodes that the asked one reaches and those that are far.
func (c ClusterFacts) sides(far []string) string {
	list := func(has func(name string) bool) string {
		var groups []string
		for _, g := range c.Map.GetGroups() {
			if names := slices.DeleteFunc(verify.ServerNames(g), func(name string) bool { return !has(name) }); len(names) > 0 {
				groups = append(groups, fmt.Sprintf("%s (%s)", g.GetName(), strings.Join(names, ", ")))
			}
		}
		return strings.Join(groups, ", ")
	}
	return fmt.Sprintf("This side: %s. Other side: %s.",
		list(func(name string) bool { return !c.Paths[name].OfNetwork() }), list(func(name string) bool { return slices.Contains(far, name) }))
}

// silent has a finding for each node that gave no status or did not run its checks.
func (c ClusterFacts) silent() (found []Finding) {
	silent := make(map[string]string)
	maps.Copy(silent, c.Silent)
	for _, name := range c.notReached() {
		delete(silent, name)
	}
	heard, behind := c.heard(), c.behindStopped()
	for _, name := range slices.Sorted(maps.Keys(c.Unchecked)) {
		if c.dropsLargePackets(name) { // its status was small enough, and its findings were not
			silent[name] = c.Unchecked[name]
			continue
		}
		found = append(found, c.withLoss(Finding{Code: NodeUnchecked, Result: Warn, Nodes: []string{name}, Object: server(name),
			Text: "The node did not run its checks at " + sentence(c.Unchecked[name]),
			Cure: "Upgrade the node if it is too old. Otherwise run this command on its host:", Paste: "postroadctl doctor --one"}, name, c.Unchecked[name]))
	}
	for _, name := range slices.Sorted(maps.Keys(silent)) {
		why := silent[name]
		f := Finding{Code: NodeSilent, Result: Fail, Nodes: []string{name}, Object: server(name), Text: "The node does not answer at " + sentence(why),
			InPod: advise("Check that the pod of this name runs, and that no NetworkPolicy keeps the pods apart.", inPodLogs)}
		f.Maintenance = c.inMaintenance(name)
		if s, _ := serverOf(c.Map, name); s.GetState() == "down" {
			f.Text += " " + meanwhile
		}
		if c.Paths[name] == phrase.FaultRefused && slices.Contains(heard, name) {
			f.Text += c.rejectedHint()
		}
		switch fault := phrase.FaultOf(why); {
		case fault == phrase.FaultPeerExpired:
			found = append(found, Finding{Code: CertExpired, Result: Fail, Nodes: f.Nodes, Object: f.Object,
				Text: "The node's certificate is refused at " + sentence(why), Cure: instruction(verify.CertificateAdvice(fault))})
			fallthrough
		case fault.OfCertificate():
			f.Cure = instruction(verify.CertificateAdvice(fault))
			f.DependsOn = []string{server(c.Asked), ClusterCA}
		case behind[name] != "":
			f.Cure = fmt.Sprintf("Repair %s first. This node may be running, and no other node can forward calls to it.", behind[name])
			f.DependsOn = []string{server(behind[name])}
		case slices.Contains(c.Hidden, name): // A router's refusal is no reason to start the node.
			f.Cure, f.Paste = silenceCure(phrase.FaultSilent)
		case c.Paths[name] == phrase.FaultOther:
			f.Cure, f.Paste = silenceCure(fault)
		default:
			f.Cure, f.Paste = silenceCure(c.Paths[name])
		}
		if f.Paste != "" { // The commands start or examine a service of the package.
			f.InImage = advise("Check that its container runs, and start it if it does not.", inItsLog,
				"If the node runs, publish its admin port, or correct adminAddress of its Server.")
		}
		found = append(found, c.withLoss(f, name, why))
	}
	return found
}

// silenceCure advises to start a node only after a refused connection, which alone shows that no node listens.
func silenceCure(fault phrase.Fault) (cure, paste string) {
	switch fault {
	case phrase.FaultRefused:
		return "The host refuses the connection, so the node is probably stopped. If it runs, correct adminAddress of its Server or open " +
			"that port in the firewall. Otherwise run these commands on its host:", "postroad doctor\nsystemctl start postroad"
	case phrase.FaultStopped:
		return "The host runs and refuses connections to its SMTP port, so the node is probably stopped. Run these commands on its host:",
			"postroad doctor\nsystemctl start postroad"
	case phrase.FaultDNS, phrase.FaultOtherNode:
		return "Correct adminAddress or fqdn of its Server, or the address that DNS has for it.", ""
	case phrase.FaultFiltered:
		return "The host answers on its SMTP port. Open its admin port in the firewalls between the hosts, or correct adminAddress of its Server.", ""
	case phrase.FaultSilent, phrase.FaultStalls:
		return "The node may be running. Check the network connection to its host, and the address that its Server and DNS have for it.", ""
	}
	return "Nothing shows that the node is stopped, so it probably hangs or is overloaded. These commands on its host show its state and its log:",
		"systemctl status postroad\njournalctl -u postroad -n 50"
}
