package doctor

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/postroad/postroad/internal/phrase"
	"github.com/postroad/postroad/node/admin/verify"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

// ClusterFacts are what one node has gathered about the whole cluster.
type ClusterFacts struct {
	// Asked is the node that gathered the facts.
	Asked string
	// At is where the asked node runs.
	At    Place
	Nodes []*nodev1.StatusResponse
	// Silent has the reason for each node that gave no status, and Unchecked for each other node
	// that did not run its checks.
	Silent, Unchecked map[string]string
	// Hidden names the nodes that are known to run, although their ports cannot be reached.
	Hidden []string
	// Forwarded names the silent nodes that the asked one has last reached through a neighbour.
	Forwarded []string
	// Traffic has what the nodes know of their neighbours. Unless [ClusterFacts.NeedsTraffic], only [ClusterFacts.Witnesses] are asked.
	Traffic []*topologyv1.TrafficResponse
	// Paths has, for each other node, what a new connection to its admin port met. It may be empty if all nodes and members have answered.
	Paths map[string]phrase.Fault
	// Lossy is true for those of [ClusterFacts.LossSuspects] whose path loses packets.
	Lossy   map[string]bool
	Clocks  map[string]Offset
	Members []*directoryv1.Member
	// Beside has, for each node that is silent or cut off, the members that run on its host.
	Beside map[string][]*directoryv1.Member
	// HostOf names, for each member that did not answer, the node that runs on the same host, if one is known.
	HostOf map[*directoryv1.Member]string
	// Majority says that etcd has just confirmed a read with a majority of its members.
	Majority bool
	Map      *topologyv1.ShowResponse
	// VirtualServers are the objects of each node.
	VirtualServers map[string][]string
	Validated      []verify.Check
	// SinglePoints are gathered only for the checks [SingleExit] and [SingleHub].
	SinglePoints verify.SinglePoints
	// Servers are the objects of that kind.
	Servers []*directoryv1.Object
	// Objects are all objects of the configuration but the recipients.
	Objects []*directoryv1.Object
	// Organization is nil while the asked node has no configuration.
	Organization *directoryv1.Object
}

// LacksAnswers reports whether a node or a member of etcd has not answered. Only Paths can tell why.
func (c ClusterFacts) LacksAnswers() bool {
	return len(c.Silent)+len(c.Unchecked) > 0 || slices.ContainsFunc(c.Members, func(m *directoryv1.Member) bool { return m.GetError() != "" })
}

// Judge returns the findings about the cluster as a whole.
func (c ClusterFacts) Judge(now time.Time) []*doctorv1.Finding {
	var names []string
	found := slices.Concat(Clocks(c.Asked, c.Clocks), c.network(), c.silent(), c.etcd(now), c.issuer(now), c.strict(), c.backups(now), c.validated(),
		c.singlePoints(), c.renamed(), c.unknownSettings(), c.outdatedMembers(), c.slowDisks(), c.closedPaths(), c.membersApart(), c.floatingAddresses(),
		c.notJoined())
	for _, s := range c.Nodes {
		names = append(names, s.GetName())
		found = append(found, Status(s, c.VirtualServers[s.GetName()])...)
	}
	codes := ClusterCodes()
	all := Complete(codes, WithGaps(codes, c.placed(found), c.gaps()...))
	for _, f := range all {
		if f.GetResult() == Pass {
			f.Nodes = names
		}
	}
	if reminders := groupDrains(c.Map.GetGroups()...); len(reminders) > 0 { // The nodes judge the other drains.
		all = append(all, Complete([]string{Drained}, reminders)...)
	}
	return all
}

// ClusterCodes returns the codes of the checks that [ClusterFacts.Judge] decides.
func ClusterCodes() (codes []string) {
	for _, c := range Checks() {
		if c.OfCluster {
			codes = append(codes, c.Code)
		}
	}
	for _, v := range validations {
		if v.code != "" {
			codes = append(codes, v.code)
		}
	}
	return union(codes, StatusCodes())
}

