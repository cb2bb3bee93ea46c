package steward

import (
	"context"
	"crypto/sha256"
	"errors"
	"strings"
	"time"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/etcd"
)

// retryValuesAfter repeats a refused apply, because an older pod may have gone or a missing object may have been added.
const retryValuesAfter = 30 * time.Second

// attempt is the last apply of this steward.
type attempt struct {
	values  string
	secrets [sha256.Size]byte
	at      time.Time
	err     error
}

// followValues applies the ConfigMap if etcd lacks it. Each steward also applies it once after its start
// and after a change of its mounted Secrets, because only it can know of those.
func (s *steward) followValues(ctx context.Context, d *etcd.Directory) error {
	last := s.attempt
	secrets := secretsDigest()
	sameSecrets := !last.at.IsZero() && last.secrets == secrets
	switch {
	case s.values.err == nil && s.charter.Applied == s.values.digest && sameSecrets:
		s.attempt.err = nil // another steward has succeeded
		return nil
	case last.err != nil && last.values == s.values.digest && sameSecrets && time.Since(last.at) < retryValuesAfter:
		return last.err
	}
	taken := false
	if err := s.update(ctx, func(r *roster) { taken = r.takeTurn(s.self, time.Now()) }); err != nil {
		return err
	}
	if !taken {
		return last.err
	}
	err := s.applyValues(ctx, d)
	applied := s.values.digest
	if err != nil {
		applied = ""
	}
	if !errors.Is(err, directory.ErrUnavailable) {
		s.attempt = attempt{values: s.values.digest, secrets: secrets, at: time.Now(), err: err}
	}
	return errors.Join(err, s.update(ctx, func(r *roster) { r.endTurn(s.self, applied) }))
}

// applyValues reads the ConfigMap again, because another steward may have applied a newer one before this turn began.
func (s *steward) applyValues(ctx context.Context, d *etcd.Directory) error {
	ctx, cancel := context.WithTimeout(ctx, applyWithin)
	defer cancel()
	if err := s.readValues(ctx); err != nil {
		return errors.Join(directory.ErrUnavailable, err)
	}
	var stored []*directoryv1.Object
	for _, kind := range []string{directory.KindVirtualServer, directory.KindSMTPConnector, directory.KindMailRule} {
		list, _, err := d.List(ctx, kind)
		if err != nil {
			return errors.Join(directory.ErrUnavailable, err)
		}
		stored = append(stored, list...)
	}
	objs, err := s.values.objects(ctx, s.release, s.charter.organization, stored...)
	if err != nil {
		return err
	}
	file := &directoryv1.File{Name: "ConfigMap/" + s.name, Objects: int32(len(objs)), Mounted: true}
	ctx = context.WithValue(ctx, directory.AuthorKey{}, directory.Author{Who: administrator, Command: "apply", Reason: "the values of the chart",
		Apply: &directoryv1.ApplyRequest{Files: []*directoryv1.File{file}}})
	changes, _, warnings, err := d.ApplyLabelled(ctx, objs, directory.MountedLabel, true, false)
	for _, c := range changes {
		if err == nil && c.Action != directoryv1.Action_ACTION_UNCHANGED {
			s.say("%s %s", c.Key(), strings.ToLower(strings.TrimPrefix(c.Action.String(), "ACTION_")))
		}
	}
	for _, w := range warnings {
		s.say("Warning: %v", w)
	}
	return err
}

func (s *steward) readValues(ctx context.Context) error {
	m, err := s.kube.ConfigMap(ctx, s.name)
	if err == nil {
		s.values = valuesOf(m)
	}
	return err
}
