package doctor

import (
	"fmt"
	"slices"
	"strings"

	"github.com/postroad/postroad/internal/phrase"
	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/admin/verify"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

// Codes of the question whether a node may be stopped.
const (
	StopEtcd      = "stop-etcd"
	StopRoutes    = "stop-routes"
	StopCopies    = "stop-copies"
	StopMail      = "stop-mail"
	StopMailboxes = "stop-mailboxes"
)

// JoinNodes writes the field node of a MayStopRequest or a MayStopResponse. A node that can judge only one
// name finds no such server, whereas it would overlook a further field and allow the stop.
func JoinNodes(names []string) string { return strings.Join(names, ",") }

// SplitNodes is the inverse of [JoinNodes].
func SplitNodes(field string) []string { return strings.Split(field, ",") }

// StopFacts decide whether some nodes may be stopped together.
type StopFacts struct {
	Stopped []string
	// Nodes are all nodes that answered.
	Nodes []*nodev1.StatusResponse
	// Members are those of etcd, and Beside those of them that run on the hosts of the stopped nodes.
	Members, Beside []*directoryv1.Member
	Map             *topologyv1.ShowResponse
	// Records are the answers to [StopFacts.Probes].
	Records []*topologyv1.TrafficResponse
	// Without is what happens to the routes without the stopped nodes and the [StopFacts.LostConnectors].
	Without *topologyv1.WhatIfResponse
	// Mailboxes counts those of each stopped node.
	Mailboxes map[string]int
}

func (s StopFacts) stops(name string) bool { return slices.Contains(s.Stopped, name) }

// byNumber chooses the text for one stopped node or for several.
func (s StopFacts) byNumber(one, several string) string {
	if len(s.Stopped) > 1 {
		return several
	}
	return one
}

// object is that of a finding about the stop as a whole.
func (s StopFacts) object() string { return s.byNumber(server(JoinNodes(s.Stopped)), "") }

// Judge says what stopping the nodes would do. They may be stopped if no finding is a failure.
func (s StopFacts) Judge() []*doctorv1.Finding {
	found := slices.Concat(s.etcd(), s.routes())
	for _, node := range s.Stopped {
		found = slices.Concat(found, s.copies(node), s.mail(node), s.events(node))
		if n := s.Mailboxes[node]; n > 0 {
			found = append(found, Finding{Code: StopMailboxes, Result: Warn, Object: server(node),
				Text: fmt.Sprintf("The node is the home server of %s. Mail for this server is queued on other nodes until it runs again.",
					syntax.CountOf(n, "mailbox", "mailboxes")),
				Cure: "Start the node again before that mail expires."})
		}
	}
	return Fold(Complete([]string{StopEtcd, StopRoutes, StopCopies, StopMail, StopMailboxes}, found))
}

func (s StopFacts) etcd() []Finding {
	// Without the list of members, their addresses stand in for them, and nothing says which of them work.
	if !slices.ContainsFunc(s.Members, func(m *directoryv1.Member) bool { return m.GetName() != "" || m.GetId() != "" }) {
		return []Finding{{Code: StopEtcd, Result: Fail, Object: Etcd, Undecided: true,
			Text: "The asked node reaches no member of etcd, so it is not known whether etcd needs this host for its quorum.",
			Cure: "Ask another node, or repair etcd first. Stopping only the service postroad does not affect etcd."}}
	}
	mayVote := func(m *directoryv1.Member) bool {
		return m.GetRole() != "learner" && (works(m) || seenByPeers(s.Members, m))
	}
	if !slices.ContainsFunc(s.Beside, mayVote) {
		return nil
	}
	voters, _ := votes(s.Members)
	remaining := slices.DeleteFunc(workingVoters(s.Members), func(m *directoryv1.Member) bool {
		return slices.ContainsFunc(s.Beside, func(b *directoryv1.Member) bool { return b.GetId() == m.GetId() && b.GetName() == m.GetName() })
	})
	if len(remaining) > voters/2 {
		return s.quorumOf(remaining, voters)
	}
	return []Finding{{Code: StopEtcd, Result: Fail, Object: memberObject(s.Beside[0]),
		Text: fmt.Sprintf("Without %s, etcd has %d of %s and cannot accept changes.",
			s.byNumber("this host", "these hosts"), len(remaining), syntax.Count(voters, "vote")),
		Cure: "Bring back or add other members first, or stop only the service postroad and leave postroad-etcd running."}}
}

func (s StopFacts) routes() (found []Finding) {
	fail := func(object, text string) {
		found = append(found, Finding{Code: StopRoutes, Result: Fail, Object: object, Text: text,
			Cure: "Start or add another bridgehead or connector first, or accept that this mail is queued.", Paste: "postroadctl topology show"})
	}
	if !slices.ContainsFunc(s.Nodes, func(n *nodev1.StatusResponse) bool { return !s.stops(n.GetName()) }) {
		return []Finding{{Code: StopRoutes, Result: Fail, Object: s.object(), Text: "No other node answers, so nobody would accept mail.",
			Cure: "Start another node first, or accept that senders must try again later."}}
	}
	// A routing group that stops as a whole sends nothing, and gets mail only for its mailboxes.
	gone := map[string]bool{}
	for _, node := range s.Stopped {
		_, g := serverOf(s.Map, node)
		gone[g.GetName()] = !slices.ContainsFunc(g.GetServers(), func(o *topologyv1.Server) bool { return s.remains(o.GetName()) })
	}
	var lost []string
	for _, w := range s.Without.GetWays() {
		counts := !gone[w.GetFrom()] && !gone[w.GetTo()] && verify.Concerns(w, s.remains)
		if counts && moves(w.GetBefore()) && !moves(w.GetAfter()) {
			lost = append(lost, "from "+verify.SourceOf(w)+" to "+w.GetTo())
		}
	}
	for _, x := range s.Without.GetSpaces() {
		if !gone[x.GetFrom()] && verify.Concerns(x, s.remains) && leaves(x.GetBefore()) && !leaves(x.GetAfter()) {
			lost = append(lost, "from "+verify.SourceOf(x)+" to "+verify.SpaceOf(x))
		}
	}
	if len(lost) > mostQueues {
		lost = append(lost[:mostQueues], fmt.Sprintf("and on %d more routes", len(lost)-mostQueues))
	}
	if len(lost) > 0 {
		fail(s.object(), "Mail would have no route "+strings.Join(lost, ", ")+".")
	}
	return slices.Concat(found, s.connectors(), s.substitutes())
}

// connectors warns of those that go down with the stopped nodes.
func (s StopFacts) connectors() []Finding {
	var names []string
	for _, c := range s.Map.GetConnectors() {
		sends := slices.ContainsFunc(c.GetBridgeheads(), func(b *topologyv1.Bridgehead) bool { return b.GetUp() && s.remains(b.GetServer()) })
		remote := c.GetRemoteBridgeheads()
		stopsSender := slices.ContainsFunc(s.Stopped, func(node string) bool { return IsBridgehead(c, node) })
		last := stopsSender && !sends || slices.ContainsFunc(remote, s.stops) && !slices.ContainsFunc(remote, s.remains)
		if last && c.GetUp() && !c.GetDisabled() {
			names = append(names, c.GetName())
		}
	}
	if len(names) == 0 {
		return nil
	}
	whatIf := "postroadctl topology whatif"
	for _, node := range s.Stopped {
		whatIf += " --drain " + shellWord(node)
	}
	return []Finding{{Code: StopRoutes, Result: Warn, Object: s.object(),
		Text:  s.byNumber("The node is the only working bridgehead of ", "These nodes are the only working bridgeheads of ") + strings.Join(names, ", ") + ".",
		Cure:  "This command shows which mail takes another route:",
		Paste: s.byNumber("postroadctl node drain "+shellWord(s.Stopped[0])+" --dry-run", whatIf)}}
}

// remains reports whether a server is another one that carries mail.
func (s StopFacts) remains(name string) bool {
	o, _ := serverOf(s.Map, name)
	return !s.stops(name) && o.GetState() == "up" && o.GetRefusal() == "" && o.GetDrain() != "hard"
}

func moves(w *topologyv1.Way) bool { return w.GetCost() >= 0 && w.GetHeldBy() == "" }

func leaves(e *topologyv1.Exit) bool {
	return slices.Contains([]string{"outbound", "node", "direct"}, e.GetResult()) && !phrase.HeldBy.Begins(e.GetReason())
}

func (s StopFacts) copies(node string) (found []Finding) {
	if verify.Named(s.Nodes, node) == nil {
		return []Finding{Undecided(StopCopies, s.byNumber("The node", node)+" does not answer, so the copies that it keeps are not known.")}
	}
	for _, o := range verify.Named(s.Nodes, node).GetSecondCopy().GetOwners() {
		owner := verify.Named(s.Nodes, o.GetNode()).GetSecondCopy()
		other := slices.ContainsFunc(owner.GetKeepers(), func(k *nodev1.Keeper) bool { return !s.stops(k.GetNode()) && k.GetProblem() == "" })
		f := Finding{Code: StopCopies, Result: Fail, Object: server(o.GetNode()), Cure: "Start or add another node that can keep its copies."}
		switch {
		case !o.GetConnected() && o.GetCopies() > 0:
			f.Text = fmt.Sprintf("%s is away, and %s keeps %s of its mail.", o.GetNode(), node, syntax.CountOf(o.GetCopies(), "second copy", "second copies"))
			f.Cure = "Start that node, or have its mail sent from the copies."
			f.Paste = "postroadctl node takeover " + shellWord(o.GetNode())
		case s.stops(o.GetNode()): // it accepts no more mail, and the check of its own mail counts these copies
			continue
		case o.GetConnected() && verify.Named(s.Nodes, o.GetNode()) == nil:
			f.Result, f.Undecided = Warn, true
			f.Text = o.GetNode() + " does not answer, so it is not known whether it has another keeper."
			f.Cure = "Ask again on that node's host."
		case !o.GetConnected() || other || !verify.WantsCopies(owner):
			continue
		case owner.GetMode() == "require":
			f.Text = o.GetNode() + " requires second copies and has no other keeper, so it would refuse mail."
		default:
			f.Result = Warn
			f.Text = o.GetNode() + " has no other keeper, so it would accept mail without a second copy."
		}
		found = append(found, f)
	}
	return found
}

func (s StopFacts) mail(node string) []Finding {
	n := verify.Named(s.Nodes, node)
	if n == nil {
		return []Finding{{Code: StopMail, Result: Warn, Object: server(node), Text: "The node does not answer, so its queued mail is not known.",
			Cure: "It may have stopped already. If it runs, ask again on its host."}}
	}
	single := n.GetQueued() - n.GetSecondCopy().GetCopied()
	for _, keeper := range s.Stopped {
		for _, o := range verify.Named(s.Nodes, keeper).GetSecondCopy().GetOwners() {
			if o.GetNode() == node {
				single = min(single+o.GetCopies(), n.GetQueued())
			}
		}
	}
	if single <= 0 {
		return nil
	}
	f := Finding{Code: StopMail, Result: Fail, Object: server(node),
		Text: syntax.CountOf(single, "message is queued", "messages are queued") + " on the node without a second copy" +
			s.byNumber("", " on a node that keeps running") + ", and would not move until it runs again.",
		Cure: "Drain the node first.", Paste: "postroadctl node drain " + shellWord(node) + " --wait"}
	self, group := serverOf(s.Map, node)
	if members := verify.ServerNames(group); len(members) > 1 && !slices.ContainsFunc(members, func(name string) bool { return !s.stops(name) }) {
		f.Cure, f.Paste = "Drain its routing group first.", "postroadctl group drain "+shellWord(group.GetName())+" --wait"
	}
	if isDrained(self.GetDrain()) {
		f.Result = Warn
		f.Cure = "The mail is safe on the disk. To see why it is queued, list the queues."
		f.Paste = "postroadctl queue list --node " + shellWord(node)
	}
	return []Finding{f}
}
