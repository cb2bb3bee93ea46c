package steward

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/postroad/postroad/cmd/postroad/steward/kube"
	"github.com/postroad/postroad/node/authority/recovery"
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

// shipBackup moves the member's newest backup into the Secret, unless that has a newer one.
func (s *steward) shipBackup(ctx context.Context) error {
	paths, err := recovery.List(outbox, time.Now())
	if len(paths) == 0 {
		return nil // the member reports a folder to which it cannot write
	}
	for _, older := range paths[1:] {
		err = errors.Join(err, os.Remove(older))
	}
	if err := errors.Join(err, s.storeBackup(ctx, paths[0])); err != nil {
		return err
	}
	return os.Remove(paths[0])
}

func (s *steward) storeBackup(ctx context.Context, path string) error {
	content, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	if len(content) > maxBackup {
		return fmt.Errorf("the backup has %d KiB, and a Secret holds 1 MiB; save the configuration with 'postroadctl directory backup'", len(content)>>10)
	}
	key, err := recoveryKeyIn(s.charter.secret)
	if err == nil {
		_, err = recovery.Open(bytes.NewReader(content), key)
	}
	if err != nil {
		return fmt.Errorf("%w; if you have replaced the recovery key, write the new one into %s of the Secret %s", err, recovery.KeyFile, s.organizationSecret())
	}
	secret, err := s.kube.Secret(ctx, s.backupSecret())
	if err != nil {
		return err
	}
	if secret == nil {
		secret = &kube.Secret{Metadata: s.secretMetadata(s.backupSecret())}
	}
	if stored := string(secret.Data[backupNameKey]); recovery.TimeOf(stored).After(recovery.TimeOf(path)) && !recovery.Misdated(stored, time.Now()) {
		return nil
	}
	secret.Data = map[string][]byte{backupKey: content, backupNameKey: []byte(filepath.Base(path))}
	_, err = s.kube.PutSecret(ctx, *secret)
	return err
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
		return nil, fmt.Errorf("there is no Secret %s with the key %s; create it from your copy of the backup", s.backupSecret(), backupKey)
	}
	b, err := recovery.Open(bytes.NewReader(secret.Data[backupKey]), key)
	if err != nil {
		return nil, fmt.Errorf("the Secret %s: %w", s.backupSecret(), err)
	}
	return b, nil
}
