// Package nameless creates temporary files that have no name, so that even a killed process leaves none behind.
package nameless

import (
	"cmp"
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// Create returns an empty file on the file system of a folder. If folder is "", it uses [os.TempDir]. Where the file
// system lacks O_TMPFILE, as NFS does, the file has a name with the prefix for a moment.
func Create(folder, prefix string) (*os.File, error) {
	file, err := os.OpenFile(cmp.Or(folder, os.TempDir()), os.O_RDWR|os.O_EXCL|unix.O_TMPFILE, 0o600)
	if err == nil {
		return file, nil
	}
	// File systems and sandboxes refuse the flag with various errors. A real fault shows again in the second attempt.
	return createAndRemove(folder, prefix)
}

func createAndRemove(folder, prefix string) (*os.File, error) {
	file, err := os.CreateTemp(folder, prefix)
	if err != nil {
		return nil, err
	}
	if err := os.Remove(file.Name()); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return file, nil
}
