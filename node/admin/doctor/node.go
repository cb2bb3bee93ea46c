package doctor

import (
	"fmt"
	"strings"

	"github.com/postroad/postroad/internal/phrase"
	"github.com/postroad/postroad/node/admin/verify"
	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

// StatusCodes are the checks that [Status] decides. Nodes of every version give their status.
func StatusCodes() []string {
	return []string{DirectoryRefused, MailLost, LedgerUnbalanced, SecondCopy, NodeRefusesMail, IssuerBroken, RenewalOverdue, NodeKilled}
}

// Status judges what a node says about itself. virtualServers are the objects of that node.
func Status(s *nodev1.StatusResponse, virtualServers []string) (found []Finding) {
	name := s.GetName()
	fail := func(reason string, f Finding) {
		if reason != "" {
			f.Result = Fail
			f.Nodes = []string{name}
			f.Text = f.Text + sentence(reason)
			found = append(found, f)
		}
	}
	if s.GetDirectoryConnected() {
		fail(s.GetDirectoryRefused(), Finding{Code: DirectoryRefused, Object: Etcd, Text: "The node keeps its last good configuration: ",
			Cure: "Restore a backup with `postroadctl directory restore`, or run `postroadctl directory accept` if etcd has the right configuration."})
	}
	fail(s.GetMailLost(), Finding{Code: MailLost, Object: server(name), Text: "The node ",
		Cure: "Mount the earlier disk if it still exists. Give its mail up only if it does not."})
	fail(s.GetLedgerImbalance(), Finding{Code: LedgerUnbalanced, Object: server(name), Text: "The ledger does not balance: ",
		Cure: "Compare the counts, then stop the node and run `postroad spool check` on its host.", Paste: "postroadctl node ledger -o wide"})
	refusal := Finding{Code: NodeRefusesMail, Object: server(name), Text: "The node refuses mail: ",
		Cure: "The node's log has the details. It accepts mail again when the cause is gone."}
	switch why := s.GetRefusal(); why {
	case phrase.VirtualServerStopped, phrase.VirtualServerPaused, phrase.VirtualServerFailed:
		refusal.DependsOn = virtualServers
		refusal.Paste = "postroadctl virtualserver list"
		refusal.Cure = "Find the virtual server, and run `postroadctl virtualserver start` with its name."
		if why == phrase.VirtualServerFailed {
			refusal.Cure = "Fix the error that this command shows. The virtual server then starts by itself."
		} else if len(virtualServers) == 1 {
			_, only, _ := strings.Cut(virtualServers[0], "/")
			refusal.Cure = "Start the virtual server."
			refusal.Paste = "postroadctl virtualserver start " + shellWord(only)
		}
	case phrase.NoSecondCopy:
		refusal.DependsOn = []string{copiesOf(name)}
	}
	fail(s.GetRefusal(), refusal)
	found = append(found, renewal(server(name), s.GetRenewal(), name)...)
	found = append(found, Killed(name, s.GetUncleanEndsUnixMs())...)
	return append(found, copies(s)...)
}

func copiesOf(node string) string { return "second copies of " + node }

func copies(s *nodev1.StatusResponse) (found []Finding) {
	c := s.GetSecondCopy()
	f := Finding{Code: SecondCopy, Result: Warn, Nodes: []string{s.GetName()}, Object: copiesOf(s.GetName()),
		Cure: "Check the nodes that keep its copies, and those whose copies it keeps.", Paste: "postroadctl node list -o wide", Remedy: remedy(ShowNodes)}
	if c.GetProblem() != "" && c.GetMode() == "require" {
		f.Result = Fail
	}
	for _, k := range c.GetKeepers() {
		f.DependsOn = append(f.DependsOn, server(k.GetNode()))
	}
	for _, o := range c.GetOwners() {
		f.DependsOn = append(f.DependsOn, server(o.GetNode()))
	}
	for _, line := range verify.CopyFaults([]*nodev1.StatusResponse{s}) {
		f.Text = "Second copies of " + sentence(line)
		found = append(found, f)
	}
	return found
}

// EtcdAway is the finding of a node that does not reach etcd. reason may be empty.
func EtcdAway(node string, result Result, endpoints []string, reason string) Finding {
	text := "The node does not reach etcd at " + strings.Join(endpoints, ", ")
	if reason != "" {
		text += ": " + reason
	}
	return Finding{Code: EtcdUnreachable, Result: result, Object: Etcd, Text: sentence(text), DependsOn: []string{server(node), ClusterCA},
		Cure: "Check that etcd runs, that its client port is open for this host, and that etcd.endpoints in node.yaml is right."}
}

// Objects judges what a node made of its objects.
func Objects(objects []*nodev1.ObjectStatus) (found []Finding) {
	for _, o := range objects {
		f := Finding{Code: ObjectDegraded, Result: Warn, Object: o.GetKind() + "/" + o.GetName(),
			Cure: "Fix that error. The node then recovers by itself.", Paste: "postroadctl get " + o.GetKind() + " " + shellWord(o.GetName()) + " -o yaml"}
		switch o.GetState() {
		case "degraded":
			f.Text = "A part of it does not work: " + sentence(o.GetReason())
		case "failed":
			f.Result = Fail
			f.Text = "It does not run: " + sentence(o.GetReason())
		default:
			continue
		}
		found = append(found, f)
	}
	return found
}

// Drains warns if a node or its routing group is drained, or a connector of which it is a bridgehead.
func Drains(node string, m *topologyv1.ShowResponse) (found []Finding) {
	add := func(object, noun, name, mode string, r *Remedy) {
		if isDrained(mode) {
			found = append(found, Finding{Code: Drained, Result: Warn, Object: object,
				Text: fmt.Sprintf("The %s is drained (%s), so new mail is routed away from it.", noun, mode),
				Cure: "End the drain when the work is done.", Paste: fmt.Sprintf("postroadctl %s undrain %s", noun, shellWord(name)), Remedy: r})
		}
	}
	s, group := serverOf(m, node)
	found = groupDrains(group)
	if !s.GetDrainedWithGroup() {
		add(server(node), "node", node, s.GetDrain(), &Remedy{Kind: Undrain, Node: node})
	}
	for _, c := range m.GetConnectors() {
		if IsBridgehead(c, node) {
			add(connector(c), "connector", c.GetName(), c.GetDrain(), nil)
		}
	}
	return found
}

func isDrained(mode string) bool { return mode == "soft" || mode == "hard" }
