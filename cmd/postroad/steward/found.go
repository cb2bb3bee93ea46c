package steward

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"time"

	"github.com/postroad/postroad/cmd/postroad/steward/kube"
	"github.com/postroad/postroad/node/authority/recovery"
	"github.com/postroad/postroad/node/authority/trust"
	"github.com/postroad/postroad/node/authority/trustsync"
	"github.com/postroad/postroad/node/review"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/etcd"
)

// begin writes the CA into the Secret, which is nil or has only what a user has put there. Kubernetes lets one such write succeed.
func (s *steward) begin(ctx context.Context, given *kube.Secret) (*kube.Secret, error) {
	secret := kube.Secret{Metadata: s.secretMetadata(s.organizationSecret()), Data: map[string][]byte{}}
	if given != nil {
		secret.Metadata = given.Metadata
		maps.Copy(secret.Data, given.Data)
	}
	backup, err := s.kube.Secret(ctx, s.backupSecret())
	if err != nil {
		return nil, err
	}
	older, err := s.hasOlderClaims(ctx)
	if err != nil {
		return nil, err
	}
	existed := backup != nil || s.volume.Root != "" || older
	hasKey := len(secret.Data[recovery.KeyFile]) > 0
	var first roster
	switch {
	case !hasKey && existed:
		return nil, fmt.Errorf("an organisation exists, but its Secret %s is missing; create it with the key %s, as the manual's page kubernetes.md "+
			"describes. To start anew, rescue any queued mail, and then delete the Secret %s and the claims of all pods",
			s.organizationSecret(), recovery.KeyFile, s.backupSecret())
	case s.self != 0 || s.replicas == 0:
		return nil, fmt.Errorf("the pod %s has not set the organisation up yet; its container steward logs why", s.pod(0))
	case hasKey:
		first.giveUpEtcd(time.Now())
		err = s.authorityFromBackup(ctx, secret)
	default:
		err = s.newAuthority(ctx, secret)
	}
	if err != nil {
		return nil, err
	}
	secret.Data[rosterKey] = first.encode()
	return s.kube.PutSecret(ctx, secret)
}

// claimedWithin is more than a StatefulSet needs to create the claims of all its pods.
const claimedWithin = time.Minute

// hasOlderClaims reports whether other pods had their volumes long before the first pod got its own.
func (s *steward) hasOlderClaims(ctx context.Context) (older bool, err error) {
	var first time.Time
	for n := range maxMembers {
		claim, err := s.kube.Claim(ctx, s.claim(n))
		switch {
		case err != nil:
			return false, err
		case claim == nil:
		case n == 0:
			first = claim.Metadata.CreationTimestamp
		case first.Sub(claim.Metadata.CreationTimestamp) > claimedWithin:
			return true, nil
		}
	}
	return false, nil
}

// newAuthority first checks the values, because the name of the organisation comes from them and stays for good.
func (s *steward) newAuthority(ctx context.Context, into kube.Secret) error {
	objs, err := s.values.objects(ctx, s.release, "")
	if err != nil {
		return err
	}
	if err := directory.Invalid(directory.Validate(append(objs, s.newServer("")))); err != nil {
		return err
	}
	key, err := recovery.NewKey()
	if err != nil {
		return err
	}
	into.Data[recovery.KeyFile] = []byte(key.Secret() + "\n")
	return takeAuthority(into, func(folder string) error {
		_, err := trust.OpenAuthority(folder, organizationIn(objs), time.Now())
		return err
	})
}

func (s *steward) authorityFromBackup(ctx context.Context, into kube.Secret) error {
	b, err := s.openBackup(ctx, into)
	if err != nil {
		return err
	}
	return takeAuthority(into, b.WriteAuthority)
}

// takeAuthority puts the CA that write leaves in a folder into a Secret.
func takeAuthority(into kube.Secret, write func(folder string) error) error {
	folder, err := os.MkdirTemp(ownFolder, "new-ca")
	if err != nil {
		return err
	}
	defer os.RemoveAll(folder)
	if err := write(folder); err != nil {
		return err
	}
	for _, name := range []string{trust.AuthorityCert, trust.AuthorityKey} {
		if into.Data[name], err = os.ReadFile(filepath.Join(folder, name)); err != nil {
			return err
		}
	}
	return nil
}

