package node

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"runtime/debug"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/internal/container"
	"github.com/postroad/postroad/node/authority/trustsync"
	"github.com/postroad/postroad/node/cluster/reach"
	"github.com/postroad/postroad/node/observe/pressure"
	"github.com/postroad/postroad/node/observe/track"
	"github.com/postroad/postroad/node/queue"
	"github.com/postroad/postroad/store/catalog"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/etcd"
	"github.com/postroad/postroad/store/spool"
)

func (n *Node) openSpool(p *parts, o *observatory) (*spool.Spool, error) {
	s, err := spool.Open(filepath.Join(n.cfg.Data, "spool"), spool.Options{
		Logger: n.log.Named("spool"), MinFree: uint64(n.cfg.MinFree), Recipients: queue.Recipients, FS: n.deps.Disk, DiskTimeout: n.diskTimeout,
		LowOnSpace: n.lowOnSpace,
	}.ForMemory(pressure.MemoryLimit()))
	if err != nil {
		return nil, err
	}
	n.spool.Store(s)
	p.add("spool", func() { n.closed("spool", s.Close()) })
	p.run("spool", func(ctx context.Context) error {
		select {
		case <-ctx.Done():
			return nil
		case <-s.Failed():
			return fmt.Errorf("%w; the node must be started again (nothing acknowledged is lost)", s.Err())
		}
	})
	o.ledger = &accountant{node: n.cfg.Name, log: n.log.Named("ledger"), book: s}
	o.registry.MustRegister(o.ledger)
	p.run("ledger", o.ledger.run)
	n.reached("spool")
	return s, nil
}

func (n *Node) openCatalog(p *parts) (*catalog.Catalog, error) {
	c, err := catalog.Open(filepath.Join(n.cfg.Data, "catalog"), catalog.Options{Logger: n.log.Named("catalog"), Patience: n.etcdPatience})
	if err != nil {
		return nil, err
	}
	p.add("catalog", func() { n.closed("catalog", c.Close()) })
	n.reached("catalog")
	return c, nil
}

func (n *Node) openTracking(p *parts, o *observatory, c *catalog.Catalog) (*track.Log, error) {
	t, err := track.New(track.Config{Dir: filepath.Join(n.cfg.Data, "tracking"), Watcher: n.top.Count, Metrics: o.registry, Logger: n.log.Named("tracking")})
	if err != nil {
		return nil, err
	}
	p.add("tracking", func() { n.closed("tracking", t.Close()) })
	p.add("retention of tracking", c.Subscribe(func(conf *directory.Configuration) {
		set := conf.Organization().Spec.GetTracking()
		t.SetRetention(set.GetMaxAge().AsDuration(), set.GetMaxSize())
	}))
	n.reached("tracking")
	return t, nil
}

// openHosts keeps the addresses of etcd and of all other servers known, for times without DNS.
func (n *Node) openHosts(p *parts, c *catalog.Catalog) {
	n.hosts = reach.Open(reach.Config{Folder: n.cfg.Data, Own: os.Getenv(container.OwnNameVariable), Logger: n.log.Named("hosts")})
	p.add("hosts", n.hosts.Close)
	p.add("names of hosts", c.Subscribe(func(conf *directory.Configuration) {
		var addresses []string
		for _, url := range n.cfg.etcdEndpoints() {
			addresses = append(addresses, url[strings.LastIndex(url, "/")+1:])
		}
		for _, s := range conf.Servers() {
			if s.Name != n.cfg.Name {
				addresses = append(addresses, directory.SMTPAddress(s.Spec), directory.GossipAddress(s.Spec), directory.AdminAddress(s.Spec))
			}
		}
		n.hosts.Want(addresses)
	}))
}

// etcdEndpoints are those of node.yaml and the members that the node has learned of since.
func (c Config) etcdEndpoints() []string { return etcd.KnownEndpoints(c.Data, c.Etcd.Endpoints) }

func (n *Node) followDirectory(ctx context.Context, p *parts, c *catalog.Catalog) (*etcd.Directory, error) {
	to := etcd.Config{Endpoints: n.cfg.etcdEndpoints(), Dial: n.forwarder.DialEtcd, Organization: n.cfg.Organization, Logger: n.log.Named("directory")}
	n.etcdTLS(&to)
	d, err := etcd.Open(ctx, to)
	if err != nil {
		return nil, err
	}
	p.add("directory", func() { n.closed("directory", d.Close()) })
	d.ProtectEssentialServers(trustsync.IssuerIn(n.identity))
	d.KeepToCluster(n.cfg.Data, n.cfg.Etcd.Endpoints) // before the first request, which a foreign member might answer
	if len(n.cfg.forwardedMembers()) > 0 {
		n.forwarder.SetEtcd(d)
	}
	p.run("catalog's following", func(ctx context.Context) error { return c.Follow(ctx, d) })
	p.run("members of etcd", func(ctx context.Context) error {
		d.FollowMembers(ctx, n.cfg.Data, n.cfg.Etcd.Endpoints)
		return nil
	})
	p.run("watch over unconfirmed changes", func(ctx context.Context) error {
		d.UndoUnconfirmed(context.WithValue(ctx, directory.AuthorKey{}, directory.Author{Who: n.cfg.Name}), func() bool { return false })
		return nil
	})
	n.reached("directory")
	return d, nil
}

