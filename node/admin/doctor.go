package admin

import (
	"context"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/internal/container"
	"github.com/postroad/postroad/internal/phrase"
	"github.com/postroad/postroad/node/admin/doctor"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
	"github.com/postroad/postroad/store/directory"
)

// Examiner gathers the facts of this node for doctor.
type Examiner interface {
	// Examine runs the node's checks with these codes, or all of them if there is no code.
	Examine(ctx context.Context, codes []string) []*doctorv1.Finding
	// Standing returns what the node knows of its smart hosts from earlier sessions.
	Standing(ctx context.Context) []*doctorv1.Finding
	// Codes returns the codes of the checks that Examine can run.
	Codes() []string
	// HiddenHosts runs the check doctor.HostHidden. caller names the node that asks, or is empty.
	HiddenHosts(ctx context.Context, caller string) []*doctorv1.Finding
	// VirtualServers returns the objects of a server, as "VirtualServer/NAME".
	VirtualServers(server string) []string
	// Mailboxes counts those whose home is that server.
	Mailboxes(server string) (int, error)
}

type doctorService struct {
	doctorv1.UnimplementedDoctorServiceServer
	s *Server
}

// Examine runs the checks of this node, and on request those of all nodes and of the cluster.
func (d *doctorService) Examine(ctx context.Context, req *doctorv1.ExamineRequest) (*doctorv1.ExamineResponse, error) {
	if err := doctor.Known(req.GetChecks()); err != nil && !d.s.fromNode(ctx) { // a newer node may know more checks
		return nil, status.Error(codes.InvalidArgument, err.Error())
	}
	if req.GetAllQuickChecks() {
		req.Checks = doctor.QuickCodes()
	}
	resp := d.unfolded(ctx, req)
	if d.s.cfg.Notices != nil && req.GetAllNodes() {
		open := unanswered(d.s.cfg.Notices.Failures(), resp)
		resp.Findings = append(resp.Findings, doctor.BeyondQuick(req.GetChecks(), open)...)
	}
	resp.Findings = doctor.Fold(resp.Findings)
	if !d.s.fromNode(ctx) { // the asking node does this for all answers
		d.heedMountedFiles(ctx, resp.Findings)
	}
	for _, f := range resp.Findings {
		if d.s.cfg.Notices != nil && f.GetResult() >= doctor.Warn {
			f.Silence = d.s.cfg.Notices.SilenceOf(f)
		}
	}
	if wantsBrief(ctx) {
		resp.Findings = shorten(ctx, req.GetChecks(), resp.Findings)
	}
	resp.EndedUnixMs = time.Now().UnixMilli()
	return resp, nil
}

// heedMountedFiles keeps cures from advising a command that would be refused.
func (d *doctorService) heedMountedFiles(ctx context.Context, findings []*doctorv1.Finding) {
	ctx, cancel := context.WithTimeout(ctx, 500*time.Millisecond) // little of the command's time may be left
	defer cancel()
	for _, f := range findings {
		key, patches := doctor.PatchedObject(f)
		if !patches {
			continue
		}
		// Without an answer the command stays, and its refusal names the file.
		if file, _ := d.s.cfg.Directory.File(ctx, key); file.GetMounted() {
			doctor.InMountedFile(container.Here(), f, file.GetName())
		}
	}
}

