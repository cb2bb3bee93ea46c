package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/postroad/postroad/cmd/endpoints"
	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/admin/client"
	"github.com/postroad/postroad/node/admin/view"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
	"github.com/postroad/postroad/store/directory"
)

const (
	drillStepWithin = time.Minute // without anything moving
	drillReason     = "drill lose-disk"
)

// drill is one run of `drill lose-disk`.
type drill struct {
	c        *cli
	node     endpoints.Node
	socket   string
	up       net.Conn
	wish     *directoryv1.SecondCopy
	messages int

	mail *drillMail
	mode string // in force
}

func (d *drill) say(format string, args ...any) {
	fmt.Fprintf(d.c.stderr, "%s  %s\n", time.Now().Format(time.TimeOnly), fmt.Sprintf(format, args...))
}

// reserve makes sure, before anything is changed, that the node which answers is a process of
// 'postroad up', and keeps other drills away.
func (d *drill) reserve(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, d.c.timeout)
	defer cancel()
	s, err := nodev1.NewNodeServiceClient(d.c.conn).Status(ctx, &nodev1.StatusRequest{})
	if err != nil {
		return err
	}
	d.node.PID = int(s.GetPid())
	if d.up, err = net.Dial("unix", d.socket); err != nil {
		return fmt.Errorf("'postroad up' takes no drills (%w); start it again, in this version", err)
	}
	if err = d.order(false, d.c.timeout); err != nil {
		d.up.Close()
	}
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return &failure{errors.New("'postroad up' is busy with another drill; wait for its end"), exitConflict}
	}
	return err
}

func (d *drill) order(destroy bool, within time.Duration) error {
	_ = d.up.SetDeadline(time.Now().Add(within))
	var refusal string
	if err := cmp.Or(json.NewEncoder(d.up).Encode(endpoints.Drill{Node: d.node.Name, PID: d.node.PID, Destroy: destroy}),
		json.NewDecoder(d.up).Decode(&refusal)); err != nil {
		return fmt.Errorf("'postroad up' does not answer: %w", err)
	}
	if refusal != "" {
		return errors.New(refusal)
	}
	return nil
}

// run gives a result if the drill came to its end, and leaves the directory as it was.
func (d *drill) run(ctx context.Context) (result *drillResult, err error) {
	if d.mail, err = newDrillMail(d.node.SMTP); err != nil {
		return nil, err
	}
	defer d.mail.sink.Close()
	anyway := context.WithoutCancel(ctx)
	revision, err := d.configure(anyway)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, d.restore(anyway, revision)) }()
	d.say("second copies: %s; the drill's settings are revision %d", d.mode, revision)
	if err = d.until(ctx, func(ctx context.Context) error { return d.prepared(ctx, revision) }); err == nil {
		err = d.accident(ctx)
	}
	if ctx.Err() != nil {
		return nil, errors.New("the drill was interrupted")
	}
	if err != nil {
		return nil, err
	}
	result = d.mail.count()
	result.Node = d.node.Name
	result.Mode = d.mode
	return result, nil
}

