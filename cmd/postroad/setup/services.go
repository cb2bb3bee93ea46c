package setup

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/postroad/postroad/cmd/postroad/supervise"
	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/internal/phrase"
	"github.com/postroad/postroad/node"
)

// The services have the names of their units.
const (
	nodeService = "postroad"
	etcdService = "postroad-etcd"
)

// startWithin is how long a service may take to answer.
const startWithin = 2 * time.Minute

// services run the node and the member of etcd.
type services interface {
	// start does not wait until the service answers.
	start(ctx context.Context, name string) error
	// log says where the log of a service is.
	log(name string) string
	// wait returns when the services no longer need this process.
	wait() error
}

// supervised are the services that another command runs in the foreground.
type supervised struct{}

func (supervised) start(context.Context, string) error { return nil }
func (supervised) log(string) string                   { return "with the command that runs the services" }
func (supervised) wait() error                         { return nil }

// launcher starts the services of a host, and waits until they work.
type launcher struct {
	services
	host *Host
}

// launch calls work with a launcher, with which work starts the services. In the foreground it then stays until ctx or the
// node ends.
func launch(ctx context.Context, h *Host, work func(context.Context, launcher) error) error {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	var s services = units{}
	if h.Foreground {
		s = &children{host: h, ctx: ctx, stop: stop}
	} else if h.beside {
		s = supervised{}
	}
	if err := h.shareLeftovers(); err != nil {
		fmt.Fprintln(h.Log, "not all files of the node could be given to its user:", err)
	}
	if err := work(ctx, launcher{services: s, host: h}); err != nil {
		err = fmt.Errorf("%w\nWhen the cause is fixed, run the same command again to continue", err)
		stop(err)
		return cmp.Or(s.wait(), err)
	}
	return s.wait()
}

// startAll starts the services of a host whose files are complete.
func (l launcher) startAll(ctx context.Context) error {
	member := exists(l.host.etc("etcd.env"))
	if err := l.host.makeFolders(member); err != nil {
		return err
	}
	if member {
		if err := l.start(ctx, etcdService); err != nil {
			return err
		}
	}
	return l.start(ctx, nodeService)
}

// await repeats try until it succeeds, and returns its last error after startWithin.
func await(ctx context.Context, try func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, startWithin)
	defer cancel()
	return pace.Retry(ctx, 100*time.Millisecond, nil, try)
}

// awaitNode waits until the node has started, and returns its health at that moment.
func (l launcher) awaitNode(ctx context.Context) (h supervise.Health, err error) {
	c, err := node.LoadConfig(RunningNodeConfig(l.host.etc()))
	if err != nil || c.Metrics == "off" {
		return supervise.Health{Unknown: true}, err
	}
	err = await(ctx, func(ctx context.Context) (err error) {
		h, err = supervise.Started(ctx, c.Metrics)
		return err
	})
	if err != nil {
		return h, fmt.Errorf("the node did not become ready: %w; 'postroad doctor' looks for the cause, and the log is %s", err, l.log(nodeService))
	}
	return h, nil
}

// awaitListener is awaitNode for a command that promises a working host. A node starts even without its main SMTP listener.
func (l launcher) awaitListener(ctx context.Context) error {
	h, err := l.awaitNode(ctx)
	if err != nil {
		return err
	}
	if h.Unknown {
		l.host.say("It is unknown whether the node accepts mail, because it does not report its health. Check with 'postroadctl virtualserver list'.")
	}
	if h.Reason != phrase.VirtualServerFailed {
		return nil
	}
	// These checks print the cause and its fix, so they are expected to fail.
	_ = newCtlRunner(l.host).command(ctx, "doctor", "--one", "--check", "port-taken,cert-unreadable").Run()
	return fmt.Errorf("the node cannot open its main SMTP listener, because the port is in use or a certificate cannot be read; the log is %s",
		l.log(nodeService))
}

// resume starts a host that was set up before.
func (l launcher) resume(ctx context.Context) error {
	l.host.say("This host is already set up. Starting its services.")
	if err := l.startAll(ctx); err != nil || l.host.Foreground {
		return err
	}
	if err := l.awaitListener(ctx); err != nil {
		return err
	}
	newCtlRunner(l.host).doctor(ctx)
	return nil
}
