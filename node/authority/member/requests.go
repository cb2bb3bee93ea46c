package member

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/postroad/postroad/store/safefile"
)

// request is an empty file in the data folder, by which root asks the member for something that
// must never happen by accident. The member does the work as its own user, and removes the file.
type request string

const (
	foundRequest request = "found-cluster"
	forceRequest request = "force-new-cluster"

	// requestLife keeps a forgotten request from splitting an etcd that has recovered since.
	requestLife = 10 * time.Minute
)

func (r request) file(dir string) string { return filepath.Join(dir, string(r)) }

func (r request) make(dir string) error { return safefile.Write(r.file(dir), nil, 0o600) }

func (r request) pending(dir string) bool {
	info, err := os.Lstat(r.file(dir))
	return err == nil && time.Since(info.ModTime()).Abs() < requestLife
}

func (r request) remove(dir string) error {
	if err := os.Remove(r.file(dir)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// AllowFounding lets the member with this data folder begin a new, empty etcd if it has no
// database, whatever its --join says. The member must be running, or start within ten minutes.
func AllowFounding(dir string) error {
	if err := safefile.MakeFolder(dir, 0o700); err != nil {
		return err
	}
	return foundRequest.make(dir)
}
