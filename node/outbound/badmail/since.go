package badmail

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// Since counts the messages that were put into a folder after a time, and returns the newest of them.
// If ctx ends or the folder cannot be read, it returns the count so far with the error.
func Since(ctx context.Context, folder string, after time.Time) (count int, newest Entry, err error) {
	f, err := os.Open(folder)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, newest, nil
	} else if err != nil {
		return 0, newest, err
	}
	defer f.Close()
	name := ""
	latest := after
	for err == nil {
		var files []fs.FileInfo
		if files, err = f.Readdir(1024); err == nil {
			err = ctx.Err()
		}
		for _, file := range files {
			if !strings.HasSuffix(file.Name(), ".json") || !file.ModTime().After(after) {
				continue
			}
			count++
			if file.ModTime().After(latest) {
				name, latest = file.Name(), file.ModTime()
			}
		}
	}
	if text, unread := os.ReadFile(filepath.Join(folder, name)); unread != nil || json.Unmarshal(text, &newest) != nil {
		newest.Reason = "the file " + name + " cannot be read"
	}
	if err == io.EOF {
		err = nil
	}
	return count, newest, err
}
