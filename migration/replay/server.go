package replay

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/border/mailrule"
	"github.com/postroad/postroad/node/inbound/vserver"
	"github.com/postroad/postroad/node/outbound/resolve"
	"github.com/postroad/postroad/node/simulate"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// cluster is an organisation with those servers at which mail has come in so far.
type cluster struct {
	*Organization
	simulated *simulate.Cluster
	servers   map[directory.GUID]*server
	dns       *resolve.Resolver // nil: nobody may be asked
	logins    *logins
}

// server is a simulated node with what a replay notes of it.
type server struct {
	*simulate.Server
	cluster   *cluster
	entrances []*entrance
	// doors are the different bindings. The first is the one for clients whose port is not known.
	doors []netip.AddrPort
}

// entrance is a virtual server.
type entrance struct {
	directory.VirtualServer
	messages int64 // that it has met
}

func (c *cluster) server(guid directory.GUID) *server {
	if s := c.servers[guid]; s != nil {
		return s
	}
	s := &server{Server: c.simulated.Server(guid), cluster: c}
	for _, e := range s.Entrances() {
		s.entrances = append(s.entrances, &entrance{VirtualServer: e.VirtualServer})
		for _, b := range directory.Bindings(e.Spec) {
			if door := directory.ParseBinding(b); !slices.Contains(s.doors, door) {
				s.doors = append(s.doors, door)
			}
		}
	}
	slices.SortStableFunc(s.doors, func(a, b netip.AddrPort) int { return cmp.Compare(unusual(a), unusual(b)) })
	c.servers[guid] = s
	return s
}

// unusual ranks a binding by how unlikely it is to be that of a client whose port is not known.
func unusual(door netip.AddrPort) int {
	switch {
	case door.Port() == directory.PortSMTP && !door.Addr().IsLoopback():
		return 0
	case isSubmission(door):
		return 2
	}
	return 1
}

func isSubmission(door netip.AddrPort) bool { return door.Port() == 587 || door.Port() == 465 }

// door is the binding for a port, or the usual one for port 0.
func (s *server) door(port int) netip.AddrPort {
	for _, d := range s.doors {
		if port == 0 || int(d.Port()) == port {
			return d
		}
	}
	return netip.AddrPortFrom(netip.Addr{}, uint16(cmp.Or(port, directory.PortSMTP)))
}

// needsContent says whether a rule asks for something that only the content tells.
func needsContent(r mailrule.Rule) bool {
	return slices.ContainsFunc(r.Filter.Comparisons(), func(c filter.Compare) bool {
		return c.Field == filter.Header || c.Field == filter.MessageID || c.Field == filter.Authentication
	})
}

// readsContent says whether something judges the content of the messages that e takes.
func (s *server) readsContent(e *entrance) bool {
	return e != nil && (len(e.Spec.GetMilters()) > 0 || directory.AuthenticatesSenders(e.Spec)) || e.hasCheck(directory.ReadsContent) ||
		slices.ContainsFunc(s.Rules, needsContent)
}

func callsOut(k *directoryv1.Check) bool {
	return slices.ContainsFunc(k.GetRefuse(), directory.NeedsCallout)
}

func readsReverseName(k *directoryv1.Check) bool { return directory.Compares(k, filter.ReverseName) }

func testsPregreet(k *directoryv1.Check) bool {
	return slices.Contains(k.GetRefuse(), directoryv1.Defect_DEFECT_PREGREET)
}

// asksBlockList says whether a check refuses mail for a listing in DNS.
func asksBlockList(k *directoryv1.Check) bool { return k.GetZone() != "" || len(k.GetZones()) > 0 }

// hasCheck says whether the virtual server has a check of some kind that can refuse mail.
func (e *entrance) hasCheck(kind func(*directoryv1.Check) bool) bool {
	return e != nil && slices.ContainsFunc(e.Spec.GetChecks(), func(k *directoryv1.Check) bool { return !k.GetDryRun() && kind(k) })
}

// unchecked lists the checks of a virtual server that a replay cannot make.
func (e *entrance) unchecked(dns bool) (list []string) {
	add := func(has bool, what, why string) {
		if has {
			list = append(list, fmt.Sprintf("The %s of VirtualServer/%s: %s.", what, e.Name, why))
		}
	}
	const needsDNS, needsContent = "add --dns", "a log has no content"
	add(!dns && len(e.Spec.GetBlockLists().GetLists()) > 0, "block lists", needsDNS)
	add(!dns && e.Spec.GetSenderPolicy().GetRefuseNullMx(), "check for a null MX", needsDNS)
	add(!dns && vserver.ChecksNeedDNS(e.Spec), "checks of names in DNS", needsDNS)
	add(e.hasCheck(func(k *directoryv1.Check) bool { return k.GetPolicyService() != nil }), "policy services", "they would remember the questions")
	add(e.hasCheck(directory.ReadsContent), "checks of attachments and body lines", needsContent)
	add(e.hasCheck(callsOut), "address verification", "a replay asks no mail server")
	add(e.hasCheck(testsPregreet), "pregreet test", "a log does not tell when a client spoke")
	add(len(e.Spec.GetMilters()) > 0, "milters", needsContent)
	add(directory.AuthenticatesSenders(e.Spec), "checks of SPF, DKIM and DMARC", needsContent)
	add(len(e.Spec.GetRateLimits()) > 0, "rate limits", "try them out with dryRun")
	return list
}