// found fills the new etcd of the first pod, and then lets the other pods join.
func (s *steward) found(ctx context.Context, d *etcd.Directory) error {
	ctx = context.WithValue(ctx, directory.AuthorKey{}, directory.Author{Who: administrator, Command: "postroad steward"})
	restored := s.charter.Restored
	fill := s.loadValues
	if !restored.IsZero() {
		fill = s.loadBackup
	}
	if err := fill(ctx, d); err != nil {
		return err
	}
	return s.update(ctx, func(r *roster) {
		if r.Restored.Equal(restored) {
			r.Founded = true
			r.setVote(s.self, voting)
		}
	})
}

func (s *steward) loadValues(ctx context.Context, d *etcd.Directory) error {
	objs, err := s.values.objects(ctx, s.release, s.charter.organization)
	if err != nil {
		return err
	}
	key, err := recoveryKeyIn(s.charter.secret)
	if err != nil {
		return err
	}
	escrow, err := recovery.NewEscrow(key, s.charter.ca, caFolder, time.Now())
	if err != nil {
		return err
	}
	origin, err := d.Origin(ctx)
	if err == nil && origin.GetIdentity() == "" {
		err = s.storeFirst(ctx, d, objs)
	}
	if err != nil {
		return err
	}
	return d.PutEscrow(ctx, escrow.Encode())
}

// storeFirst writes the first configuration, and logs its warnings.
func (s *steward) storeFirst(ctx context.Context, d *etcd.Directory, objs []*directory.Object) error {
	for _, o := range objs {
		o.Metadata.Label = directory.MountedLabel // as the values will be applied from now on
	}
	s.say("Founding the organisation %s.", s.charter.organization)
	objs = append(objs, s.newServer(s.charter.organization))
	warnings := review.First(ctx, objs)
	_, _, _, err := d.Apply(ctx, objs, false)
	if err == nil {
		s.sayWarnings(warnings)
	}
	return err
}

func (s *steward) loadBackup(ctx context.Context, d *etcd.Directory) error {
	b, err := s.openBackup(ctx, s.charter.secret)
	if err != nil {
		return err
	}
	made := b.Created.UTC().Format(time.RFC3339)
	s.say("Restoring the organisation %s from the backup of %s.", b.Organization, made)
	if err := trustsync.Add(ctx, d, b.Record); err != nil {
		return err
	}
	if _, _, err := d.Restore(ctx, b.Origin, b.Objects, 0, false); err != nil {
		return err
	}
	if err := b.PutBack(ctx, d); err != nil {
		return err
	}
	return s.update(ctx, func(r *roster) {
		for _, o := range b.Objects {
			if n, isPod := s.ordinal(o.GetMetadata().GetName()); isPod && o.GetServer() != nil {
				r.change(n, func(*seat) {}) // with a seat, a surplus Server is removed
			}
		}
		r.noteLoss("The volumes of most members of etcd were gone, so the configuration was restored from the backup of "+made+
			". Mail that waited only on those volumes is lost.", time.Now())
	})
}

// giveUpEtcd begins a restore if etcd is beyond repair and there is a backup.
func (s *steward) giveUpEtcd(ctx context.Context, silent time.Duration) error {
	if s.self != 0 || !s.charter.beyondRepair(silent) {
		return nil
	}
	b, err := s.openBackup(ctx, s.charter.secret)
	if err == nil && !s.charter.hasRoot(b.Escrow.Root()) {
		err = errors.New("the backup belongs to another certificate authority")
	}
	if err != nil {
		return fmt.Errorf("the volumes of most members of etcd are gone, and the configuration cannot be restored: %w", err)
	}
	return s.update(ctx, func(r *roster) {
		if r.beyondRepair(silent) {
			r.giveUpEtcd(time.Now())
		}
	})
}
