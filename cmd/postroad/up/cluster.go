package up

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/postroad/postroad/cmd/endpoints"
	"github.com/postroad/postroad/cmd/postroad/supervise"
	"github.com/postroad/postroad/deploy/scenarios"
	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/node/authority/trust"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
	"github.com/postroad/postroad/store/etcd"
	"github.com/postroad/postroad/store/safefile"
)

// cluster is a running organisation.
type cluster struct {
	opt      Options
	at       layout
	org      *organization
	children []*supervise.Child
	hold     *os.File // locked for as long as a process of this folder lives
	wg       sync.WaitGroup

	mu    sync.Mutex
	state endpoints.File
	ready bool
}

// Run is `postroad up`: it returns when ctx ends and everything has stopped, or
// with --once when all mail has arrived or was waited for in vain.
func Run(ctx context.Context, opt Options) error {
	data, err := filepath.Abs(opt.Data)
	if err != nil {
		return err
	}
	opt.Data = data
	c := &cluster{opt: opt, at: layout(data)}
	if err := os.MkdirAll(data, 0o700); err != nil {
		return fmt.Errorf("--data: %w; choose a folder that you may write to", err)
	}
	file := filepath.Join(data, endpoints.FileName)
	if _, err := os.Lstat(file); err == nil && !endpoints.IsDemo(data) {
		return fmt.Errorf("%s belongs to another program, and the demo would replace it; choose another folder with --data", file)
	}
	unlock, err := lock(c.at.lock())
	if err != nil {
		return fmt.Errorf("--data: %w", err)
	}
	defer unlock()
	// An `up` that was killed has left its file. It goes before the wait for the
	// nodes left with it: whoever waits for the file must not find the old one.
	if err := endpoints.Remove(data); err != nil {
		return err
	}
	if c.hold, err = outlast(ctx, c.at.processes(), c.say); err != nil {
		return err
	}
	defer c.hold.Close()

	stopping, stop := context.WithCancel(context.Background())
	defer func() {
		if len(c.children) > 0 {
			c.say("stopping: draining all nodes")
			defer c.say("stopped")
		}
		stop()
		c.wg.Wait()
		_ = endpoints.Remove(data)
	}()
	if err := c.begin(ctx, stopping); err != nil {
		return err
	}
	if opt.Once {
		return c.once(ctx)
	}
	c.wg.Go(func() {
		if err := c.stay(ctx); err != nil && ctx.Err() == nil {
			c.say("applied addresses are not watched: %v", err)
		}
	})
	c.show()
	if !opt.Quiet {
		c.firstMessage(ctx)
	}
	c.showConsole(ctx)
	if people := c.org.correspondents(); opt.Demo && len(people) > 1 {
		c.wg.Go(func() { c.traffic(ctx, people) })
	} else if opt.Demo {
		c.say("no traffic: --demo needs mailboxes in at least two routing groups")
	}
	<-ctx.Done()
	return nil
}

// say tells the user what happens; JSON alone goes to stdout with --once.
func (c *cluster) say(format string, args ...any) {
	w := c.opt.Stdout
	if c.opt.Once {
		w = c.opt.Stderr
	}
	fmt.Fprintf(w, "%s  %s\n", time.Now().Format("15:04:05"), fmt.Sprintf(format, args...))
}

// begin starts etcd, brings the organisation into it, starts the nodes and
// waits until they are ready. stopping ends the processes.
func (c *cluster) begin(ctx, stopping context.Context) error {
	objs, fresh, err := c.wanted()
	if err != nil {
		return err
	}
	if c.org, err = place(objs, c.opt.BasePort); err != nil {
		return err
	}
	if err := c.org.placeConsole(c.opt); err != nil {
		return err
	}
	if err := c.org.checkPorts(); err != nil {
		return err
	}
	if err := prepare(c.at, c.org, c.opt.Pprof, time.Now()); err != nil {
		return err
	}
	if err := c.startEtcd(stopping); err != nil {
		return err
	}
	if err := c.apply(ctx, fresh); err != nil {
		return err
	}
	if c.opt.Demo {
		c.serveProvider(stopping)
	}
	return c.startNodes(ctx, stopping)
}

// wanted is the organisation to run: --file, or what the last start wrote down,
// or the demo.
func (c *cluster) wanted() (objs []*directoryv1.Object, fresh bool, err error) {
	saved, err := os.ReadFile(c.at.organization())
	switch {
	case len(c.opt.Files) > 0:
		objs, err = readOrganizationFiles(c.opt.Files, c.opt.Stdin, c.say)
		return objs, true, err
	case err == nil:
		objs, err = readOrganization(c.at.organization(), saved)
		return objs, false, err
	case errors.Is(err, os.ErrNotExist):
		objs, err = readOrganization("three-sites.yaml", scenarios.ThreeSites)
		return objs, true, err
	}
	return nil, false, err
}

