package simulate

import (
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/linkstate"
	"github.com/postroad/postroad/node/border/mailrule"
	"github.com/postroad/postroad/node/categorize"
	"github.com/postroad/postroad/node/cluster/topo"
	"github.com/postroad/postroad/node/inbound/vserver"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/outbound/resolve"
	"github.com/postroad/postroad/node/pipeline/precheck"
	"github.com/postroad/postroad/node/route"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/routing"
	"github.com/postroad/postroad/store/directory"
)

// Options change what a simulation takes for given.
type Options struct {
	// DNS answers the checks of a session. Without it, those checks are left out.
	DNS *resolve.Resolver
	// Links is link state. Without it, all servers and connectors work.
	Links *linkstate.Table
	// Undrained routes as if all drains had ended.
	Undrained bool
	// PlainHeader shows rewrite rules an unsigned message whose From is its sender. Otherwise the header is unknown.
	PlainHeader bool
	// Scans follows the mail of trusted clients through scanners, and fills [Cluster.ScanLosses].
	Scans bool
}

// Cluster is an organisation with the stages of those servers that mail has met so far.
type Cluster struct {
	// Undecided has the names of the rules that tested something which a message did not tell. They counted as not matching.
	Undecided map[string]bool
	// ScanLosses has what the messages so far have lost at scanners.
	ScanLosses map[ScanLoss]bool

	dir     categorize.Directory
	conf    *directory.Configuration
	options Options
	servers map[directory.GUID]*Server
	// routeOf is nil until a server is needed.
	routeOf func(server mail.GUID) *route.Route
	// doubts are those of the recorded session under way, or nil.
	doubts *[]vserver.Doubt
}

// New prepares a simulation of the directory's present configuration.
func New(dir categorize.Directory, o Options) *Cluster {
	return &Cluster{Undecided: map[string]bool{}, ScanLosses: map[ScanLoss]bool{}, dir: dir, conf: dir.Config(), options: o, servers: map[directory.GUID]*Server{}}
}

// Server has the stages of one node that decide.
type Server struct {
	directory.Server
	Routes *route.Route
	// Rules are those that stop mail here or choose its route.
	Rules []mailrule.Rule

	cluster  *Cluster
	all      []mailrule.Rule // those of other servers too
	group    mail.GUID
	category *categorize.Categorizer

	entrances []*Entrance
	chooser   *directory.Chooser
}

// Entrance is a virtual server.
type Entrance struct {
	directory.VirtualServer
	rehearsal *vserver.Rehearsal
}

// Server returns the stages of a server of the configuration.
func (c *Cluster) Server(guid directory.GUID) *Server {
	if s := c.servers[guid]; s != nil {
		return s
	}
	if c.routeOf == nil {
		c.routeOf = route.OfServers(c.topology(), c.conf)
	}
	s := &Server{cluster: c, category: categorize.New(c.dir, guid), Routes: c.routeOf(guid)}
	s.Server, _ = c.conf.ServerByGUID(guid)
	group, _ := c.conf.Group(s.Spec.GetRoutingGroup())
	s.group = group.GUID
	s.all = mailrule.ReadAll(c.conf, s.Routes.Self)
	s.Rules = slices.DeleteFunc(slices.Clone(s.all), func(r mailrule.Rule) bool {
		return !r.On(s.Name) || r.Effect == mailrule.Journal || r.Over(time.Now())
	})
	c.servers[guid] = s
	return s
}

func (c *Cluster) topology() routing.Topology {
	if c.options.Undrained {
		return topo.AsConfigured(c.conf, mail.GUID{})
	}
	return topo.Build(c.conf, c.options.Links, mail.GUID{}, 1)
}

// Entrances returns the virtual servers. They are built at the first use, because most servers only pass mail on.
func (s *Server) Entrances() []*Entrance {
	if s.chooser != nil {
		return s.entrances
	}
	check := &precheck.Check{
		Category: s.category, Routes: s.Routes, Log: zap.NewNop(),
		Full:  func(*mail.Target, int64) *mail.Outcome { return nil },
		Quota: s.cluster.quotaOf,
	}
	forecast := new(precheck.Forecast) // a simulation has one transaction at a time
	deps := vserver.Deps{
		Self: s.GUID, Directory: s.cluster.dir,
		Precheck: func(e *mail.Envelope, size int64) vserver.Precheck { return check.BeginIn(forecast, e, size) },
	}
	if dns := s.cluster.options.DNS; dns != nil {
		deps.Resolver = dns
	}
	virtual := s.cluster.conf.VirtualServersOf(s.Name)
	s.chooser = directory.NewChooser(virtual)
	for _, v := range virtual {
		s.entrances = append(s.entrances, &Entrance{VirtualServer: v, rehearsal: vserver.Rehearse(v, deps)})
	}
	return s.entrances
}

// localScanner says what a filter returns that calls sendmail on this server. It is zero if there is no such filter.
func (s *Server) localScanner() directoryv1.Scanner {
	for _, user := range s.Spec.GetLocalSenders() {
		if kind := user.GetScanner(); kind != 0 {
			return kind
		}
	}
	return 0
}