// validation says what becomes of a failed check of `linkstate validate`.
type validation struct {
	code       string // empty: doctor judges the same facts itself
	result     Result
	lead, cure string
	paste      string
}

var validations = map[verify.CheckName]validation{
	verify.NodesAnswer:       {},
	verify.NodesFollowEtcd:   {},
	verify.LedgersBalance:    {},
	verify.SpoolsKept:        {},
	verify.NoRefusals:        {},
	verify.MembersAnswer:     {},
	verify.CertificatesValid: {},

	verify.TablesAgree: {NodesDisagree, Fail, "The nodes have different link state: ",
		"Open the link state port between these nodes. To see the difference, run `postroadctl linkstate diff` with two of them.", ""},
	verify.NeighboursAgree: {NodesDisagree, Fail, "Link state does not spread: ",
		"Compare the two with `postroadctl linkstate diff`, and restart the node that is out of date.", ""},
	verify.CatalogsAgree: {NodesDisagree, Fail, "The nodes have different configurations: ",
		"Check the connection to etcd and the free disk space of the nodes with the lower revision.", "postroadctl node list"},
	verify.MailPortsOpen:  {NodeTakesNoMail, Fail, "The node ", "Follow that advice. The other nodes keep trying by themselves.", ""},
	verify.MailHasCopies:  {SecondCopy, Warn, "Second copies of ", "Check the nodes that keep the copies.", "postroadctl node list -o wide"},
	verify.EtcdHasSpace:   {EtcdStorage, Fail, "The member ", "The flags of a member are in /etc/postroad/etcd.env on its host.", ""},
	verify.EtcdFlagsApply: {EtcdSettings, Warn, "A member reports a problem: ", "The flags of a member are in /etc/postroad/etcd.env on its host.", ""},
	verify.ServersUp: {ServerDown, Fail, "The other nodes see the server as down: ",
		"Start the node, or open the link state port between it and the other nodes.", "postroadctl linkstate list"},
	verify.LinksUp: {LinkDown, Fail, "The link is down: ", probedUntilUp, "postroadctl linkstate list"},
	verify.GroupsReachable: {GroupCutOff, Fail, "The routing group ", "Repair, enable or undrain a connector between them, or add one.",
		"postroadctl topology show"},
	verify.GroupsJoined: {GroupUnjoined, Fail, "", "Connect the two routing groups:", ""},
	verify.GroupsHaveExit: {NoWayOut, Fail, "The routing group ", "Repair, enable or undrain an SMTPConnector for the address space *, or add one.",
		"postroadctl topology show"},
	verify.LinksLeadBack:    {LinkOneWay, Warn, "The connector ", "Apply a RoutingGroupConnector for the other direction.", ""},
	verify.ConnectorsUsable: {ConnectorUnused, Warn, "The connector ", "Correct or enable the connector, or delete it.", ""},
	verify.LoadShared: {LoadUneven, Warn, "The load is uneven from ", "Check the restrictions and the schedule of the idle connector.",
		"postroadctl topology show"},
}

// validated has a finding for each failure and warning of `linkstate validate`. The details of a
// check that compares nodes make one finding.
func (c ClusterFacts) validated() (found []Finding) {
	names := dependenciesOf(c.Map)
	told := verify.CopyFaults(c.Nodes)
	for _, check := range c.Validated {
		v, known := validations[check.Name]
		if !known {
			v = validation{ValidateOther, Fail, fmt.Sprintf("The check %q fails: ", check.Name), "Follow that advice, and validate again.",
				"postroadctl linkstate validate"}
		}
		details := slices.Concat(check.Failures, check.Warnings)
		alreadyTold := v.code == SecondCopy && len(told) > 0
		if v.code == "" || len(details) == 0 || alreadyTold {
			continue
		}
		if v.code == NodesDisagree {
			details = []verify.Detail{{Text: strings.Join(check.Lines(), "; ")}}
		}
		for _, d := range details {
			found = append(found, c.finding(v, d, names))
		}
	}
	for _, k := range c.Map.GetConnectors() {
		offerWayBack(found, k)
	}
	return found
}

