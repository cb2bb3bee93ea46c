package main

import (
	"context"
	"fmt"
	"time"

	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/admin/client"
	"github.com/postroad/postroad/node/admin/view"
	"github.com/postroad/postroad/node/mail"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
	"github.com/postroad/postroad/store/directory"
)

// empty returns when no mail depends on the host any more.
func (r *removal) empty(ctx context.Context, server *directory.Object) error {
	if !r.answers && server.GetServer().GetDrainNote().GetReason() == directory.ReasonEmptied {
		return nil
	}
	if r.lost && !r.yes {
		question := fmt.Sprintf("other servers keep second copies of %s of %s; any other mail in its queues is lost\nremove %s",
			syntax.Count(r.copies, "message"), r.name, r.name)
		if err := r.confirm(question); err != nil {
			return err
		}
	}
	if err := r.giveUpFailedMail(ctx); err != nil {
		return err
	}
	m, err := r.drainHard(ctx, directory.ReasonLeaving, false)
	if err != nil {
		return err
	}
	fmt.Fprint(r.w, view.Drained(m, false))
	if r.lost {
		return nil
	}
	if err := r.awaitRevision(ctx, m.GetRevision()); err != nil {
		return err
	}
	quiet := *r.cli // the progress must not spoil a document
	quiet.out = r.w
	quiet.format = "table"
	queues := &progress{cli: &quiet, drain: m, waits: true}
	if err := queues.follow(); err != nil {
		return err
	}
	// A drain refuses new messages, but a client may still be sending one that it began before.
	if err := r.endSessions(ctx); err != nil {
		return err
	}
	if err := queues.follow(); err != nil {
		return err
	}
	_, err = r.drainHard(ctx, directory.ReasonEmptied, false)
	return err
}

// giveUpFailedMail asks, or with --yes warns, before the node takes with it the failed mail that it keeps.
func (r *removal) giveUpFailedMail(ctx context.Context) error {
	if !r.answers {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, questionWithin)
	defer cancel()
	// A node of an older version answers with an error, and keeps none.
	m, _ := queuev1.NewQueueServiceClient(r.conn).Messages(ctx, &queuev1.MessagesRequest{Queue: mail.QueueFailed, Node: r.name, Limit: 1})
	if len(m.GetMessages()) == 0 {
		return nil
	}
	if r.yes {
		r.warn([]string{r.name + " keeps failed mail, which is not handed over and cannot be sent again after the removal"})
		return nil
	}
	return r.confirm(fmt.Sprintf(
		"%[1]s keeps failed mail, which nobody can send again afterwards; 'postroadctl queue messages failed --node %[1]s' lists it\nremove %[1]s", r.name))
}

// endSessions stops the virtual servers, and waits until their last connection has ended.
func (r *removal) endSessions(ctx context.Context) error {
	if _, err := pastElection(ctx, r.stopVirtualServers); err != nil {
		return err
	}
	// The virtual servers of the routing group go on elsewhere, so only the Server can say that they stop here.
	if _, err := r.drainHard(ctx, directory.ReasonClosing, false); err != nil {
		return err
	}
	fmt.Fprintf(r.w, "virtual servers of %s stopped\n", r.name)
	return retry(ctx, r.timeoutOr(time.Hour), func(ctx context.Context) error {
		m, err := nodev1.NewNodeServiceClient(r.conn).Objects(ctx, &nodev1.ObjectsRequest{Kind: directory.KindVirtualServer, AllNodes: true})
		if why, silent := m.GetMissing()[r.name]; silent {
			return &failure{fmt.Errorf("%s does not answer: %s", r.name, why), exitUnavailable}
		}
		for _, v := range m.GetObjects() {
			if v.GetNode() == r.name && (v.GetState() != "stopped" || v.GetConnections() > 0) {
				return &failure{fmt.Errorf("VirtualServer/%s is %s, and still has %s",
					v.GetName(), v.GetState(), syntax.Count(v.GetConnections(), "connection")), exitPartial}
			}
		}
		return err
	})
}

func (r *removal) stopVirtualServers(ctx context.Context) (*directoryv1.ApplyResponse, error) {
	l, err := r.readLayout(ctx, true)
	if err != nil {
		return nil, err
	}
	m, err := client.Edit(ctx, questionWithin, r.conn, l.StopVirtualServers(r.name), "node remove", false)
	return m, refused(err)
}

// awaitRevision waits until the nodes know of the drain. Empty queues prove nothing before that.
func (r *removal) awaitRevision(ctx context.Context, revision int64) error {
	return retry(ctx, settleWithin, func(ctx context.Context) error {
		m, err := nodev1.NewNodeServiceClient(r.conn).Nodes(ctx, &nodev1.NodesRequest{})
		for _, n := range m.GetNodes() {
			if n.GetDirectoryRevision() < revision && (n.GetDirectoryConnected() || n.GetName() == r.name) {
				return &failure{fmt.Errorf("%s has not learned of the drain; 'postroadctl doctor' says why", n.GetName()), exitUnavailable}
			}
		}
		return err
	})
}
