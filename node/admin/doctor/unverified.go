package doctor

import (
	"fmt"
	"strings"

	"github.com/postroad/postroad/internal/container"
	"github.com/postroad/postroad/internal/phrase"
	"github.com/postroad/postroad/node/mail/cure"
	"github.com/postroad/postroad/store/directory"
)

// withOptOut gives the finding about a queue the command that turns a verification off, if one that is on by default keeps the mail
// waiting. Only the queue shows that for MX hosts, because no check connects to them.
func (q Queue) withOptOut(f Finding, reason string) Finding {
	domain, byMX := strings.CutSuffix(firstClause(q.GetNextHop()), string(phrase.ByMX))
	switch {
	case phrase.PasswordNeedsVerified.In(reason):
		fix := cure.UnverifiedHost(Place{}, q.GetConnector(), q.VirtualServer)
		f.Cure, f.Paste, f.Remedy = instruction(fix.Steps), fix.Command, nil
		f.InPod = advise(instruction(cure.UnverifiedHost(Place{Kind: container.Pod}, q.GetConnector(), q.VirtualServer).Steps))
	case phrase.OfMTASTS.In(reason) && byMX && q.VirtualServer != "":
		f.Cure = "The hosts do not satisfy the domain's MTA-STS policy. Check that no firewall intercepts or hides TLS, " +
			"and tell the domain's postmaster. Or send the domain's mail without verification"
		f.InPod = advise(f.Cure + ": add " + domain + " to outbound.exemptDomains of the VirtualServer " + q.VirtualServer +
			" in objects in the values of the chart, and run `helm upgrade`.")
		f.Cure += "."
		sender := directory.Key{Kind: directory.KindVirtualServer, Name: q.VirtualServer}
		f.Paste = directory.PatchCommand(sender, fmt.Sprintf("outbound.exemptDomains+=%s", domain))
		f.Remedy = nil
	}
	return f
}

// firstClause leaves out the smart host that may follow the MX hosts in the name of a next hop.
func firstClause(nextHop string) string {
	first, _, _ := strings.Cut(nextHop, ",")
	return first
}
