package steward

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/postroad/postroad/cmd/postroad/steward/kube"
	"github.com/postroad/postroad/node/authority/recovery"
	"github.com/postroad/postroad/store/directory"
)

const (
	// outbox is where the member puts a copy of each backup.
	outbox = ownFolder + "/backups"
	// backupKey has the newest backup in its Secret, and backupNameKey the name of that file, which tells its age.
	backupKey     = "backup.zip.age"
	backupNameKey = "name"
	// maxBackup leaves room for the name in the 1 MiB of a Secret.
	maxBackup = 1<<20 - 1<<10
)

// checkBackupEvery is how soon a Secret that somebody has deleted gets its backup again.
const checkBackupEvery = time.Minute

// shipment says that the Secret had this backup or a newer one at that time.
type shipment struct {
	path string
	at   time.Time
}

// shipBackup copies the member's newest backup into the Secret, unless that has a newer one.
func (s *steward) shipBackup(ctx context.Context) error {
	paths, err := recovery.List(outbox, time.Now())
	if len(paths) == 0 {
		return nil // the member reports a folder to which it cannot write
	}
	if paths[0] == s.shipped.path && time.Since(s.shipped.at) < checkBackupEvery {
		return nil
	}
	for _, older := range paths[1:] {
		err = errors.Join(err, os.Remove(older))
	}
	if err := errors.Join(err, s.storeBackup(ctx, paths[0])); err != nil {
		return err
	}
	s.shipped = shipment{paths[0], time.Now()}
	return nil
}

func (s *steward) storeBackup(ctx context.Context, path string) error {
	secret, err := s.kube.Secret(ctx, s.backupSecret())
	if err != nil {
		return err
	}
	if secret == nil {
		secret = &kube.Secret{Metadata: s.secretMetadata(s.backupSecret())}
	}
	if stored := string(secret.Data[backupNameKey]); !recovery.TimeOf(stored).Before(recovery.TimeOf(path)) && !recovery.Misdated(stored, time.Now()) {
		return nil
	}
	content, err := s.readBackup(path)
	if err != nil {
		return err
	}
	secret.Data = map[string][]byte{backupKey: content, backupNameKey: []byte(filepath.Base(path))}
	_, err = s.kube.PutSecret(ctx, *secret)
	return err
}

// readBackup refuses a backup that a restore could not use.
func (s *steward) readBackup(path string) ([]byte, error) {
	content, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	if len(content) > maxBackup {
		return nil, fmt.Errorf("the backup has %d KiB, and a Secret holds 1 MiB; save the configuration with 'postroadctl directory backup'", len(content)>>10)
	}
	key, err := recoveryKeyIn(s.charter.secret)
	if err == nil {
		_, err = recovery.Open(bytes.NewReader(content), key)
	}
	if err != nil {
		return nil, fmt.Errorf("%w; if you have replaced the recovery key, write the new one into %s of the Secret %s", err, recovery.KeyFile, s.organizationSecret())
	}
	return content, nil
}

// openBackup opens the backup in its Secret with the recovery key in another.
func (s *steward) openBackup(ctx context.Context, withKey kube.Secret) (*recovery.Backup, error) {
	key, err := recoveryKeyIn(withKey)
	if err != nil {
		return nil, err
	}
	secret, err := s.kube.Secret(ctx, s.backupSecret())
	if err != nil {
		return nil, err
	}
	if secret == nil || len(secret.Data[backupKey]) == 0 {
		return nil, fmt.Errorf("there is no Secret %s with the key %s; create it from your copy of the backup. "+
			"Without a copy, rescue any waiting mail, uninstall the chart, and delete its claims and Secrets", s.backupSecret(), backupKey)
	}
	b, err := recovery.Open(bytes.NewReader(secret.Data[backupKey]), key)
	if err != nil {
		return nil, fmt.Errorf("the Secret %s: %w", s.backupSecret(), err)
	}
	first := directory.Key{Kind: directory.KindServer, Name: s.pod(0)}
	if !slices.ContainsFunc(b.Objects, func(o *directory.Object) bool { return directory.KeyOf(o) == first }) {
		return nil, fmt.Errorf("the backup in the Secret %s has no %s; install the chart under the name of the earlier release", s.backupSecret(), first)
	}
	return b, nil
}
