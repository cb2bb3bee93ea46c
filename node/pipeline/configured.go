package pipeline

import (
	"go.uber.org/zap"

	"github.com/postroad/postroad/linkstate"
	"github.com/postroad/postroad/node/cluster/gossip"
	"github.com/postroad/postroad/node/cluster/topo"
	"github.com/postroad/postroad/node/mail"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// configured applies a new configuration: neighbours, failure detection, drains, mail rules,
// retry and connection limits, virtual servers.
func (p *Pipeline) configured(conf *directory.Configuration) {
	self := p.member.guid()
	if _, here := conf.ServerByGUID(self); !here && conf.HasOrganization() {
		p.Logger.Warn("server_not_in_directory", zap.Int64("directory_revision", conf.Revision()), zap.String("cure",
			"neighbours ignore this node now; stop it when its queues are empty, or apply its Server object again"))
	}
	members, timings, addresses := topo.Members(conf, self)
	p.Links.SetCarriers(carriers(conf, self))
	p.Links.SetMembers(members, timings, addresses)
	p.drained.log(conf, p.Logger.Named("routing"))
	p.Links.SetDrain(ownDrain(conf, self))
	p.Webhooks.Configure(conf)
	p.Rules.applyRules(conf, p.Queues)
	p.Queues.SetSenders(sendersOf(conf, p.Self.Name))
	p.Copies.Configure(conf)
	p.Servers.Update()
	p.Proofs.Reconfigured()
	p.Table.Outdated()
}

// carriers says how link state travels to each peer.
func carriers(conf *directory.Configuration, self mail.GUID) map[mail.GUID]gossip.Carrier {
	all := make(map[mail.GUID]gossip.Carrier)
	for peer, c := range topo.Carriers(conf, self) {
		switch c {
		case directoryv1.LinkStateCarrier_LINK_STATE_CARRIER_SMTP:
			all[peer] = gossip.CarrierSMTP
		case directoryv1.LinkStateCarrier_LINK_STATE_CARRIER_GRPC:
			all[peer] = gossip.CarrierGRPC
		default:
			all[peer] = gossip.CarrierAuto
		}
	}
	return all
}

// drainable names an object that can be drained.
type drainable struct{ kind, name string }

type drainState struct {
	mode directoryv1.DrainMode
	by   string
	why  string
}

// spec is the part that all drainable specs share.
type spec interface {
	GetDrain() directoryv1.DrainMode
	GetDrainNote() *directoryv1.DrainNote
}

// drainsOf lists the objects that are drained.
func drainsOf(conf *directory.Configuration) drains {
	all := make(drains)
	note := func(kind, name string, s spec) {
		if s.GetDrain() != directoryv1.DrainMode_DRAIN_MODE_UNSPECIFIED {
			all[drainable{kind, name}] = drainState{s.GetDrain(), s.GetDrainNote().GetBy(), s.GetDrainNote().GetReason()}
		}
	}
	for _, g := range conf.Groups() {
		note(directory.KindRoutingGroup, g.Name, g.Spec)
	}
	for _, s := range conf.Servers() {
		note(directory.KindServer, s.Name, s.Spec)
	}
	for _, c := range conf.RoutingGroupConnectors() {
		note(directory.KindRoutingGroupConnector, c.Name, c.Spec)
	}
	for _, c := range conf.SMTPConnectors() {
		note(directory.KindSMTPConnector, c.Name, c.Spec)
	}
	for _, c := range conf.ForeignConnectors() {
		note(directory.KindForeignConnector, c.Name, c.Spec)
	}
	return all
}

// drains are the drained objects that the log knows of.
type drains map[drainable]drainState

// log reports what has changed since the last configuration.
func (d *drains) log(conf *directory.Configuration, log *zap.Logger) {
	now := drainsOf(conf)
	for k, s := range now {
		if was := (*d)[k]; was != s {
			log.Info("drain_changed", zap.String("kind", k.kind), zap.String("name", k.name), zap.String("drain", directory.DrainWord(s.mode)),
				zap.String("was", directory.DrainWord(was.mode)), zap.String("by", s.by), zap.String("reason", s.why))
		}
	}
	for k, was := range *d {
		if _, still := now[k]; !still {
			log.Info("drain_changed", zap.String("kind", k.kind), zap.String("name", k.name),
				zap.String("drain", directory.DrainWord(0)), zap.String("was", directory.DrainWord(was.mode)))
		}
	}
	*d = now
}

// ownDrain is the drain state of this server. It travels with the link state too, so that
// nodes learn of it while etcd is away.
func ownDrain(conf *directory.Configuration, self [16]byte) linkstate.Drain {
	s, _ := conf.ServerByGUID(self)
	switch conf.DrainOf(s) {
	case directoryv1.DrainMode_DRAIN_MODE_SOFT:
		return linkstate.DrainSoft
	case directoryv1.DrainMode_DRAIN_MODE_HARD:
		return linkstate.DrainHard
	}
	return linkstate.DrainNone
}
