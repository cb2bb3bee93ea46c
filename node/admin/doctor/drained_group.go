package doctor

import (
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/internal/syntax"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

const groupPrefix = "RoutingGroup/"

func undrainGroup(name string) (paste string, r *Remedy) {
	return "postroadctl group undrain " + shellWord(name), &Remedy{Kind: Undrain, Group: name}
}

// groupDrains has the reminder for each of these routing groups that is drained.
func groupDrains(groups ...*topologyv1.Group) (found []Finding) {
	for _, g := range groups {
		if isDrained(g.GetDrain()) {
			f := Finding{Code: Drained, Result: Warn, Object: groupPrefix + g.GetName(), Cure: "End the drain when the work is done.",
				Text: fmt.Sprintf("The routing group %s is drained (%s), so new mail is routed away from it. "+
					"Its hosts and links raise no alert while they are down, and mail on such a host may go unnoticed.", g.GetName(), g.GetDrain())}
			f.Paste, f.Remedy = undrainGroup(g.GetName())
			found = append(found, f)
		}
	}
	return found
}

// IsGroupDrain reports whether a finding is the reminder of a routing group's drain. [ClusterFacts.Judge] has it
// for the cluster as a whole, so that it raises one alert, even while the hosts are off.
func IsGroupDrain(f *doctorv1.Finding) bool {
	return f.GetCode() == Drained && strings.HasPrefix(f.GetObject(), groupPrefix)
}

// withGroupUndrain gives mail without a route the fix of a routing group's drain, if its reason names a drained server.
func withGroupUndrain(f Finding, q Queue, m *topologyv1.ShowResponse) Finding {
	for _, g := range m.GetGroups() {
		named := slices.ContainsFunc(g.GetServers(), func(s *topologyv1.Server) bool { return slices.Contains(f.DependsOn, server(s.GetName())) })
		if q.Unrouted && named && g.GetDrain() == "hard" {
			f.Cure = "End the drain of the routing group " + g.GetName() + " when its nodes run, or add another route. Queued mail is then sent automatically."
			f.Paste, f.Remedy = undrainGroup(g.GetName())
			f.DependsOn = union(f.DependsOn, []string{groupPrefix + g.GetName()})
		}
	}
	return f
}

// drainedParts has the objects of the drained routing groups: themselves, their servers and members of etcd, and the
// connectors that begin or end there.
type drainedParts map[string]bool

func (c ClusterFacts) drainedParts() drainedParts {
	parts := drainedParts{}
	for _, g := range c.Map.GetGroups() {
		if !isDrained(g.GetDrain()) {
			continue
		}
		parts[groupPrefix+g.GetName()] = true
		for _, s := range g.GetServers() {
			parts[server(s.GetName())] = true
			for _, m := range c.Beside[s.GetName()] {
				parts[memberObject(m)] = true
			}
		}
	}
	for m, host := range c.HostOf {
		if parts[server(host)] {
			parts[memberObject(m)] = true
		}
	}
	for _, k := range c.Map.GetConnectors() {
		endsThere := k.GetKind() == "RoutingGroupConnector" && parts[groupPrefix+k.GetTargetGroup()] // Other kinds lead to a smart host.
		if endsThere || parts[groupPrefix+k.GetSourceGroup()] {
			parts[connector(k)] = true
		}
	}
	return parts
}

// hasAll reports whether there are objects, and all belong to drained routing groups. prefix completes their names.
func (p drainedParts) hasAll(prefix string, names []string) bool {
	return len(names) > 0 && !slices.ContainsFunc(names, func(name string) bool { return !p[prefix+name] })
}

// areDown reports whether a finding says only that some of the parts are down.
func (p drainedParts) areDown(f *doctorv1.Finding) bool {
	switch f.GetCode() {
	case NodeSilent, ServerDown, NodeNotReached, NodeUnchecked, NodeTakesNoMail, PortClosed, HostHidden, LinkDown, LinkDegraded, NoWayOut, EtcdMemberDown:
		return p[f.GetObject()]
	case NetworkPartition, EtcdUnreachable, SmartHost, OutboundPort:
		return p.hasAll(server(""), f.GetNodes())
	case EtcdNoSpareVote:
		return p.hasAll("", f.GetDependsOn())
	case GroupCutOff:
		unreached := slices.DeleteFunc(slices.Clone(f.GetDependsOn()), func(o string) bool { return o == f.GetObject() || !strings.HasPrefix(o, groupPrefix) })
		return p[f.GetObject()] || p.hasAll("", unreached)
	}
	return false
}

// follow reports whether a finding is to be expected while some of the parts are down. Only nodes that answer can disagree.
func (p drainedParts) follow(f *doctorv1.Finding, answering []*nodev1.StatusResponse) bool {
	switch f.GetCode() {
	case NodesDisagree:
		return slices.ContainsFunc(answering, func(n *nodev1.StatusResponse) bool { return p[server(n.GetName())] })
	case SecondCopy, NodeRefusesMail:
		return p.hasAll(server(""), f.GetNodes())
	}
	return false
}

// MarkDrainedGroups marks the findings that say only that hosts and links of drained routing groups are down. A node
// that is known to have stopped with mail stays unmarked, because no other check sees that mail.
func (c ClusterFacts) MarkDrainedGroups(findings []*doctorv1.Finding) []*doctorv1.Finding {
	parts := c.drainedParts()
	anyDown := slices.ContainsFunc(findings, func(f *doctorv1.Finding) bool { return f.GetResult() >= Warn && parts.areDown(f) })
	for i, f := range findings {
		marked := f.GetResult() >= Warn && (parts.areDown(f) || anyDown && parts.follow(f, c.Nodes))
		if !marked && !f.GetOfDrainedGroup() { // Only the asking node may set the mark.
			continue
		}
		f = proto.CloneOf(f) // A node may keep its own findings.
		f.OfDrainedGroup = marked
		if left, _ := c.leftQueued(strings.TrimPrefix(f.GetObject(), server(""))); left > 0 && marked && f.GetCode() == NodeSilent {
			f.OfDrainedGroup = false
			f.Text += fmt.Sprintf(" Its routing group is drained, but %s still queued on it.", syntax.CountOf(left, "message was", "messages were"))
		}
		findings[i] = f
	}
	return findings
}

// GroupPreview says what stops with the servers of a routing group that is about to be drained. A hard drain takes
// their routes away at once. Their own queues are left out, because the drain empties them.
func (s StopFacts) GroupPreview(hard bool) (warnings []string) {
	const ifOff = "if the hosts go off: "
	routes := ifOff
	if hard {
		routes = "during the drain: "
	}
	say := func(when string, found []Finding) {
		for _, f := range found {
			if !slices.Contains(warnings, when+f.Text) {
				warnings = append(warnings, when+f.Text)
			}
		}
	}
	say(routes, s.routes())
	mailboxes := 0
	for _, node := range s.Stopped {
		mailboxes += s.Mailboxes[node]
	}
	if mailboxes > 0 {
		say(routes, []Finding{{Text: "Mail for " + syntax.CountOf(mailboxes, "mailbox", "mailboxes") + " in the routing group would be queued at other sites."}})
	}
	say(ifOff, s.etcd())
	for _, node := range s.Stopped {
		say(ifOff, s.copies(node))
	}
	return warnings
}
