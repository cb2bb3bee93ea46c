package examine

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/node/admin/verify"
	"github.com/postroad/postroad/node/queue/schedule"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
	"github.com/postroad/postroad/store/directory"
)

// ownExams returns the exams of what the running node knows about itself and its neighbours.
func (n *Node) ownExams() []Exam {
	name := n.Stages.Self.Name
	topology := sync.OnceValue(n.Operator.Topology) // it grows with the organisation, so the exams share it
	known := func(judge func() []doctor.Finding, codes ...string) Exam {
		return Exam{codes, func(context.Context) []doctor.Finding { return judge() }}
	}
	return []Exam{
		known(func() []doctor.Finding {
			return doctor.Resources(n.Host.Data, n.Status().GetPressure(), n.Stages.Spool.Full())
		}, doctor.DiskFull, doctor.Overloaded),
		known(n.slowDisk, doctor.DiskSlow),
		known(n.bindings, doctor.PortTaken),
		known(n.acme, doctor.ACMEFailing),
		known(n.clientUsage, doctor.CertNotForClients),
		{[]string{doctor.PortClosed}, func(ctx context.Context) []doctor.Finding { return n.ports(ctx, topology()) }},
		known(func() []doctor.Finding { return n.caKey(topology()) }, doctor.CAKeyOnHost),
		known(n.etcd, doctor.EtcdUnreachable),
		{[]string{doctor.NameUnresolved}, n.names},
		known(n.oldCertificate, doctor.RenameLeft),
		n.withdrawals(),
		known(n.clones, doctor.NodeCloned),
		known(func() []doctor.Finding { return doctor.Status(n.Status(), n.VirtualServers(name)) }, doctor.StatusCodes()...),
		known(func() []doctor.Finding { return doctor.Objects(n.Operator.Objects(directory.KindVirtualServer, "")) }, doctor.ObjectDegraded),
		known(func() []doctor.Finding { return doctor.Drains(name, topology()) }, doctor.Drained),
		known(n.mailFailing, doctor.MailFailing),
		known(n.failedMail, doctor.MailFailed),
		{[]string{doctor.Badmail}, n.badmail},
		known(n.channels, doctor.NoChannel, doctor.ChannelFails),
		known(n.webhooks, doctor.WebhookUnusable, doctor.WebhookFailing, doctor.WebhookDropped),
		known(n.holds, doctor.ProviderHold),
		known(n.busyClients, doctor.BusyClient),
		known(func() []doctor.Finding { return n.degraded(topology()) }, doctor.LinkDegraded),
		known(func() []doctor.Finding { return n.spares(topology()) }, doctor.SpareRefuses),
		known(func() []doctor.Finding { return n.queues(topology()) }, doctor.MailStalled, doctor.MailFrozen, doctor.MailQuarantined, doctor.OutboundDisabled),
	}
}

func (n *Node) VirtualServers(server string) (objects []string) {
	for _, v := range n.Stages.Catalog.Config().VirtualServersOf(server) {
		objects = append(objects, "VirtualServer/"+v.Name)
	}
	return objects
}

func (n *Node) Mailboxes(server string) (int, error) { return n.Stages.Catalog.Mailboxes(server) }

func (n *Node) bindings() (found []doctor.Finding) {
	for _, f := range n.Stages.Servers.Faults() {
		if f.Binding != "" {
			found = append(found, doctor.CannotListen("VirtualServer/"+f.VirtualServer, f.Field()+" of the virtual server", f.Binding, f.Err.Error()))
		}
	}
	if n.ClosedPorts != nil {
		found = append(found, n.ClosedPorts()...)
	}
	return found
}

func (n *Node) slowDisk() []doctor.Finding {
	if !n.Stages.Spool.DiskSlow() {
		return nil
	}
	return []doctor.Finding{doctor.SlowDisk(n.Host.Name)}
}

func (n *Node) etcd() []doctor.Finding {
	if n.Stages.HearsDirectory() {
		return nil
	}
	f := doctor.EtcdAway(n.Host.Name, doctor.Fail, n.Host.Endpoints, "")
	if conf := n.Stages.Catalog.Config(); !conf.Forwards() && n.mayForwardEtcd(conf) {
		f = f.OfferingForwarding(conf.Organization().Name)
	}
	return []doctor.Finding{f}
}

// mayForwardEtcd reports whether a neighbour could forward to etcd. An etcd with certificates of its own or without TLS is never forwarded.
func (n *Node) mayForwardEtcd(conf *directory.Configuration) bool {
	if n.Host.EtcdTLS != nil || !strings.HasPrefix(cmp.Or(n.Host.Endpoints...), "https://") {
		return false
	}
	return slices.ContainsFunc(conf.Servers(), func(s directory.Server) bool {
		return !directory.Exposed(s.Spec) && !n.Stages.Links.Heard(s.GUID).IsZero()
	})
}