func (c *cluster) startEtcd(stopping context.Context) error {
	id := c.at.identity(etcdServer)
	started := func(pid int) {
		c.update(func(f *endpoints.File) { f.Etcd = endpoints.Etcd{PID: pid, Address: c.org.etcd[0]} })
	}
	return c.spawn(stopping, "etcd", started,
		"etcd", "--data", c.at.etcd(), "--client", c.org.etcd[0], "--peer", c.org.etcd[1], "--ca", id.CA, "--cert", id.Cert, "--key", id.Key)
}

// apply brings the organisation into the directory. On a later start without
// --file the directory is the truth, because postroadctl may have changed it;
// only addresses moved by --base-port are written.
func (c *cluster) apply(ctx context.Context, fresh bool) error {
	d, err := c.openDirectory(ctx)
	if err != nil {
		return err
	}
	defer d.Close()
	ctx, cancel := context.WithTimeout(authored(ctx), readyWithin)
	defer cancel()
	if !fresh {
		if err := c.adopt(ctx, d); err != nil {
			return err
		}
	}
	err = pace.Retry(ctx, 0, etcdIsStarting, func(ctx context.Context) error {
		_, _, _, err := d.Apply(ctx, c.org.objects, false)
		return err
	})
	if err != nil {
		return fmt.Errorf("load the configuration into etcd: %w (etcd's log: %s)", err, c.at.log("etcd"))
	}
	if c.org.objects, err = listAll(ctx, d); err != nil {
		return err
	}
	return c.save()
}

// authored has the directory's log say who makes the changes of `postroad up`.
func authored(ctx context.Context) context.Context {
	return context.WithValue(ctx, directory.AuthorKey{}, directory.Author{Who: operator, Command: "postroad up"})
}

// openDirectory connects to the cluster's etcd as its operator.
func (c *cluster) openDirectory(ctx context.Context) (*etcd.Directory, error) {
	id, err := trust.Load(c.at.identity(operator))
	if err != nil {
		return nil, err
	}
	return etcd.Open(ctx, etcd.Config{
		Endpoints:    []string{"https://" + c.org.etcd[0]},
		TLS:          id.ClientTLS(etcdServer),
		Organization: c.org.name,
	})
}

// save writes the organisation down as it runs here: the file to edit and apply.
func (c *cluster) save() error {
	text := bytes.NewBufferString("# The organisation as `postroad up` last started it, with its addresses on this machine.\n")
	if err := document.EncodeYAML(text, c.org.objects); err != nil {
		return err
	}
	return safefile.Write(c.at.organization(), text.Bytes(), 0o600)
}

func (c *cluster) startNodes(ctx, stopping context.Context) error {
	c.mu.Lock()
	admin := c.at.identity(operator)
	c.state.Organization = c.org.name
	c.state.PID = os.Getpid()
	c.state.Admin = endpoints.Files{CA: admin.CA, Cert: admin.Cert, Key: admin.Key}
	for _, s := range c.org.servers {
		c.state.Nodes = append(c.state.Nodes, endpoints.Node{
			Name: s.name, Group: s.group, SMTP: s.smtp, Gossip: s.gossip, Admin: s.admin,
			AdminSocket: c.at.socket(s.name), Metrics: s.metrics, Maildir: c.at.maildir(s.name),
			Config: c.at.config(s.name), Log: c.at.log(s.name), Console: s.console,
		})
	}
	c.mu.Unlock()
	start := func(i int) error {
		name := c.org.servers[i].name
		started := func(pid int) { c.update(func(f *endpoints.File) { f.Nodes[i].PID = pid }) }
		return c.spawn(stopping, name, started, "node", "--config", c.at.config(name))
	}
	await := func(i int) error {
		s := c.org.servers[i]
		if err := waitReady(ctx, c.children[i+1], s.metrics); err != nil {
			return fmt.Errorf("%s is not ready: %w; the end of its log %s:\n%s", s.name, err, c.at.log(s.name), lastLines(c.at.log(s.name), 2000))
		}
		return nil
	}
	failure := inTurns(len(c.org.servers), start, await)
	if ctx.Err() != nil {
		return nil // Ctrl-C while starting is no failure
	}
	if failure != nil {
		return failure
	}
	if err := c.serveDrills(stopping); err != nil {
		c.say("no drills: %v", err)
	}
	c.mu.Lock()
	c.ready = true
	c.mu.Unlock()
	c.update(func(*endpoints.File) {})
	return nil
}

// update changes the endpoints and, once all nodes were ready, the file.
func (c *cluster) update(change func(*endpoints.File)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	change(&c.state)
	if c.ready {
		if err := c.state.Write(c.opt.Data); err != nil {
			fmt.Fprintf(c.opt.Stderr, "%s: %v\n", endpoints.FileName, err)
		}
	}
}

// etcdIsStarting reports whether to repeat a request. On a busy machine, etcd needs longer to start than one request may take.
func etcdIsStarting(err error) bool { return errors.Is(err, directory.ErrUnavailable) }
