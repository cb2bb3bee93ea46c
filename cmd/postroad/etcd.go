package main

import (
	"context"
	"errors"
	"net"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/postroad/postroad/cmd/postroad/systemd"
	"github.com/postroad/postroad/internal/container"
	"github.com/postroad/postroad/internal/journald"
	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/authority/member"
	"github.com/postroad/postroad/node/authority/recovery"
	"github.com/postroad/postroad/node/authority/trust"
	"github.com/postroad/postroad/node/cluster/reach"
	"github.com/postroad/postroad/node/cluster/transport"
	"github.com/postroad/postroad/store/directory"
)

// etcdCommand runs the embedded etcd as a process of its own, so that it can be
// stopped, killed and looked at without touching a node.
func etcdCommand() *cobra.Command {
	var c member.Config
	var f trust.Files
	var perimeter []string
	var offsite recovery.Offsite
	cmd := &cobra.Command{
		Use:   "etcd",
		Short: "Run a member of etcd, the database that stores the configuration",
		Long: `Run one member of etcd until SIGTERM or SIGINT. etcd is the database that stores the
organisation's configuration.

A single member needs neither --name nor --cluster. For redundancy, run several members: three
survive the loss of one, and five survive the loss of two. Give each member its own name, and
give all of them the same list of members:

  --name a --cluster a=10.0.0.1:2380,b=10.0.1.1:2380,c=10.0.2.1:2380

To add a member to an etcd that already runs, give it --name and --join in place of --cluster.
It copies the data as a learner, which has no vote, and becomes a voting member when it has
caught up. The other members and the nodes learn of it by themselves. Once the member has its
data, --join is not used again.

Members check each other's address against the certificate, so issue each member's certificate
with "postroad ca issue --host ADDRESS". You can use a host name wherever an address is expected.
The member then listens on all addresses of its host. The other members still find it when its
address changes, and while DNS is down.

A member answers only while more than half of the members are running, and it waits for them
without a time limit. To replace a lost member, start a member of the same name with an empty
data folder. It joins the running members. On a host that "postroad init" or "postroad join" has
set up, it asks the host's node where they are, and waits for them.

A member notices a renewed certificate and a changed CA file by itself. When the organisation's
authorities change, several members restart automatically, in turn and five seconds apart.

Members serve nodes, administrators and each other. They read "security: strict" of the
Organization and "perimeter" of each Server from the configuration. These two fields replace the
flags --nodes-read-only and --perimeter, which still work.

Once the organisation has a recovery key, the member writes encrypted backups into the folder backups
below --data: at its start, after changes, and daily. --backup-folder and --backup-command take them
off the host.

When the database approaches --quota, the member discards etcd's history of changes and releases
the free space. If the configuration itself is larger than the quota, etcd refuses changes until
you give every member a larger --quota.`,
		Example: "  postroad etcd --data /var/lib/postroad-etcd --client 10.0.0.5:2379 --ca ca.crt --cert etcd.crt --key etcd.key",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			c.Perimeter.Servers = serverNames(perimeter)
			id, err := openMember(&c, f)
			if err != nil {
				return err
			}
			askOwnNode(&c, id, f.Cert)
			offsite.Env = os.Environ() // before runEtcd switches proxies off
			err = restartable(cmd.Context(), func(ctx context.Context, restart func()) error {
				c.Restart = restart
				return runEtcd(ctx, c, id, offsite)
			})
			if member.IsRemoved(err) {
				return configError{err} // it would only be refused again
			}
			return err
		},
	}
	fl := cmd.Flags()
	fl.StringVar(&c.Dir, "data", "", "folder for this member's data")
	fl.StringVar(&c.ClientAddress, "client", "127.0.0.1:2379", "address on which nodes and other clients connect")
	fl.StringVar(&c.PeerAddress, "peer", "127.0.0.1:2380", "address on which the other members connect")
	fl.StringVar(&c.Name, "name", "", "name of this member; never change it for an existing data folder")
	fl.StringToStringVar(&c.Members, "cluster", nil, "peer addresses of all members, as NAME=HOST:PORT separated by commas; omit it for a single member")
	fl.StringSliceVar(&c.Join, "join", nil, "client URLs of a running etcd that this member joins, such as https://10.0.0.1:2379; use it in place of --cluster")
	fl.Var((*sizeFlag)(&c.Quota), "quota", "database size at which etcd refuses changes, such as 16GiB; use the same value on all members (default 8GiB)")
	fl.BoolVar(&c.NodesReadOnly, "nodes-read-only", false, "accept a change from a node only if an administrator has signed it; set it on all members")
	fl.StringSliceVar(&perimeter, "perimeter", nil, "names of exposed servers, which receive no password hashes and "+
		"may only make changes that an administrator has signed; use the same list on all members")
	fl.StringVar(&offsite.Folder, "backup-folder", "", "also put each backup into this folder, such as a share of another host at /var/backups/postroad")
	fl.StringVar(&offsite.Command, "backup-command", "", "run this program after each backup, with the backup's path as its only argument")
	fl.StringVar(&f.CA, "ca", "", "file with the certificate of the cluster's CA")
	fl.StringVar(&f.Cert, "cert", "", "file with this member's certificate")
	fl.StringVar(&f.Key, "key", "", "file with this member's private key")
	for _, name := range []string{"data", "ca", "cert", "key"} {
		_ = cmd.MarkFlagRequired(name)
	}
	cmd.AddCommand(etcdPrepareCommand())
	return cmd
}

