package recovery

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"reflect"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/node/authority/trust"
	"github.com/postroad/postroad/store/directory"
)

const (
	// After a change of the configuration, a node looks at its files after firstLook, and then backs off to lookAtFiles.
	firstLook   = time.Second
	lookAtFiles = 15 * time.Second
	// A node with unchanged files asks for the recovery key after recheckKey. The deposit is larger, and changes
	// behind the node's back only if etcd is restored.
	recheckKey     = 40 * time.Second
	recheckDeposit = time.Hour
)

// Catalog is the node's copy of the configuration; see the methods of catalog.Catalog.
type Catalog interface {
	Config() *directory.Configuration
	Subscribe(func(*directory.Configuration)) (cancel func())
}

// Depositor keeps a node's ACME keys and secret files deposited in etcd, from where they enter the backups.
type Depositor struct {
	Store   Store
	Node    *trust.Identity
	Catalog Catalog
	// ACME is the node's folder acme.
	ACME   string
	Folder ConfigFolder
	Log    *zap.Logger

	last comparison // zero after a failure
}

// comparison is the last time at which etcd had all that the node holds.
type comparison struct {
	has          holdings
	escrow       []byte
	at, keyAsked time.Time
	leftOut      error // names the files that did not fit
}

// holdings is what a node has on its disk.
type holdings struct {
	keys map[string][]byte
	// files has each named path that may be in the configuration folder. It is nil if the node does not know its Server.
	files map[string]localFile
}

type localFile struct {
	content   []byte // nil if the file is missing, empty or unreadable
	elsewhere bool
}

func (h holdings) isEmpty() bool {
	for _, f := range h.files {
		if f.content != nil || f.elsewhere {
			return false
		}
	}
	return len(h.keys) == 0
}

// Run deposits until ctx ends.
func (d *Depositor) Run(ctx context.Context) {
	changed := make(chan struct{}, 1)
	defer d.Catalog.Subscribe(func(*directory.Configuration) { pace.Wake(changed) })()
	var keysFailed, filesFailed bool
	for pause := firstLook; pace.Sleep(ctx, firstLook); {
		errKeys, errFiles := d.update(ctx, time.Now())
		if errKeys != nil && !keysFailed && ctx.Err() == nil {
			d.Log.Warn("backup_lacks_acme_keys", zap.Error(errKeys))
		}
		if errFiles != nil && !filesFailed && ctx.Err() == nil {
			d.Log.Warn("backup_lacks_files", zap.Error(errFiles))
		}
		keysFailed, filesFailed = errKeys != nil, errFiles != nil
		select {
		case <-changed:
			pause = firstLook
		case <-time.After(pause - firstLook):
			pause = min(2*pause, lookAtFiles)
		case <-ctx.Done():
		}
	}
}

// update compares the disk with the deposit once. A fault of the keys does not keep the files out, nor the reverse.
func (d *Depositor) update(ctx context.Context, now time.Time) (errKeys, errFiles error) {
	has := holdings{files: d.readFiles()}
	has.keys, errKeys = keysIn(d.ACME)
	last := d.last
	unchanged := !last.at.IsZero() && reflect.DeepEqual(has, last.has)
	if unchanged && (has.isEmpty() || now.Sub(last.keyAsked) < recheckKey) {
		return errKeys, last.leftOut
	}
	d.last = comparison{}
	escrow, err := d.Store.Escrow(ctx)
	if err != nil {
		return errKeys, nil // other events report an etcd that does not answer
	}
	next := comparison{has: has, escrow: escrow, at: now, keyAsked: now}
	switch {
	case escrow == nil && !has.isEmpty():
		return errKeys, nil // init is about to create the recovery key, or doctor reports its lack
	case unchanged && bytes.Equal(escrow, last.escrow) && now.Sub(last.at) < recheckDeposit:
		next.at, next.leftOut = last.at, last.leftOut
	case escrow != nil:
		next.leftOut, err = d.put(ctx, has, escrow)
	}
	if err == nil {
		d.last = next
	}
	if len(has.keys) > 0 {
		errKeys = err
	}
	if len(has.files) > 0 {
		errFiles = cmp.Or(err, next.leftOut)
	}
	return errKeys, errFiles
}