// offerWayBack completes the finding about a connector that has none back. That finding is the
// cause, and a failure, if the connector's target does not reach its source at all.
func offerWayBack(found []Finding, k *topologyv1.Connector) {
	i := slices.IndexFunc(found, func(f Finding) bool { return f.Code == LinkOneWay && f.Object == connector(k) })
	if i < 0 {
		return
	}
	from, to := k.GetTargetGroup(), k.GetSourceGroup()
	found[i] = found[i].adding(fmt.Sprintf("{kind: RoutingGroupConnector, name: %s-%s, spec: {sourceGroup: %[1]q, targetGroup: %[2]q, cost: %d}}",
		from, to, k.GetCost()))
	for j, f := range found {
		if f.Code == GroupCutOff && f.Object == "RoutingGroup/"+from && slices.Contains(f.DependsOn, "RoutingGroup/"+to) {
			found[i].Result = Fail
			found[j].DependsOn = append(f.DependsOn, connector(k))
		}
	}
}

// finding turns one detail of a check into a finding about its object.
func (c ClusterFacts) finding(v validation, d verify.Detail, names dependencies) Finding {
	f := Finding{
		Code: v.code, Result: v.result, Text: v.lead + sentence(cmp.Or(d.Text, d.Reason)), Cure: v.cure, Paste: v.paste, Remedy: pageOf(v.code),
		DependsOn: names.in(d.String()),
	}
	if d.StillWorks || d.Drained || f.Code == NoWayOut && len(names["*"]) == 0 {
		f.Result = Warn
	}
	if d.Bridgehead != "" {
		f.Nodes = []string{d.Bridgehead}
	}
	switch f.Code {
	case NodeTakesNoMail, ServerDown:
		f.Object = server(d.Object)
		f.Nodes = []string{d.Object}
		_, group := serverOf(c.Map, d.Object)
		f.DependsOn = union(f.DependsOn, slices.DeleteFunc(names.in(group.GetName()), func(o string) bool { return strings.HasPrefix(o, server("")) }))
	case LinkDown, LinkOneWay, ConnectorUnused:
		for _, k := range c.Map.GetConnectors() {
			if k.GetName() == d.Object {
				f.Object = connector(k)
			}
		}
	case GroupCutOff, GroupUnjoined, NoWayOut:
		f.Object = "RoutingGroup/" + d.Object
	case NodesDisagree:
		f.DependsOn = append(f.DependsOn, Etcd)
		for _, g := range c.Map.GetGroups() {
			f.DependsOn = union(f.DependsOn, names[g.GetName()])
		}
	case EtcdStorage:
		f.Object = Etcd + " " + d.Object
	}
	switch {
	case d.NotJoined:
		f.Cure, f.Paste = fmt.Sprintf("Run `postroad join` on %s, or give the connector a bridgehead that has joined.", d.Bridgehead), ""
		f.Remedy = nil
	case f.Code == LinkDown:
		f.Cure = fixForError(d.Reason) + " " + f.Cure
		f.Outcome = new(doctorv1.Outcome)
	case f.Code == ServerDown:
		f.InPod = advise(checkPod, inPodLogs)
	case f.Code == EtcdStorage || f.Code == EtcdSettings:
		f.InPod = advise("The steward sets the flags of the pod's member. The log of the pod's container steward has the details.")
	case f.Code == GroupUnjoined: // The text has the command too, because `status` shows only the first fix.
		f.Paste = fmt.Sprintf("postroadctl group connect %s %s", d.Group, d.Object)
		f.Text = fmt.Sprintf("No connector joins the routing groups %s and %s. `%s` adds one.", d.Group, d.Object, f.Paste)
	case f.Code == ConnectorUnused && d.Group != "":
		f.Cure = fmt.Sprintf("Add a host with `postroadctl node add NAME --group %s`, or remove the routing group with `postroadctl group remove %[1]s`.", d.Group)
	}
	return f
}
