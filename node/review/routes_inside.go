package review

import (
	"slices"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/simulate"
	"github.com/postroad/postroad/store/directory"
)

// A thousand routing groups have a million routes between them, which are too many to follow server by server. The table of the
// first server shows for nearly all of them that nothing is lost.

// groupTargets has a mailbox in each routing group.
func groupTargets(servers []directory.Server) (targets []probeTarget) {
	seen := map[string]bool{}
	for _, s := range servers {
		if group := s.Spec.GetRoutingGroup(); !seen[group] {
			seen[group] = true
			to := mail.Target{Address: mail.Address{Local: unknownLocalPart, Domain: anyDomain}, Destination: mail.Destination{Place: mail.PlaceServer, Server: s.GUID}}
			targets = append(targets, probeTarget{to, "the routing group " + group})
		}
	}
	return targets
}

// atRisk returns the mailboxes to which a server may lose its route, during the outage or after it.
func (c *comparison) atRisk(from directory.GUID, mailboxes []probeTarget) (risky []*probeTarget) {
	situations := [][2]*simulate.Server{{c.before.cluster.Server(from), c.after.cluster.Server(from)}}
	if c.outage.concerns(from) {
		situations = append(situations, [2]*simulate.Server{c.before.live.Server(from), c.after.live.Server(from)})
	}
	for i := range mailboxes {
		mayLose := func(s [2]*simulate.Server) bool { return mayLoseRoute(s[0], s[1], mailboxes[i].Destination.Server) }
		if slices.ContainsFunc(situations, mayLose) {
			risky = append(risky, &mailboxes[i])
		}
	}
	return risky
}

// mayLoseRoute is false only if [comparison.routeEffect] certainly finds nothing for the mail to a server. Whether that server
// takes mail is the same on both sides.
func mayLoseRoute(before, after *simulate.Server, to directory.GUID) bool {
	is := after.Routes.ProspectOf(to, nil)
	// Mail passes at most two servers in each routing group.
	if is.Arrives() && 2*is.Hops+1 <= simulate.MaxServers {
		return false
	}
	was := before.Routes.ProspectOf(to, nil)
	mayHaveArrived := was.Hops >= 0 && (was.Hops <= simulate.MaxServers || was.Uncertain)
	if is.Hops < 0 {
		return mayHaveArrived || is.Uncertain
	}
	return is.Uncertain || mayHaveArrived && is.Hops > was.Hops
}