// unfolded returns the findings as each node gave them.
func (d *doctorService) unfolded(ctx context.Context, req *doctorv1.ExamineRequest) *doctorv1.ExamineResponse {
	resp := &doctorv1.ExamineResponse{BeganUnixMs: time.Now().UnixMilli(), Node: d.s.cfg.Node.Status().GetName()}
	own := make(chan []*doctorv1.Finding, 1)
	go func() { own <- append(d.ownFindings(ctx, resp.GetNode(), req), d.unasked(ctx, req.GetChecks())...) }()
	resp.Examined = []string{resp.GetNode()}
	var answers map[string]examined
	if req.GetAllNodes() {
		var facts doctor.ClusterFacts
		facts, answers = d.gather(ctx, resp.GetNode(), req.GetChecks())
		mine := <-own
		facts.Hidden = doctor.HiddenNodes(mine)
		for _, a := range answers {
			facts.Hidden = append(facts.Hidden, doctor.HiddenNodes(a.GetFindings())...)
		}
		judged := facts.Judge(time.Now())
		resp.Findings = slices.Clone(mine)
		// A node adds the failures that it remembers, and another node need not have any.
		asked := slices.DeleteFunc(slices.Clone(mine), func(f *doctorv1.Finding) bool {
			return !selects(req.GetChecks(), f.GetCode())
		})
		for name, a := range answers {
			if !a.brief {
				resp.Findings = append(resp.Findings, doctor.NotRun(name, asked, a.GetFindings())...)
			}
			resp.Examined = append(resp.Examined, name)
			resp.Findings = append(resp.Findings, facts.Confine(name, a.GetFindings(), mine, judged)...)
		}
		slices.Sort(resp.Examined)
		resp.Missing = maps.Clone(facts.Silent)
		maps.Copy(resp.Missing, facts.Unchecked)
		doctor.NotEverywhere(resp.Findings, resp.Missing)
		// The statuses of all nodes together say more than each node knows alone.
		resp.Findings = slices.DeleteFunc(resp.Findings, func(f *doctorv1.Finding) bool {
			return slices.Contains(doctor.StatusCodes(), f.GetCode()) && !doctor.Unknown(f) || doctor.IsGroupDrain(f)
		})
		for _, f := range judged {
			if selects(req.GetChecks(), f.GetCode()) {
				resp.Findings = append(resp.Findings, f)
			}
		}
		resp.Findings = facts.MarkDrainedGroups(doctor.ExcuseNewHosts(resp.Findings, facts.Map))
	} else if d.s.fromNode(ctx) { // The asking node knows the new hosts.
		resp.Findings = <-own
	} else {
		resp.Findings = d.s.excuseAlone(ctx, <-own)
	}
	d.addOutcomes(req, resp, answers)
	return resp
}

// selects reports whether a request for these checks includes the one with that code.
func selects(checks []string, code string) bool {
	return len(checks) == 0 || slices.Contains(checks, code)
}

// gather asks etcd and the other nodes. A node that gives no status is not asked for its checks,
// which would cost their whole time limit. Facts that cost many octets are gathered only for the checks that need them.
func (d *doctorService) gather(ctx context.Context, self string, checks []string) (doctor.ClusterFacts, map[string]examined) {
	c := doctor.ClusterFacts{Asked: self, At: container.Here(),
		Clocks: map[string]doctor.Offset{self: {}}, VirtualServers: make(map[string][]string)}
	if objs, _, _, err := d.s.cfg.Catalog.Objects(directory.KindOrganization, ""); err == nil && len(objs) > 0 {
		c.Organization = objs[0]
	}
	c.Servers = d.s.serverObjects()
	c.Objects = d.s.cfg.Catalog.Configured()
	statuses := beginRollCall(func() ([]*nodev1.StatusResponse, map[string]string) {
		return d.s.askStatuses(ctx, &nodev1.StatusRequest{Vocabulary: selects(checks, doctor.FilterIgnored)}, nil)
	})
	etcd := d.s.askEtcd(ctx)
	paths := sync.OnceValue(func() map[string]phrase.Fault {
		_, silent := statuses()
		// A forwarded path that answers is sound, and a probe would cost each forwarder a handshake.
		return d.s.pathFaults(ctx, slices.DeleteFunc(d.s.joinedPeers(ctx), func(n Peer) bool {
			return silent[n.Name] == "" && d.s.peers.paths.Via(n.Name) != ""
		}))
	})
	var beside sync.WaitGroup
	beside.Go(func() { c.Members, c.Majority = etcd() })
	beside.Go(func() {
		if _, silent := statuses(); len(silent) > 0 {
			paths()
		}
	})
	if selects(checks, doctor.PathMTU) {
		beside.Go(func() { paths() })
	}
	beside.Go(func() {
		_, c.Validated = (&linkStateService{s: d.s, node: d.s.cfg.Node}).validate(ctx, statuses, etcd, selects(checks, doctor.LoadUneven))
	})
	if selects(checks, doctor.SingleExit) || selects(checks, doctor.SingleHub) {
		beside.Go(func() { c.SinglePoints = d.s.cfg.Node.SinglePoints() })
	}
	c.Nodes, c.Silent = statuses()
	if len(c.Silent) > 0 {
		beside.Go(func() { c.Traffic = d.trafficFor(ctx, self, c.Servers, c.Silent) })
	}
	answers, unchecked := allBut(patient(ctx, examinedWithin), d.s.peers, c.Silent, examining(d.checksOfPeers(ctx, checks)))
	beside.Wait()
	c.Unchecked = unchecked
	c.Forwarded = slices.DeleteFunc(sortedNames(c.Silent), func(name string) bool { return d.s.peers.paths.Via(name) == "" })
	if selects(checks, doctor.PathMTU) || c.LacksAnswers() {
		c.Paths = paths()
		c.Paths = witnessedPaths(c)
	}
	c.Map = d.s.markedMap(ctx)
	c.Beside = make(map[string][]*directoryv1.Member)
	lookups, cancel := context.WithTimeout(ctx, 500*time.Millisecond) // little of the command's time may be left
	defer cancel()
	hosts := soleHosts(c.Map)
	for name, fault := range c.Paths {
		if _, silent := c.Silent[name]; silent || fault.OfNetwork() {
			c.Beside[name] = membersBeside(lookups, name, hosts[name], c.Members)
		}
	}
	c.HostOf = hostsOfSilent(lookups, c.Map, c.Members)
	c.Lossy = probeEach(ctx, d.s, d.s.peers.among(c.LossSuspects()), d.s.peers.paths.Lossy)
	for name, a := range answers {
		c.Clocks[name] = a.clock
	}
	for _, n := range c.Nodes {
		c.VirtualServers[n.GetName()] = d.s.cfg.Examiner.VirtualServers(n.GetName())
	}
	return c, answers
}

