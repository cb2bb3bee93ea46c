package milter

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/node/cluster/transport"
	"github.com/postroad/postroad/node/mail"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// How often a filter is probed while it cannot be reached, and while no mail comes.
const (
	probeDown = 2 * time.Second
	probeIdle = time.Minute
)

// Config of a Set.
type Config struct {
	Directory func() *directory.Configuration
	Server    string // this node's name
	Version   string
	// Sender and Recipient give the address for a name that a filter gives without a domain.
	Sender, Recipient func(name string) mail.Address
	// Dial opens connections; nil: the network's.
	Dial   func(ctx context.Context, network, address string) (net.Conn, error)
	Logger *zap.Logger // nil logs nothing
}

// Set has the filters of a node. It is safe for many goroutines. A nil Set has none.
type Set struct {
	c       Config
	results *prometheus.CounterVec
	failing *prometheus.Desc

	mu   sync.Mutex // for making a view
	view atomic.Pointer[view]
}

// view is the filters of one configuration, by the server, virtual server or connector that names them.
type view struct {
	conf    *directory.Configuration
	filters map[directory.GUID][]*Filter
}

// NewSet opens nothing.
func NewSet(c Config) *Set {
	c.Logger = cmp.Or(c.Logger, zap.NewNop())
	if c.Dial == nil {
		c.Dial = (&net.Dialer{KeepAliveConfig: transport.KeepAlive()}).DialContext
	}
	s := &Set{c: c}
	s.results = prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "postroad_milter_results_total", Help: "Milter verdicts on messages, recipients refused by milters, and milter failures.",
	}, []string{"owner", "milter", "result"})
	s.failing = prometheus.NewDesc("postroad_milter_failing", "1 if the milter has failed and has not worked since.", []string{"owner", "milter"}, nil)
	s.view.Store(&view{})
	return s
}

// Of gives the filters that this server, a virtual server or a connector has now.
func (s *Set) Of(owner mail.GUID) []*Filter {
	if s == nil {
		return nil
	}
	return s.current().filters[owner]
}

// current follows the configuration when it is asked, so no mail slips through between a change
// and the news of it. A filter whose settings stay keeps its state.
func (s *Set) current() *view {
	if v := s.view.Load(); v.conf == s.c.Directory() {
		return v
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	old := s.view.Load()
	v := &view{s.c.Directory(), map[directory.GUID][]*Filter{}}
	add := func(guid directory.GUID, owner string, specs []*directoryv1.Milter) {
		for _, spec := range specs {
			f := newFilter(s, owner, spec)
			for _, known := range old.filters[guid] {
				if known.owner == owner && proto.Equal(known.spec, spec) {
					f = known
				}
			}
			v.filters[guid] = append(v.filters[guid], f)
		}
	}
	for _, e := range v.conf.VirtualServersOf(s.c.Server) {
		add(e.GUID, directory.KindVirtualServer+"/"+e.Name, e.Spec.GetMilters())
	}
	if e, ok := v.conf.Server(s.c.Server); ok {
		add(e.GUID, directory.KindServer+"/"+e.Name, e.Spec.GetLocalMilters())
	}
	for _, e := range v.conf.SMTPConnectors() {
		add(e.GUID, directory.KindSMTPConnector+"/"+e.Name, e.Spec.GetMilters())
	}
	for _, e := range v.conf.ForeignConnectors() {
		add(e.GUID, directory.KindForeignConnector+"/"+e.Name, e.Spec.GetMilters())
	}
	s.view.Store(v)
	return v
}

// Faults says which filters fail, of a virtual server and of the connectors that it sends for, and
// when the last of them began to. The filters for local mail count for the server's default sender.
func (s *Set) Faults(virtualServer string) (reasons []string, since time.Time) {
	if s == nil {
		return nil, since
	}
	v := s.current()
	for guid, filters := range v.filters {
		of := ""
		by, inbound := v.conf.VirtualServerByGUID(guid)
		if !inbound {
			by, _ = v.conf.SendsOver(guid, s.c.Server)
			of = " of " + filters[0].owner
		}
		for _, f := range filters {
			if fault := f.fault.Load(); fault != nil && by.Name == virtualServer {
				reasons = append(reasons, fmt.Sprintf("milter %s%s: %v", f.name, of, fault))
				if fault.since.After(since) {
					since = fault.since
				}
			}
		}
	}
	slices.Sort(reasons)
	return reasons, since
}

// Run probes filters until ctx ends, so that their state is known without mail. Those of a
// connector are left alone until they fail: this node may never send over it.
func (s *Set) Run(ctx context.Context) {
	var probes sync.WaitGroup
	defer probes.Wait()
	pace.Every(ctx, probeDown, func() {
		v := s.current()
		for guid, filters := range v.filters {
			e, inbound := v.conf.VirtualServerByGUID(guid)
			if e.Spec.GetState() == directoryv1.RunState_RUN_STATE_STOPPED {
				continue
			}
			for _, f := range filters {
				due := f.fault.Load().unreachable() || inbound && time.Since(time.Unix(f.seen.Load(), 0)) >= probeIdle
				if due && f.probing.CompareAndSwap(false, true) {
					probes.Go(func() { f.probe(ctx) })
				}
			}
		}
	})
}

func (s *Set) Describe(ch chan<- *prometheus.Desc) {
	s.results.Describe(ch)
	ch <- s.failing
}

func (s *Set) Collect(ch chan<- prometheus.Metric) {
	s.results.Collect(ch)
	for _, filters := range s.current().filters {
		for _, f := range filters {
			failing := 0.0
			if f.fault.Load() != nil {
				failing = 1
			}
			ch <- prometheus.MustNewConstMetric(s.failing, prometheus.GaugeValue, failing, f.owner, f.name)
		}
	}
}