// configure leads the drill's mail to its sink, and sets what the flags say.
func (d *drill) configure(ctx context.Context) (revision int64, err error) {
	all, err := client.Get(ctx, d.c.timeout, d.c.conn, &directoryv1.GetRequest{})
	if err != nil {
		return 0, err
	}
	req := &directoryv1.ApplyRequest{Reason: drillReason, Edited: true}
	var organization, group, taker *directoryv1.SecondCopy
	for _, o := range all.GetObjects() {
		switch g, v := o.GetRoutingGroup(), o.GetVirtualServer(); {
		case o.GetOrganization() != nil:
			organization = o.GetOrganization().GetSecondCopy()
		case g != nil && o.GetMetadata().GetName() == d.node.Group:
			group = cmp.Or(g.GetSecondCopy(), &directoryv1.SecondCopy{})
			group.Mode = cmp.Or(d.wish.GetMode(), group.GetMode())
			if len(d.wish.GetKeptIn()) > 0 {
				group.KeptIn = d.wish.GetKeptIn()
			}
			g.SecondCopy = group
			req.Objects = append(req.Objects, o)
		case v.GetServer() == d.node.Name && slices.Contains(v.GetBindings(), d.node.SMTP) && v.GetSecondCopy().GetMode() != 0:
			taker = v.GetSecondCopy()
			taker.Mode = cmp.Or(d.wish.GetMode(), taker.GetMode())
			req.Objects = append(req.Objects, o)
		}
	}
	mode := cmp.Or(taker.GetMode(), group.GetMode(), organization.GetMode(), directoryv1.SecondCopyMode_SECOND_COPY_MODE_PREFER)
	d.mode = view.Word(mode.String(), "SECOND_COPY_MODE_")
	for domain, schedule := range map[string]string{d.mail.waiting: "never", d.mail.flowing: "always"} {
		req.Objects = append(req.Objects, &directoryv1.Object{
			Metadata: &directoryv1.Metadata{Kind: directory.KindSMTPConnector, Name: domain},
			Spec: &directoryv1.Object_SmtpConnector{SmtpConnector: &directoryv1.SMTPConnector{
				RoutingGroup: d.node.Group, SmartHosts: []string{d.mail.host}, Schedule: schedule, AllowRelay: true,
				AddressSpaces: []*directoryv1.AddressSpace{{Pattern: domain}},
			}},
		})
	}
	// Objects that were read have their secrets left out, and may not make a configuration: then
	// prepared finds this out, only later.
	if now, err := directory.NewConfiguration(0, all.GetObjects()); err == nil && d.mode != "off" {
		if s, _ := now.Server(d.node.Name); len(now.Keepers(s.GUID)) == 0 {
			return 0, fmt.Errorf("no server can keep copies for %s: it needs one of another failureDomain in its group, or in the group of --kept-in",
				d.node.Name)
		}
	}
	m, err := client.Apply(ctx, d.c.timeout, d.c.conn, req)
	return m.GetRevision(), refused(err)
}

// prepared: the nodes have the drill's settings, and one takes copies.
func (d *drill) prepared(ctx context.Context, revision int64) error {
	m, err := nodev1.NewNodeServiceClient(d.c.conn).Nodes(ctx, &nodev1.NodesRequest{})
	for _, n := range m.GetNodes() {
		if n.GetDirectoryRevision() < revision {
			return fmt.Errorf("%s does not get revision %d; see 'postroadctl node list'", n.GetName(), revision)
		}
		if copies := n.GetSecondCopy(); n.GetName() == d.node.Name && d.mode != "off" && !copies.GetAvailable() {
			return fmt.Errorf("%s has no keeper: %s", n.GetName(), copies.GetProblem())
		}
	}
	if err != nil {
		return err
	}
	// The routing table follows the directory a moment later, and until then would return the mail.
	way, err := topologyv1.NewTopologyServiceClient(d.c.conn).Explain(ctx, &topologyv1.ExplainRequest{Address: "one@" + d.mail.flowing})
	if err == nil && !slices.ContainsFunc(way.GetRoutes(), func(r *topologyv1.Route) bool { return r.GetConnector() == d.mail.flowing }) {
		err = fmt.Errorf("%s does not route by the drill's connector; see 'postroadctl topology show'", d.node.Name)
	}
	return err
}

// accident sends the mail, has the disk destroyed, and waits for what still arrives.
func (d *drill) accident(ctx context.Context) error {
	stuck := fmt.Errorf("the drill's mail does not leave %s; see 'postroadctl queue list'", d.node.Name)
	// One first: a node that sends nothing is found out before it is flooded.
	if err := d.until(ctx, func(ctx context.Context) error {
		n := d.mail.count()
		if n.Arrived > 0 {
			return nil
		}
		return cmp.Or(d.mail.send(ctx, d.mail.flowing, 1-n.Acknowledged), stuck)
	}); err != nil {
		return err
	}
	if err := d.mail.send(ctx, d.mail.waiting, d.messages); err != nil {
		return err
	}
	if err := d.until(ctx, d.held); err != nil {
		return err
	}
	d.say("%s acknowledged and waiting on %s; sending more, which flow", syntax.Count(d.messages, "message"), d.node.Name)
	load, stop := context.WithCancelCause(ctx)
	var clients sync.WaitGroup
	clients.Go(func() { stop(d.mail.send(load, d.mail.flowing, d.messages+100000)) }) // until the node dies
	err := d.until(load, func(context.Context) error {
		if d.mail.count().Flowing.Arrived < d.messages {
			return stuck
		}
		return nil
	})
	if err = cmp.Or(context.Cause(load), err); err == nil {
		err = d.order(true, drillStepWithin)
	}
	stop(nil)
	clients.Wait()
	if err != nil {
		return err
	}
	d.say("%s was killed under load, its folder is deleted, and it starts empty", d.node.Name)
	// Also after Ctrl-C: what is taken over later would find its connector gone.
	return d.collect(context.WithoutCancel(ctx))
}