// serverObjects returns none if the catalog cannot be read. Their checks then find nothing.
func (s *Server) serverObjects() []*directoryv1.Object {
	servers, _, _, _ := s.cfg.Catalog.Objects(directory.KindServer, "")
	return servers
}

// trafficFor asks the witnesses of the silent nodes. It asks all nodes that answer if their neighbours can change the verdict.
func (d *doctorService) trafficFor(ctx context.Context, self string, servers []*directoryv1.Object, silent map[string]string) []*topologyv1.TrafficResponse {
	facts := doctor.ClusterFacts{Asked: self, Servers: servers, Silent: silent, Map: d.s.cfg.Node.Topology()}
	probes := make(map[string][]string)
	if facts.NeedsTraffic() {
		probes[self] = nil
		for _, n := range d.s.peers.list() {
			if _, skipped := silent[n.Name]; !skipped {
				probes[n.Name] = nil
			}
		}
	}
	maps.Copy(probes, facts.Witnesses())
	return d.s.askRecords(ctx, probes)
}

// MayStop supposes that some nodes are gone, and judges what would be left.
func (d *doctorService) MayStop(ctx context.Context, req *doctorv1.MayStopRequest) (*doctorv1.MayStopResponse, error) {
	var names, warnings []string
	for _, typed := range doctor.SplitNodes(req.GetNode()) {
		servers, err := d.s.serversMeant(typed)
		if err != nil {
			return nil, err
		}
		if len(servers) == 0 {
			return nil, status.Errorf(codes.NotFound, "no node is called %q, nor is a routing group; `postroadctl node list` shows them", typed)
		}
		if _, isServer := d.s.known(typed, directory.KindServer); isServer {
			warnings = append(warnings, d.s.otherMeanings(typed, "server")...)
		}
		for _, name := range servers {
			if !slices.Contains(names, name) {
				names = append(names, name)
			}
		}
	}
	facts, missing, err := d.s.stopFacts(ctx, names)
	if err != nil {
		return nil, err
	}
	resp := &doctorv1.MayStopResponse{Node: doctor.JoinNodes(names), Findings: facts.Judge(), Missing: missing, Members: facts.Beside, Warnings: warnings}
	resp.MayStop = doctor.Failed(resp.GetFindings()) == nil
	return resp, nil
}

