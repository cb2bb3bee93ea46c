package steward

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/postroad/postroad/cmd/postroad/steward/kube"
	"github.com/postroad/postroad/store/etcd"
)

const (
	// recalledLabel marks a recalled pod, and has the name of the StatefulSet.
	recalledLabel = "postroad-leaving"
	// componentLabel is in the selectors of the StatefulSet and of the Service for clients.
	componentLabel = "app.kubernetes.io/component"
)

// recallAbsent starts each surplus pod once more that has stopped before it had left. Only that pod
// can hand over the mail on its volume, and etcd may need its vote.
func (s *steward) recallAbsent(ctx context.Context) (err error) {
	s.lostPods = nil
	for _, n := range s.charter.surplus(s.replicas) {
		err = errors.Join(err, s.recall(ctx, n))
	}
	return err
}

func (s *steward) recall(ctx context.Context, ordinal int) error {
	seen := s.charter.Seats[ordinal].Volume
	pod, err := s.kube.Pod(ctx, s.pod(ordinal))
	if err != nil {
		return err
	}
	if pod != nil {
		return errors.New(s.withRemains("the surplus pod "+s.pod(ordinal)+" has not left yet.", ordinal))
	}
	claim, err := s.kube.Claim(ctx, s.claim(ordinal))
	if err != nil {
		return err
	}
	if claim == nil || claim.Metadata.DeletionTimestamp != "" {
		s.lostPods = append(s.lostPods, ordinal)
		return s.update(ctx, func(r *roster) { r.loseVolume(ordinal, seen) })
	}
	recalled, err := s.recalledPod(s.set, ordinal)
	if err == nil {
		err = s.kube.CreatePod(ctx, recalled)
	}
	if err != nil && !errors.Is(err, kube.ErrConflict) {
		text := fmt.Sprintf("%s has stopped before it had left, so any mail on the volume %s waits until replicas is at least %d.",
			s.pod(ordinal), s.claim(ordinal), ordinal+1)
		return fmt.Errorf("%s The pod cannot be started once more: %w", s.withRemains(text, ordinal), err)
	}
	return fmt.Errorf("the surplus pod %s has not left yet, and is started once more", s.pod(ordinal))
}

// recalledPod is the pod that the StatefulSet would make, with labels that keep it and clients away. It has
// the usual name, so Kubernetes never runs it beside a successor.
func (r release) recalledPod(set *kube.StatefulSet, ordinal int) (kube.Pod, error) {
	template := set.Spec.Template
	p := kube.Pod{Spec: maps.Clone(template.Spec), Metadata: kube.Metadata{
		Name: r.pod(ordinal), Labels: map[string]string{}, Annotations: template.Metadata.Annotations,
		OwnerReferences: []map[string]any{{"apiVersion": "apps/v1", "kind": "StatefulSet", "name": r.name, "uid": set.Metadata.UID}},
	}}
	maps.Copy(p.Metadata.Labels, template.Metadata.Labels)
	p.Metadata.Labels[componentLabel] = "leaving"
	p.Metadata.Labels[recalledLabel] = r.name
	var volumes []any
	if err := json.Unmarshal(p.Spec["volumes"], &volumes); err != nil {
		return p, fmt.Errorf("the volumes of the StatefulSet: %w", err)
	}
	volumes = append(volumes, map[string]any{"name": "data", "persistentVolumeClaim": map[string]string{"claimName": r.claim(ordinal)}})
	for field, value := range map[string]any{"volumes": volumes, "hostname": r.pod(ordinal), "subdomain": set.Spec.ServiceName} {
		p.Spec[field], _ = json.Marshal(value) // it has come from JSON
	}
	return p, nil
}

// dismissRecalled deletes the recalled pods that have left, have failed, or are no longer surplus.
func (s *steward) dismissRecalled(ctx context.Context) error {
	pods, err := s.kube.Pods(ctx, recalledLabel, s.name)
	if err != nil {
		return err
	}
	s.recalled = slices.ContainsFunc(pods, func(p kube.Pod) bool { return p.Metadata.Name == s.pod(s.self) })
	for _, p := range pods {
		n, ours := s.ordinal(p.Metadata.Name)
		needed := slices.Contains(s.charter.surplus(s.replicas), n) && !p.Ended()
		if !ours || p.Metadata.DeletionTimestamp != "" {
			continue
		}
		if needed {
			// A claim that is deleted waits for its pod, and a pod that has not started would wait for the claim.
			claim, err := s.kube.Claim(ctx, s.claim(n))
			if err != nil {
				return err
			}
			needed = claim != nil && (claim.Metadata.DeletionTimestamp == "" || p.Status.Phase == "Running")
		}
		if !needed {
			err = errors.Join(err, s.kube.DeletePod(ctx, p))
		}
	}
	return err
}

// removeLost removes the surplus pods whose volumes are gone, one at a time. Their keepers then send their mail.
func (s *steward) removeLost(ctx context.Context, d *etcd.Directory) error {
	if s.self != 0 || len(s.lostPods) == 0 {
		s.endRemoval()
		return nil
	}
	n := s.lostPods[0]
	server, err := s.findServer(ctx, d, n)
	if err != nil {
		return err
	}
	if server != nil {
		return s.remove(n, "--lost")
	}
	s.endRemoval()
	if err := s.dropMember(ctx, d, n); err != nil {
		return err
	}
	s.say("The pod %s, whose volume is gone, is removed from the organisation.", s.pod(n))
	return s.update(ctx, func(r *roster) {
		if r.Seats[n].Volume == "" {
			delete(r.Seats, n)
			r.noteLoss(s.deletedTooEarly(n), time.Now())
			delete(r.Remains, n)
		}
	})
}

func (s *steward) deletedTooEarly(ordinal int) string {
	return s.withRemains("The volume of "+s.pod(ordinal)+" was gone before the pod had left. Any mail there that had no second copy is lost.", ordinal)
}