// held: the node's own queue has the mail that is to wait.
func (d *drill) held(ctx context.Context) error {
	m, err := queuev1.NewQueueServiceClient(d.c.conn).List(ctx, &queuev1.ListRequest{Filter: "connector = " + d.mail.waiting})
	var n int64
	for _, q := range m.GetQueues() {
		n += q.GetMessages()
	}
	if err == nil && n < int64(d.messages) {
		err = fmt.Errorf("only %d of %d messages wait on %s; 'postroadctl track find' tells where the others went", n, d.messages, d.node.Name)
	}
	return err
}

// collect lets the waiting mail go, until no node has any of the drill's, nor is about to.
func (d *drill) collect(ctx context.Context) error {
	queues := queuev1.NewQueueServiceClient(d.c.conn)
	busy := time.Now()
	return d.until(ctx, func(ctx context.Context) error {
		m, err := queues.Messages(ctx, &queuev1.MessagesRequest{AllNodes: true, Limit: 1, Filter: d.mail.filter()})
		for _, left := range m.GetMessages() {
			_, _ = queues.Act(ctx, &queuev1.ActRequest{Action: queuev1.Action_ACTION_RETRY, Node: left.GetNode(), Reason: drillReason, By: operator(),
				Filter: "connector = " + d.mail.waiting})
			err = fmt.Errorf("mail of the drill does not leave %s (%s); see 'postroadctl queue list'",
				left.GetNode(), cmp.Or(left.GetLastError(), left.GetState()))
		}
		err = cmp.Or(err, d.takenOver(ctx))
		quiet := 2 * time.Second
		if d.mode != "off" && d.mail.count().Lost > 0 {
			quiet = drillStepWithin / 2
		}
		if err != nil {
			busy = time.Now()
		} else if time.Since(busy) < quiet {
			err = errors.New("the drill's mail does not come to rest")
		}
		return err
	})
}

// takenOver: each keeper of the node has met its new disk, and has drawn the consequence.
func (d *drill) takenOver(ctx context.Context) error {
	m, err := nodev1.NewNodeServiceClient(d.c.conn).Nodes(ctx, &nodev1.NodesRequest{})
	for _, n := range m.GetNodes() {
		for _, o := range n.GetSecondCopy().GetOwners() {
			orphaned := !o.GetConnected() && o.GetCopies() > 0
			awaitsTakeover := o.GetDue() > 0 || orphaned
			if o.GetNode() == d.node.Name && awaitsTakeover {
				return fmt.Errorf("%s does not take over its copies; see 'postroadctl node list'", n.GetName())
			}
		}
	}
	return err
}

// restore deletes what is left of the drill's mail, which would take another connector, and
// undoes the settings.
func (d *drill) restore(ctx context.Context, revision int64) error {
	within, cancel := context.WithTimeout(ctx, drillStepWithin)
	defer cancel()
	_, err := queuev1.NewQueueServiceClient(d.c.conn).Act(within, &queuev1.ActRequest{Action: queuev1.Action_ACTION_DELETE, OnMessages: true,
		AllNodes: true, Filter: d.mail.filter(), Reason: drillReason, By: operator()})
	if err != nil {
		d.say("mail with '%s' may be left: %v", d.mail.filter(), failed(err))
	}
	if _, err := client.Undo(ctx, d.c.timeout, d.c.conn, &directoryv1.UndoRequest{Revision: revision, Reason: drillReason}); err != nil {
		return fmt.Errorf("the drill's settings are still there: %w; run 'postroadctl directory undo %d'", failed(err), revision)
	}
	d.say("the configuration is as it was")
	return nil
}

// until asks until the answer is nil. It is patient while mail arrives.
func (d *drill) until(ctx context.Context, check func(context.Context) error) error {
	for moved, arrived := time.Now(), 0; ; {
		one, cancel := context.WithTimeout(ctx, d.c.timeout)
		err := check(one)
		cancel()
		if n := d.mail.count().Arrived; n > arrived {
			moved = time.Now()
			arrived = n
		}
		if err == nil || time.Since(moved) > drillStepWithin {
			return failed(err)
		}
		if !pace.Sleep(ctx, 200*time.Millisecond) {
			return ctx.Err()
		}
	}
}
