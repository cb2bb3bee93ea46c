package doctor

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/postroad/postroad/internal/phrase"
	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/admin/verify"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

const (
	startMember = "systemctl start postroad-etcd"
	ifGone      = "If the host is gone for good, use `postroadctl directory remove-member`."
	// ifItStops is safe only while the other members have a majority.
	ifItStops = "If it does not come up, `journalctl -u postroad-etcd` says why. If its data is damaged or outdated, stop it, move " +
		"/var/lib/postroad-etcd/member away and start it again; it then fetches the data from the others. "
)

func (c ClusterFacts) etcd(now time.Time) (found []Finding) {
	var down []Finding
	var reasons []string
	causes := []string{server(c.Asked), ClusterCA}
	var hosts []string                      // the Servers whose hosts may have silenced a member
	silences := make(map[phrase.Fault]bool) // the ways in which those hosts are silent
	stopped, ownFault := false, false
	unasked := c.behindClosedPaths()
	for _, m := range c.Members {
		object := memberObject(m)
		fault := phrase.FaultOf(m.GetError())
		if ends := m.GetCertificateExpiresUnixMs(); ends != 0 {
			found = append(found, Certificates([]Certificate{{Object: object, Ends: time.UnixMilli(ends), Renewal: m.GetRenewal()}}, "", now)...)
		} else if fault == phrase.FaultPeerExpired {
			found = append(found, Finding{Code: CertExpired, Result: Fail, Object: object,
				Text: "The member's certificate is refused: " + sentence(m.GetError()), Cure: instruction(verify.CertificateAdvice(fault))})
		}
		if works(m) || slices.Contains(unasked, m) {
			continue
		}
		if m.GetForeign() {
			found = append(found, foreignMember(m))
			reasons = append(reasons, m.GetAddress()+": "+m.GetError())
			causes = append(causes, object)
			continue
		}
		f := Finding{Code: EtcdMemberDown, Result: Fail, Object: object, DependsOn: causes[:2:2],
			Text:  fmt.Sprintf("The member at %s does not work: %s", m.GetAddress(), sentence(m.GetError())),
			Cure:  "The cause is unknown, and the member may be running. Check its host, its disk and the connection to it. " + ifGone,
			InPod: advise(checkPod, inPodLogs, "If its volume is damaged,", joinsAgain)}
		// A host that is dead or cut off silences both. One that refuses the connection has a fault of etcd's own.
		explained := m.GetRole() != ""
		for node, members := range c.Beside {
			silencedWithNode := fault != phrase.FaultRefused && !fault.OfCertificate() && slices.Contains(members, m)
			// A member that answers has lost its leader, which may be on any host that is cut off.
			leaderCutOff := m.GetRole() != "" && c.Paths[node].OfNetwork()
			if silencedWithNode || leaderCutOff {
				f.DependsOn = append(f.DependsOn, server(node))
				hosts = append(hosts, server(node))
				explained = true
				silences[c.Paths[node]] = true
			}
		}
		ownFault = ownFault || !explained
		switch {
		case c.isLate(m):
			f.Text = fmt.Sprintf("The member at %s does not answer in time: %s", m.GetAddress(), sentence(m.GetError()))
			f.Cure = c.lateCure(m)
			if !c.diskStallsBeside(m) { // A slow disk that the node has measured remains the cause.
				f = c.withLoss(f, c.HostOf[m], m.GetError())
			}
			f.DependsOn = append(f.DependsOn, server(c.HostOf[m]))
		case fault.OfCertificate():
			f.Cure = instruction(verify.CertificateAdvice(fault))
			f.Paste = ""
		case fault == phrase.FaultRefused || m.GetName() == "" && m.GetId() != "": // etcd has no name for a member that never ran
			f = f.withStart()
			stopped = true
		default:
			f = c.withLossBetweenMembers(f, m)
		}
		down = append(down, f)
		reasons = append(reasons, m.GetAddress()+": "+m.GetError())
		causes = append(causes, object)
	}
	if !c.Majority && c.mayHaveMajority() {
		const why = "etcd did not confirm a read in time, although enough of its members may be running. Whether it accepts changes is unknown."
		return slices.Concat(found, down, []Finding{Undecided(EtcdDown, why), Undecided(EtcdNoSpareVote, why)})
	}
	if !c.Majority {
		const why = "etcd has no quorum."
		// A host that has been off for days must not hide the crash of another member, or another host that hangs.
		if ownFault || len(silences) > 1 {
			hosts = nil
		}
		f := c.noMajority(reasons, stopped)
		f.DependsOn = union(causes, hosts)
		return append(found, Undecided(EtcdMemberDown, why), Undecided(EtcdNoSpareVote, why), f)
	}
	return slices.Concat(found, down, c.spareVote(causes[2:]))
}