// stopFacts gathers what would be left without some servers. missing has the nodes that did not answer.
func (s *Server) stopFacts(ctx context.Context, names []string) (facts doctor.StopFacts, missing map[string]string, err error) {
	if err := s.hasMailboxes(); err != nil {
		return facts, nil, err
	}
	members := s.members(ctx)
	facts = doctor.StopFacts{Stopped: names, Map: s.cfg.Node.Topology(), Mailboxes: map[string]int{}}
	var beside sync.WaitGroup
	probes := facts.Probes()
	beside.Go(func() { facts.Records = s.askRecords(ctx, probes) })
	facts.Nodes, missing = s.statuses(ctx)
	beside.Wait()
	facts.Members = members()
	without := &topologyv1.WhatIfRequest{Down: facts.LostConnectors()}
	hosts := soleHosts(facts.Map)
	for _, name := range names {
		without.Drains = append(without.Drains, &topologyv1.NewDrain{Name: name})
		if facts.Mailboxes[name], err = s.cfg.Examiner.Mailboxes(name); err != nil {
			return facts, nil, status.Error(codes.Internal, err.Error())
		}
		facts.Beside = append(facts.Beside, membersBeside(ctx, name, hosts[name], facts.Members)...)
	}
	if facts.Without, err = s.cfg.Node.WhatIf(without, nil); err != nil {
		return facts, nil, status.Error(codes.Internal, err.Error())
	}
	return facts, missing, nil
}

// hasMailboxes refuses on a node that does not know where the mailboxes are.
func (s *Server) hasMailboxes() error {
	if s.hasDetails() != nil {
		return status.Error(codes.FailedPrecondition, "this server has hashedRecipients, so it does not know the mailboxes of other nodes; ask a node inside")
	}
	return nil
}

// hostsOfSilent names, for each member of etcd that did not answer, the node on the same host.
func hostsOfSilent(ctx context.Context, m *topologyv1.ShowResponse, members []*directoryv1.Member) map[*directoryv1.Member]string {
	silent := slices.DeleteFunc(slices.Clone(members), func(member *directoryv1.Member) bool { return member.GetRole() != "" })
	hosts, hostOfNode := make(map[*directoryv1.Member]string), soleHosts(m)
	for _, g := range m.GetGroups() {
		for _, s := range g.GetServers() {
			if len(hosts) == len(silent) {
				return hosts
			}
			for _, member := range membersBeside(ctx, s.GetName(), hostOfNode[s.GetName()], silent) {
				hosts[member] = s.GetName()
			}
		}
	}
	return hosts
}

// soleHosts has the host of each node's SMTP address. It omits an address that several nodes have, as in a demo, because that
// tells nothing about hosts.
func soleHosts(m *topologyv1.ShowResponse) map[string]string {
	hosts, nodesAt := make(map[string]string), make(map[string]int)
	for _, g := range m.GetGroups() {
		for _, s := range g.GetServers() {
			host, _, _ := net.SplitHostPort(s.GetSmtpAddress())
			hosts[s.GetName()] = host
			nodesAt[host]++
		}
	}
	maps.DeleteFunc(hosts, func(_, host string) bool { return nodesAt[host] > 1 })
	return hosts
}

// membersBeside returns the members of etcd that have the name of a node or the address of its host, which may be empty.
func membersBeside(ctx context.Context, node, host string, members []*directoryv1.Member) []*directoryv1.Member {
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	hostOf := func(address string) string { host, _, _ := net.SplitHostPort(address); return host }
	addresses := func(host string) []string {
		found, _ := net.DefaultResolver.LookupHost(ctx, host) // without DNS, names are still compared
		return append(found, host)
	}
	var own []string
	if host != "" {
		own = addresses(host)
	}
	return slices.DeleteFunc(slices.Clone(members), func(e *directoryv1.Member) bool {
		return e.GetName() != node && !slices.ContainsFunc(addresses(hostOf(e.GetAddress())), func(a string) bool { return slices.Contains(own, a) })
	})
}
