package grants

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/postroad/postroad/store/safefile"
)

// sessionFile keeps a session over a restart. Its name and its key are derived from the browser's
// secret, so a copy of the node's disk opens no session and shows no token.
type sessionFile struct {
	path   string
	cipher cipher.AEAD

	mu      sync.Mutex
	removed bool // keeps a renewal that is under way from writing the file again
}

func (all *Sessions) fileOf(secret string) *sessionFile {
	name := sha256.Sum256([]byte("name " + secret))
	key := sha256.Sum256([]byte("key " + secret))
	block, _ := aes.NewCipher(key[:]) // neither call fails with a key of this size
	aead, _ := cipher.NewGCMWithRandomNonce(block)
	return &sessionFile{path: filepath.Join(all.Folder, fmt.Sprintf("%x", name)), cipher: aead}
}

func (f *sessionFile) write(k kept) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	plain, err := json.Marshal(k)
	if err != nil || f.removed {
		return err
	}
	if err := safefile.MakeFolder(filepath.Dir(f.path), 0o700); err != nil {
		return err
	}
	return safefile.Write(f.path, f.cipher.Seal(nil, nil, plain, nil), 0o600)
}

// read fails for a session that has not been used for the time idle.
func (f *sessionFile) read(k *kept, idle time.Duration) error {
	if isIdle(f.path, idle) {
		return fs.ErrNotExist
	}
	sealed, err := os.ReadFile(f.path)
	if err != nil {
		return err
	}
	plain, err := f.cipher.Open(nil, nil, sealed, nil)
	if err != nil {
		return err
	}
	return json.Unmarshal(plain, k)
}

func (f *sessionFile) remove() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.removed = true
	if os.Remove(f.path) == nil {
		_ = safefile.SyncFolder(filepath.Dir(f.path))
	}
}

// isIdle goes by the time of the file, which each renewal writes.
func isIdle(path string, idle time.Duration) bool {
	info, err := os.Stat(path)
	return err != nil || time.Since(info.ModTime()) >= idle
}

// sweep removes the files of sessions that nobody has resumed.
func (all *Sessions) sweep() {
	files, _ := os.ReadDir(all.Folder)
	for _, file := range files {
		if path := filepath.Join(all.Folder, file.Name()); isIdle(path, all.Idle) {
			_ = os.Remove(path)
		}
	}
}
