package member

import (
	"errors"
	"io/fs"
	"os"
	"syscall"

	"github.com/postroad/postroad/store/safefile"
)

// sector is the size that every disk writes whole or not at all.
const sector = 512

// overwrite is [safefile.Write] for a small file that changes often. If the size stays the same and fits a sector, it overwrites
// the file, which takes one flush instead of four. Nobody may read the file meanwhile.
func overwrite(path string, data []byte, mode fs.FileMode) error {
	info, err := os.Lstat(path)
	fits := err == nil && info.Mode() == mode && info.Size() == int64(len(data))
	if !fits || len(data) > sector {
		return safefile.Write(path, data, mode)
	}
	f, err := os.OpenFile(path, os.O_WRONLY|syscall.O_DSYNC, 0)
	if err != nil {
		return safefile.Write(path, data, mode) // which needs no right to the old file
	}
	_, err = f.Write(data)
	return errors.Join(err, f.Close())
}