// bootPause is how long the boot waits for the catalog to catch up. Usually that takes a few
// milliseconds, and the first client meets the configuration of today. If it takes longer, the
// node boots, and the pipeline postpones its decisions.
const bootPause = 2 * time.Second

func awaitCatchUp(ctx context.Context, c *catalog.Catalog) {
	select {
	case <-c.CaughtUp():
	case <-time.After(bootPause):
	case <-ctx.Done():
	}
}

// awaitConfiguration waits until the catalog knows this server. A catalog from
// an earlier run does at once, whether etcd answers or not.
func (n *Node) awaitConfiguration(ctx context.Context, c *catalog.Catalog) (directory.Server, error) {
	found := make(chan directory.Server, 1)
	defer c.Subscribe(func(conf *directory.Configuration) {
		if s, ok := conf.Server(n.cfg.Name); ok && conf.HasOrganization() {
			select {
			case found <- s:
			default:
			}
		}
	})()
	remind := time.NewTicker(5 * time.Second)
	defer remind.Stop()
	for {
		select {
		case s := <-found:
			n.reached("configuration")
			return s, nil
		case <-ctx.Done():
			return directory.Server{}, ctx.Err()
		case <-remind.C:
			reason, cure := missing(n.cfg.Name, c.Revision())
			n.deps.Manager.Status("waiting for the configuration: " + reason)
			n.log.Warn("waiting_for_configuration", zap.Strings("etcd", n.cfg.Etcd.Endpoints), zap.String("reason", reason), zap.String("cure", cure))
		}
	}
}

// missing is why a node has no configuration, and what to do: its catalog is of the
// directory's revision, 0 if it has none of it yet.
func missing(name string, revision int64) (reason, cure string) {
	if revision == 0 {
		return "nothing has been read of the directory yet",
			"look above for directory_watch_interrupted (etcd is away, or refuses this node) and catalog_follow_failed (the catalog's disk)"
	}
	return fmt.Sprintf("the directory, revision %d, has no Organization or no Server called %s", revision, name),
		"write them with postroad import (the first time) or postroadctl apply, or correct name and organization in the configuration"
}

// watchPressure measures what the node may run short of, with the thresholds of
// its Server object as it is at the moment.
func (n *Node) watchPressure(p *parts, s *spool.Spool, c *catalog.Catalog) *pressure.Sampler {
	sampler := pressure.New(pressure.Config{
		Measure: func() pressure.Sample {
			messages := s.Stats().Messages
			if pipe := n.measured.Load(); pipe != nil {
				messages = pipe.PressingMessages()
			}
			return pressure.Sample{
				pressure.Disk:     int64(s.Free()),
				pressure.Inodes:   pressure.InodesFree(n.cfg.Data),
				pressure.Memory:   pressure.MemoryUsed(),
				pressure.Messages: messages,
			}
		},
		Limits: func() pressure.Limits {
			self, _ := c.Config().Server(n.cfg.Name)
			return pressureLimits(self)
		},
		ReleaseMemory: debug.FreeOSMemory,
		Logger:        n.log.Named("pressure"),
	})
	n.sampler.Store(sampler)
	p.run("pressure", sampler.Run)
	return sampler
}

// lowOnSpace reports whether back pressure refuses mail for lack of disk space.
func (n *Node) lowOnSpace() bool {
	sampler := n.sampler.Load()
	return sampler != nil && sampler.States()[pressure.Disk].Level == pressure.High
}

func pressureLimits(self directory.Server) pressure.Limits {
	b := directory.Pressure(self.Spec.GetBackPressure())
	return pressure.Limits{
		pressure.Disk:     {Medium: b.GetDiskSizeMedium(), High: b.GetDiskSizeHigh()},
		pressure.Inodes:   {Medium: 100 * int64(b.GetInodesMedium()), High: 100 * int64(b.GetInodesHigh())},
		pressure.Memory:   {Medium: 100 * int64(b.GetMemoryMedium()), High: 100 * int64(b.GetMemoryHigh())},
		pressure.Messages: {Medium: b.GetMessagesMedium(), High: b.GetMessagesHigh()},
	}
}
