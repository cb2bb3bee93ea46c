package document

import (
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// checkouts has the state of each git checkout by its root, so that git is asked once for a folder of files.
type checkouts map[string]*directoryv1.File

// describe names a file. A file in git has the same name in every checkout.
func (c checkouts) describe(path string, objects int) *directoryv1.File {
	f := &directoryv1.File{Name: directory.Piped, Objects: int32(objects)}
	name, err := filepath.Abs(path)
	if info, missing := os.Stat(path); path == Stdin || errors.Join(err, missing) != nil || !info.Mode().IsRegular() || strings.HasPrefix(name, "/dev/") {
		return f
	}
	for root := filepath.Dir(name); root != filepath.Dir(root); root = filepath.Dir(root) {
		if _, err := os.Stat(filepath.Join(root, ".git")); err != nil {
			continue
		}
		if c[root] == nil {
			c[root] = checkedOut(root)
		}
		f.Name = strings.ToValidUTF8(filepath.ToSlash(name[len(root)+1:]), "?")
		f.Commit = c[root].GetCommit()
		f.CommitUnix = c[root].GetCommitUnix()
		f.Uncommitted = c[root].GetUncommitted()
		return f
	}
	host, _ := os.Hostname()
	f.Name = strings.ToValidUTF8(host+":"+name, "?")
	return f
}

// checkedOut asks git for the commit of a checkout. It stays unknown without git.
func checkedOut(root string) *directoryv1.File {
	f := &directoryv1.File{}
	out, err := exec.Command("git", "-C", root, "rev-list", "--max-count=1", "--timestamp", "HEAD", "--").Output()
	if words := strings.Fields(string(out)); err == nil && len(words) == 2 {
		f.Commit = words[1]
		f.CommitUnix, _ = strconv.ParseInt(words[0], 10, 64)
		f.Uncommitted = exec.Command("git", "--no-optional-locks", "-C", root, "diff", "--quiet", "--no-ext-diff", "HEAD", "--").Run() != nil
	}
	return f
}

// ApplyRequest is [ReadFiles] for an apply: it also says which objects come from which file.
// [ReadSecret] completes the objects that name a file with their secret.
func ApplyRequest(paths []string, in io.Reader, limit Limit) (req *directoryv1.ApplyRequest, folds Folds, err error) {
	req = &directoryv1.ApplyRequest{FilesId: FilesID(paths)}
	known := checkouts{}
	req.Objects, _, err = decodeFiles(paths, in, limit, func(path string, objects int, more Folds) {
		req.Files = append(req.Files, known.describe(path, objects))
		folds = append(folds, more...)
	})
	return req, folds, err
}