// withStart gives the finding about a stopped member its cure.
func (f Finding) withStart() Finding {
	f.Cure = "Start it on its host, or open its ports. " + ifItStops + ifGone
	f.Paste = startMember
	f.InImage = advise("Start its container, or publish its ports.", inItsLog,
		"If its data is damaged or outdated, "+memberData+"; it then fetches the data from the others.", ifGone)
	return f
}

// noMajority is the finding for etcd as a whole. stopped says that a member is known not to run.
func (c ClusterFacts) noMajority(reasons []string, stopped bool) Finding {
	f := Finding{Code: EtcdDown, Result: Fail, Object: Etcd,
		Text: sentence(fmt.Sprintf("As seen from %s, etcd has lost its quorum. The nodes that run still accept and deliver mail, "+
			"but the configuration cannot be changed. %s", c.Asked, strings.Join(reasons, "; "))),
		Cure: "The cause is unknown, and the members may be running. Check their hosts, their disks, their certificates and the connections to them.",
		InPod: advise("Check that the first three pods run.", inPodLogs,
			"If the volumes of most of them are lost for good, delete their claims and pods; the first pod then restores the newest backup.")}
	if !stopped {
		return c.withLossBetweenMembers(f, c.runningVoters()...)
	}
	const keepData = "Do not move a member's data away while etcd has no quorum. If most members are lost for good, "
	f.Cure = "Start the members on their hosts, or open their ports. " + keepData + "run `postroad recover` on the host with the newest data."
	f.Paste = startMember
	f.InImage = advise("Start the containers of the members, or publish their ports.",
		keepData+"follow \"Recover in a container\" in "+manualInImage+"backup.md.")
	return f
}

func foreignMember(m *directoryv1.Member) Finding {
	return Finding{Code: EtcdForeignMember, Result: Fail, Object: memberObject(m),
		Text:    fmt.Sprintf("The member at %s has lost its data and begun an etcd of its own. The other members still have the configuration.", m.GetAddress()),
		Cure:    "Upgrade its host to this version, and run these commands there. The member then joins the others again:",
		Paste:   "systemctl stop postroad-etcd\nmv /var/lib/postroad-etcd/member /var/lib/postroad-etcd/member.$(date +%s)\n" + startMember,
		InImage: advise("Upgrade its image to this version. Then " + memberData + ". The member then joins the others again."),
		InPod:   advise("Upgrade the chart to this version. If the finding stays, wait until no mail is queued in that pod. Then", joinsAgain)}
}

func (c ClusterFacts) spareVote(down []string) []Finding {
	voters, working := votes(c.Members)
	working += len(c.behindClosedPaths())
	switch {
	case working > voters/2+1:
		return nil
	case voters == 1 && (len(c.Nodes)+len(c.Silent) == 1 || slices.ContainsFunc(c.Members, onLoopback)):
		return []Finding{Skipped(EtcdNoSpareVote, "The whole installation is on one host.")}
	}
	f := Finding{Code: EtcdNoSpareVote, Result: Warn, Object: Etcd, DependsOn: down, Cure: "Bring the other members back before you stop any host.",
		Text:  fmt.Sprintf("etcd works with %d of %s. If one more stops, the configuration cannot be changed.", working, syntax.Count(voters, "voting member")),
		InPod: advise("Set replicas to 3 or more in the values of the chart, and check that the first three pods run.")}
	if working == voters {
		f.Cure = "Run three members on different hosts. `postroadctl node add NAME --etcd` adds a host with a member."
	}
	if voters == 1 {
		f.Text = "Only one host stores the configuration, as the only member of etcd. While that host is down, mail flows, but no setting can be changed."
	}
	if working == 2 && voters == 2 {
		f.Text = "etcd has two voting members, which is no safer than one: if either stops, the configuration cannot be changed."
	}
	return []Finding{f}
}

func memberObject(m *directoryv1.Member) string {
	return Etcd + " " + cmp.Or(m.GetName(), m.GetAddress())
}

func works(m *directoryv1.Member) bool { return m.GetRole() != "" && m.GetError() == "" }

func votes(members []*directoryv1.Member) (voters, working int) {
	for _, m := range members {
		if m.GetRole() == "learner" {
			continue
		}
		voters++
		if works(m) {
			working++
		}
	}
	return voters, working
}

func onLoopback(m *directoryv1.Member) bool {
	at, err := netip.ParseAddrPort(m.GetAddress())
	return err == nil && at.Addr().IsLoopback() || strings.HasPrefix(m.GetAddress(), "localhost:")
}