// sizeFlag is a number of octets, written like those in the directory.
type sizeFlag int64

func (s *sizeFlag) Set(text string) (err error) {
	n, err := syntax.ParseSize(text)
	*s = sizeFlag(n)
	return err
}

func (*sizeFlag) String() string { return "" }
func (*sizeFlag) Type() string   { return "size" }

// runEtcd runs one member until ctx ends, and tells systemd how it is.
func runEtcd(ctx context.Context, c member.Config, id *trust.Identity, offsite recovery.Offsite) error {
	outliveLog()
	// etcd's transport between members always obeys HTTPS_PROXY, and this process calls only our own hosts.
	if err := errors.Join(os.Setenv("NO_PROXY", "*"), os.Setenv("no_proxy", "*")); err != nil {
		return err
	}
	manager, err := systemd.Open(os.Getenv, os.Getpid())
	if err != nil {
		return err
	}
	defer manager.Close()
	log := etcdLogger()
	c.Logger = log
	go manager.Live(ctx)
	defer reachMembers(ctx, &c)()
	defer renewMember(ctx, &c, id)()
	makeBackups(ctx, &c, offsite)
	// Certificates and the CA file are followed without a signal.
	ctx = onHangup(ctx, func() { log.Info("reload") })
	c.Waiting = func() {
		// It has started: whoever starts the members one by one is not kept waiting.
		manager.Ready("")
		manager.Status("waits until more than half of the members run")
	}
	if manager != nil {
		c.Failure = manager.Failure
	}
	// The manager hears of the stop before it begins.
	serving, stop := context.WithCancel(context.WithoutCancel(ctx))
	defer stop()
	defer context.AfterFunc(ctx, func() {
		manager.Stopping()
		stop()
	})()
	err = member.Serve(serving, c, func(endpoints []string) {
		log.Info("etcd_listening", zap.Strings("endpoints", endpoints))
		manager.Ready("")
	})
	if err == nil {
		log.Info("stopped")
	}
	return err
}

// reachMembers gives the connections between members what those between nodes have: they notice
// a dead peer, and use last known addresses. etcd takes no dialer for them, so both is done for
// the whole process, which runs nothing else. The pace of etcd's probes also belongs to the process.
func reachMembers(ctx context.Context, c *member.Config) (stop func()) {
	member.ProbeRarely()
	go func() {
		if err := transport.WatchProcess(ctx); err != nil {
			c.Logger.Warn("etcd_connections_unwatched", zap.Error(err))
		}
	}()
	named := c.NamedPeers()
	if len(named) == 0 {
		return func() {}
	}
	hosts := reach.Open(reach.Config{Folder: c.Dir, Own: os.Getenv(container.OwnNameVariable), Logger: c.Logger.Named("hosts")})
	hosts.Want(named)
	c.PeersChanged = hosts.Want
	net.DefaultResolver = hosts.Resolver()
	return hosts.Close
}

// serverNames takes the names of servers in every way that postroadctl does.
func serverNames(typed []string) (names []string) {
	for _, name := range typed {
		if name = directory.TrimKind(directory.KindServer, strings.TrimSpace(name)); name != "" {
			names = append(names, name)
		}
	}
	return names
}

// etcdLogger writes lines of the form that nodes have.
func etcdLogger() *zap.Logger {
	f := zap.NewProductionEncoderConfig()
	f.EncodeTime = func(t time.Time, enc zapcore.PrimitiveArrayEncoder) { zapcore.RFC3339NanoTimeEncoder(t.UTC(), enc) }
	f.TimeKey = "ts"
	f.MessageKey = "event"
	f.NameKey = "part"
	return zap.New(zapcore.NewCore(journald.ForStderr(zapcore.NewJSONEncoder(f)), zapcore.Lock(os.Stderr), zapcore.InfoLevel))
}