func (n *Node) queues(m *topologyv1.ShowResponse) []doctor.Finding {
	queues := n.Operator.WaitingQueues()
	for i, q := range queues {
		queues[i].DrainedFor = drainedFor(n.Stages.Catalog.Config(), verify.DrainedConnectors(q.Queue), time.Now())
	}
	return doctor.Queues(n.Host.Name, queues, n.Operator.Freezes(), m)
}

// degraded quotes whole replies, which link state has shortened. It copies the map, because the other exams are reading it.
func (n *Node) degraded(m *topologyv1.ShowResponse) []doctor.Finding {
	if slices.ContainsFunc(m.GetConnectors(), (*topologyv1.Connector).GetDegraded) {
		m = proto.CloneOf(m)
		verify.ReasonsOf(n.Operator.LinkState()).CompleteMap(m)
	}
	found := doctor.DegradedLinks(n.Host.Name, m)
	for _, h := range n.Stages.Queues.DeferringHosts() {
		// The connector may have been deleted since, and another may have its name.
		if name, exists := n.Stages.Catalog.Config().ConnectorName(h.Connector); exists {
			found = doctor.WithDeferringHost(found, doctor.DeferringHost{Connector: name, Reply: h.Reply, Messages: h.Messages}, m)
		}
	}
	return found
}

func (n *Node) holds() []doctor.Finding {
	var holds []doctor.Hold
	var spam []doctor.Finding
	for _, a := range n.Stages.Queues.Alarms() {
		if a.Cause == schedule.CauseSpam {
			spam = append(spam, doctor.SpamHeld(n.Host.Name, a.Connector, a.Messages))
			continue
		}
		h := doctor.Hold{
			Connector: a.Connector, Text: a.Text, Cure: a.Cure, Reply: a.Reply, All: a.All, Messages: a.Messages, HandedTo: a.HandedTo,
			Login: a.Login, Command: a.Command, Drainable: a.Drainable, Cause: a.Cause, Stalled: a.Cause == schedule.CauseDefersAll,
			Sender: n.refusedSender(a), Bounced: a.Bounced, FailedOver: a.FailedOverTo != "",
		}
		for _, e := range n.Stages.Table.Exits() {
			if a.Connector == "" && e.Object.Kind == directory.KindVirtualServer {
				h.VirtualServers = append(h.VirtualServers, e.Object.String())
			}
		}
		holds = append(holds, h)
	}
	return append(doctor.Holds(n.Host.Name, holds), spam...)
}

// ports connects to the nodes that this one hands mail to.
func (n *Node) ports(ctx context.Context, m *topologyv1.ShowResponse) (found []doctor.Finding) {
	var mu sync.Mutex
	var dialling sync.WaitGroup
	check, _ := doctor.Lookup(doctor.PortClosed)
	try := func(node, address string, smtp bool) {
		dialling.Go(func() {
			conn, err := n.Stages.Lines.Limiting(n.Stages.Dial, check.Limit)(ctx, address)
			var f doctor.Finding
			switch {
			case err != nil:
				f = doctor.CannotConnect(node, address, smtp, err.Error())
			case !smtp:
				conn.Close()
				return
			case n.Stages.Lines.Greets(ctx, conn, address):
				return
			default:
				f = doctor.NoGreeting(node, address)
			}
			mu.Lock()
			defer mu.Unlock()
			found = append(found, f)
		})
	}
	conf := n.Stages.Catalog.Config()
	self, _ := conf.Server(n.Host.Name)
	remote := n.remoteBridgeheads(conf, m)
	for _, s := range conf.Servers() {
		neighbour := s.Name != self.Name && s.Spec.GetRoutingGroup() == self.Spec.GetRoutingGroup()
		if neighbour {
			try(s.Name, directory.GossipAddress(s.Spec), false)
		}
		if neighbour || slices.Contains(remote, s.Name) {
			try(s.Name, directory.SMTPAddress(s.Spec), true)
		}
	}
	dialling.Wait()
	return found
}

// remoteBridgeheads leaves out connectors with a schedule, whose line may be down on purpose.
func (n *Node) remoteBridgeheads(conf *directory.Configuration, m *topologyv1.ShowResponse) (names []string) {
	for _, c := range m.GetConnectors() {
		k, ok := conf.RoutingGroupConnector(c.GetName())
		if !ok || !doctor.IsBridgehead(c, n.Host.Name) {
			continue
		}
		inService := !c.GetDisabled() && c.GetDrain() != "hard"
		alwaysOpen := cmp.Or(k.Spec.GetSchedule(), directory.ScheduleAlways) == directory.ScheduleAlways
		if inService && alwaysOpen {
			names = append(names, c.GetRemoteBridgeheads()...)
		}
	}
	return names
}
