package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/postroad/postroad/internal/pace"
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
	reason := directory.ReasonLeaving
	if r.isNew {
		reason = directory.ReasonNeverJoined
	}
	m, err := r.drainHard(ctx, reason, false)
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
	givenUp, err := r.settleFailedMail(ctx)
	if err != nil {
		return err
	}
	// A drain refuses new messages, but a client may still be sending one that it began before.
	if err := r.endSessions(ctx); err != nil {
		return err
	}
	if err := queues.follow(); err != nil {
		return err
	}
	if !givenUp { // the last messages may have failed
		if _, err := r.settleFailedMail(ctx); err != nil {
			return err
		}
	}
	_, err = r.drainHard(ctx, directory.ReasonEmptied, false)
	return err
}

// failedMailPatience is how long the node's failed mail may stand still before the command takes it that no other node takes it.
const failedMailPatience = 15 * time.Second

// settleFailedMail waits while the node hands its failed mail over. It asks, or with --yes warns, before the rest is given up.
func (r *removal) settleFailedMail(ctx context.Context) (givenUp bool, err error) {
	var last []string
	for moved := time.Now(); time.Since(moved) < failedMailPatience; {
		ids, known := r.someFailedMail(ctx)
		if known && len(ids) == 0 {
			return false, nil
		}
		if known && !slices.Equal(ids, last) {
			if last == nil {
				fmt.Fprintf(r.w, "%s hands its failed mail over\n", r.name)
			}
			last = ids
			moved = time.Now()
		}
		if !pace.Sleep(ctx, sampled) {
			return false, errors.New("interrupted; run the command again to finish")
		}
	}
	left := r.name + " keeps failed mail that no other node has taken"
	if last == nil {
		left = r.name + " does not say whether it keeps failed mail"
	}
	left += "; such mail stays on its disk, and cannot be sent again after the removal"
	if r.yes {
		r.warn([]string{left})
		return true, nil
	}
	if err := r.confirm(fmt.Sprintf("%s; 'postroadctl queue messages failed --node %[2]s' lists it\nremove %[2]s", left, r.name)); err != nil {
		r.warn([]string{fmt.Sprintf("%[1]s stays drained; 'postroadctl node undrain %[1]s' calls the removal off", r.name)})
		return false, err
	}
	return true, nil
}

// someFailedMail returns the IDs of the node's oldest failed mail, which it hands over first.
func (r *removal) someFailedMail(ctx context.Context) (ids []string, known bool) {
	ctx, cancel := context.WithTimeout(ctx, questionWithin)
	defer cancel()
	m, err := queuev1.NewQueueServiceClient(r.conn).Messages(ctx, &queuev1.MessagesRequest{Queue: mail.QueueFailed, Node: r.name})
	for _, message := range m.GetMessages() {
		ids = append(ids, message.GetQueueId())
	}
	return ids, err == nil && len(m.GetMissing()) == 0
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
