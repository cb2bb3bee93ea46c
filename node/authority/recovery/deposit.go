package recovery

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/node/authority/trust"
)

// lookAtKeys is how often a node compares its ACME keys with its deposit.
const lookAtKeys = 15 * time.Second

// deposit holds the ACME keys of one node in etcd. A member cannot read a node's files, so the
// node seals them itself.
type deposit struct {
	// Digest covers the files and the recovery key, and tells the node whether to deposit again.
	Digest []byte `json:"digest"`
	Sealed []byte `json:"sealed"`
}

// openDeposit returns nil for a deposit that it cannot read: one node must not spoil a whole backup.
func openDeposit(stored []byte, key Key) (files map[string][]byte) {
	var d deposit
	if json.Unmarshal(stored, &d) != nil {
		return nil
	}
	if plain, err := key.unseal(bytes.NewReader(d.Sealed)); err != nil || json.Unmarshal(plain, &files) != nil {
		return nil
	}
	maps.DeleteFunc(files, func(name string, _ []byte) bool { return !filepath.IsLocal(name) })
	return files
}

// KeepDeposit keeps the keys in a node's folder acme deposited in etcd, until ctx ends.
func KeepDeposit(ctx context.Context, s Store, node *trust.Identity, folder string, log *zap.Logger) {
	failed := false
	pace.NowAndEvery(ctx, lookAtKeys, func() {
		err := makeDeposit(ctx, s, node, folder)
		if err != nil && !failed && ctx.Err() == nil {
			log.Warn("backup_lacks_acme_keys", zap.Error(err))
		}
		failed = err != nil
	})
}

func makeDeposit(ctx context.Context, s Store, node *trust.Identity, folder string) error {
	files, err := keysIn(folder)
	if err != nil || len(files) == 0 { // a host with a new disk leaves the keys of its predecessor
		return err
	}
	stored, err := s.Escrow(ctx)
	if err != nil || stored == nil {
		return nil // other events report an etcd that does not answer
	}
	e, err := ParseEscrow(stored, node.Roots())
	if err != nil {
		return err
	}
	plain, err := json.Marshal(files)
	if err != nil {
		return err
	}
	digest := sha256.Sum256(append([]byte(e.Key), plain...))
	var d deposit
	if stored, err = s.Deposit(ctx, node.Name.Name); err != nil || json.Unmarshal(stored, &d) == nil && bytes.Equal(d.Digest, digest[:]) {
		return err
	}
	d.Digest = digest[:]
	if d.Sealed, err = seal(plain, e.Key); err != nil {
		return err
	}
	if stored, err = json.Marshal(d); err != nil {
		return err
	}
	return s.PutDeposit(ctx, node.Name.Name, stored)
}

// keysIn reads the keys and certificates below a folder, and leaves out the records of attempts.
func keysIn(folder string) (map[string][]byte, error) {
	files := map[string][]byte{}
	root := os.DirFS(folder)
	err := fs.WalkDir(root, ".", func(path string, entry fs.DirEntry, err error) error {
		ext := filepath.Ext(path)
		keyOrCertificate := ext == ".key" || ext == ".pem"
		if err == nil && entry.Type().IsRegular() && keyOrCertificate {
			files[path], err = fs.ReadFile(root, path)
		}
		return err
	})
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return files, err
}