func (d *Depositor) readFiles() map[string]localFile {
	conf := d.Catalog.Config()
	if _, known := conf.Server(d.Node.Name.Name); !known {
		return nil
	}
	files := map[string]localFile{}
	for _, f := range filesNamedFor(conf, d.Node.Name.Name) {
		if placeOf(f.Path) != FileMissing {
			continue
		}
		// Whatever uses a file reports that it cannot be read.
		content, err := d.Folder.read(f.Path, MaxDeposit)
		if err != nil || len(content) == 0 {
			content = nil
		}
		files[f.Path] = localFile{content, errors.Is(err, errElsewhere)}
	}
	return files
}

// put writes the deposit if it differs from the stored one.
func (d *Depositor) put(ctx context.Context, has holdings, escrow []byte) (leftOut, err error) {
	e, err := ParseEscrow(escrow, d.Node.Roots())
	if err != nil {
		return nil, err
	}
	stored, err := d.Store.Deposit(ctx, d.Node.Name.Name)
	if err != nil {
		return nil, err
	}
	earlier, _ := parseDeposit(stored)
	next := earlier
	if err := next.sealKeys(has.keys, d.Node.Name.Name, e.Key); err != nil {
		return nil, err
	}
	if has.files != nil {
		if next.Files, err = d.sealFiles(has.files, earlier.Files, e.Key); err != nil {
			return nil, err
		}
	}
	leftOut = next.fit()
	if reflect.DeepEqual(next, earlier) {
		return leftOut, nil
	}
	if stored, err = json.Marshal(next); err != nil {
		return nil, err
	}
	return leftOut, d.Store.PutDeposit(ctx, d.Node.Name.Name, stored)
}

func (d *deposit) sealKeys(keys map[string][]byte, server, recoveryKey string) error {
	if len(keys) == 0 { // a host with a new disk leaves the keys of its predecessor
		return nil
	}
	plain, err := json.Marshal(keys)
	digest := sha256.Sum256(append([]byte(recoveryKey), plain...))
	if err != nil || d.Labelled && bytes.Equal(d.Digest, digest[:]) {
		return err
	}
	labelled := maps.Clone(keys)
	labelled[ownerEntry] = []byte(server)
	if plain, err = json.Marshal(labelled); err != nil {
		return err
	}
	d.Digest, d.Labelled = digest[:], true
	d.Sealed, err = seal(plain, recoveryKey)
	return err
}

// sealFiles drops the copies of the files that are no longer named, or that have been moved elsewhere.
func (d *Depositor) sealFiles(files map[string]localFile, earlier map[string]sealedFile, recoveryKey string) (map[string]sealedFile, error) {
	nodeSecret, err := x509.MarshalPKCS8PrivateKey(d.Node.Certificate().PrivateKey)
	if err != nil {
		return nil, err
	}
	next := map[string]sealedFile{}
	for path, f := range files {
		plain := filePlaintext(d.Node.Name.Name, path, f.content)
		copied, hasCopy := earlier[path]
		switch {
		case f.elsewhere:
			next[path] = sealedFile{Elsewhere: true}
		case f.content != nil && !bytes.Equal(copied.Digest, fileDigest(nodeSecret, recoveryKey, plain, copied.Sealed)):
			sealed, err := seal(plain, recoveryKey)
			if err != nil {
				return nil, err
			}
			next[path] = sealedFile{Digest: fileDigest(nodeSecret, recoveryKey, plain, sealed), Sealed: sealed}
		case hasCopy: // also if the file is missing or empty, as on a new disk or while a script writes it
			next[path] = copied
		}
	}
	return next, nil
}

// fit removes the largest files until a member accepts the deposit, and names them. The ACME keys always stay.
func (d *deposit) fit() (leftOut error) {
	largestFirst := slices.SortedFunc(maps.Keys(d.Files), func(a, b string) int {
		return cmp.Or(cmp.Compare(len(d.Files[b].Sealed), len(d.Files[a].Sealed)), cmp.Compare(a, b))
	})
	d.Files = maps.Clone(d.Files)
	for _, path := range largestFirst {
		if stored, _ := json.Marshal(d); len(stored) <= MaxDeposit {
			break
		}
		delete(d.Files, path)
		leftOut = errors.Join(leftOut, fmt.Errorf("%s is too large, because backups have room for about 700 KiB from each server; keep a copy yourself", path))
	}
	if len(d.Files) == 0 {
		d.Files = nil
	}
	return leftOut
}

// keysIn reads the keys and certificates below a folder, and leaves out the records of attempts.
func keysIn(folder string) (map[string][]byte, error) {
	files := map[string][]byte{}
	root := os.DirFS(folder)
	err := fs.WalkDir(root, ".", func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() && isKeyOrCertificate(path) {
			files[path], err = fs.ReadFile(root, path)
		}
		return err
	})
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return files, nil
}
