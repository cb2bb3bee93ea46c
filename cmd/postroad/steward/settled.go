package steward

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/postroad/postroad/node/admin/verify"
	"github.com/postroad/postroad/node/authority/trust"
	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
	"github.com/postroad/postroad/store/directory"
)

// Settled says what the stewards of this pod's release have left to do. It returns nil if that is nothing.
func Settled(ctx context.Context) error {
	s, err := newSteward(io.Discard)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, 20*time.Second)
	defer cancel()
	if err := s.checkRelease(ctx); err != nil {
		return err
	}
	if s.admin, err = trust.Load(administratorFiles()); err != nil {
		return fmt.Errorf("the steward has not set this pod up yet: %w", err)
	}
	d, err := s.connect(ctx)
	if err != nil {
		return err
	}
	defer d.Close()
	objs, _, err := d.List(ctx, directory.KindServer)
	if err != nil {
		return err
	}
	for _, o := range objs {
		if n, isPod := s.ordinal(o.GetMetadata().GetName()); isPod && n >= s.replicas {
			return fmt.Errorf("%s is surplus, and has not been removed yet", directory.KeyOf(o))
		}
	}
	conf, err := d.Configuration(ctx)
	if err != nil {
		return err
	}
	conn, err := dialNode(s.adminAddress(s.self), s.admin)
	if err != nil {
		return err
	}
	defer conn.Close()
	m, err := nodev1.NewNodeServiceClient(conn).Nodes(ctx, &nodev1.NodesRequest{})
	if err != nil {
		return fmt.Errorf("the node of this pod does not answer: %w", err)
	}
	return s.unsettled(m, s.replicas, lastChange(conf), time.Now())
}

// lastChange returns the revision that a node needs to have all present objects.
func lastChange(conf *directory.Configuration) (revision int64) {
	for _, o := range conf.Objects() {
		revision = max(revision, o.GetMetadata().GetRevision())
	}
	return revision
}

// checkRelease compares the roster with the release. Unlike a round, it changes nothing.
func (s *steward) checkRelease(ctx context.Context) error {
	set, errSet := s.kube.StatefulSet(ctx, s.name)
	secret, errSecret := s.kube.Secret(ctx, s.organizationSecret())
	recalled, errPods := s.kube.Pods(ctx, recalledLabel, s.name)
	if err := errors.Join(errSet, errSecret, errPods, s.readValues(ctx)); err != nil {
		return err
	}
	if set == nil || secret == nil {
		return errors.New("the organisation has not been set up yet")
	}
	if err := s.adopt(secret); err != nil {
		return err
	}
	s.replicas = set.Spec.Replicas
	if len(recalled) > 0 {
		return fmt.Errorf("the pod %s is leaving", recalled[0].Metadata.Name)
	}
	return s.unfinished(s.charter.roster, s.replicas, s.values.digest)
}

func (r release) unfinished(all roster, replicas int, values string) error {
	for _, n := range slices.Sorted(maps.Keys(all.Seats)) {
		if n >= replicas {
			return fmt.Errorf("the pod %s has not left yet", r.pod(n))
		}
		if n < maxMembers && all.Seats[n].Vote != voting {
			return fmt.Errorf("the member of %s has not joined etcd yet", r.pod(n))
		}
	}
	if !all.Founded || all.Applied == "" || all.Applied != values {
		return errors.New("the values have not been applied yet; 'postroadctl doctor' says if they are refused")
	}
	return nil
}

func (r release) unsettled(m *nodev1.NodesResponse, replicas int, revision int64, now time.Time) error {
	for ordinal := range replicas {
		name := r.pod(ordinal)
		switch n := verify.Named(m.GetNodes(), name); {
		case n == nil:
			return fmt.Errorf("the node %s has not joined yet, or does not answer", name)
		case n.GetReadiness().GetReason() != "":
			return fmt.Errorf("the node %s takes no mail: %s", name, n.GetReadiness().GetReason())
		case !n.GetDirectoryConnected() || n.GetDirectoryRevision() < revision:
			return fmt.Errorf("the node %s lacks the newest configuration", name)
		case ordinal < maxMembers && !votes(m.GetEtcd(), name):
			return fmt.Errorf("the member of %s does not answer, or has no vote", name)
		case verify.Recovering(m, name, now) != "":
			return errors.New(verify.Recovering(m, name, now))
		case n.GetMailLost() != "":
			return fmt.Errorf("the node %s %s", name, n.GetMailLost())
		}
	}
	return nil
}
