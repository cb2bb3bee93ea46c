package recovery

import (
	"cmp"
	"errors"
	"io"
	"io/fs"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"unicode/utf8"

	"github.com/postroad/postroad/internal/container"
	"github.com/postroad/postroad/node/authority/trust"
)

// ConfigFolder is the folder whose files enter the backups: /etc/postroad, or the folder etc of a container's only volume.
type ConfigFolder struct {
	// Path is written as objects write it. Root stands before it, and is empty but in tests.
	Path, Root string
	// UID and GID own what is restored. With -1, that stays the current user or group.
	UID, GID int
}

// errElsewhere says that a path does not lead to an ordinary file in the folder.
var errElsewhere = errors.New("the path leads out of the configuration folder")

// placeOf says what a clean path alone tells. It returns FileMissing for one that a node may deposit.
func placeOf(file string) FileState {
	for _, layout := range []container.Layout{container.Packaged(), container.OneVolume()} {
		name, inside := nameIn(layout.Etc, file)
		if inside && isReserved(name) {
			return FileOwn
		}
		if inside {
			return FileMissing
		}
	}
	return FileElsewhere
}

func nameIn(folder, file string) (name string, inside bool) {
	name, inside = strings.CutPrefix(file, folder+"/")
	return name, inside && isPlainName(name)
}

// isPlainName reports whether a name stays below its folder, and whether any file system and any terminal takes it.
func isPlainName(name string) bool {
	const longest = 1024
	oddPart := slices.ContainsFunc(strings.Split(name, "/"), func(part string) bool { return len(part) > 255 || part == "." || part == unfinished })
	return fs.ValidPath(name) && !oddPart && len(name) <= longest && Printable(name) == name
}

// Printable quotes a path that could move the cursor or add a line. A node may have written it into the configuration.
func Printable(file string) string {
	if strings.ContainsFunc(file, func(r rune) bool { return !strconv.IsPrint(r) || r == utf8.RuneError }) {
		return strconv.Quote(file)
	}
	return file
}

// isReserved reports whether Postroad, its package or systemd gives a name in the configuration folder a meaning of its own.
// Such a file decides whom a host trusts or what it runs as root. Without strict mode a node can change the
// configuration too, so an object that names the file proves nothing. Some volumes ignore the case of names.
func isReserved(name string) bool {
	parts := strings.Split(strings.ToLower(name), "/")
	own := []string{"node.yaml", "local.yaml", "etcd.env", trust.AuthorityCert, "node.crt", "node.key", "etcd.crt", "etcd.key", KeyFile, "first-password",
		"trial.secret", "neighbours.json", "departures", "steward.lock", container.SetupFile, container.UnappliedFile, container.TroublesFile}
	isOwn := slices.ContainsFunc(own, func(file string) bool { return strings.HasPrefix(parts[0]+".", file+".") }) // also node.yaml.rpmsave
	return isOwn || parts[0] == "ca" || slices.ContainsFunc(parts, func(part string) bool {
		isNextRoot := part == trust.AuthorityKey // `ca replace` adopts the key in any folder that it is given
		return isNextRoot || slices.Contains([]string{".yaml", ".env", ".saved"}, path.Ext(part))
	})
}

// read returns the first limit bytes of a file. Whatever a link leads to counts as elsewhere.
func (c ConfigFolder) read(file string, limit int64) ([]byte, error) {
	name, inside := nameIn(c.Path, file)
	if !inside {
		_, err := os.Lstat(c.Root + file) // after a move to the other layout, the file is only missing
		return nil, cmp.Or(err, errElsewhere)
	}
	parent, err := tree{path: c.Root + c.Path}.parentOf(name, false)
	if err != nil {
		return nil, err
	}
	defer parent.Close()
	return readOrdinary(parent, path.Base(name), limit)
}

func readOrdinary(parent *os.Root, name string, limit int64) ([]byte, error) {
	seen, err := parent.Lstat(name)
	if err != nil {
		return nil, err
	}
	if seen.Mode()&fs.ModeSymlink != 0 {
		return nil, errElsewhere
	}
	if !seen.Mode().IsRegular() {
		return nil, fs.ErrInvalid
	}
	f, err := parent.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	if opened, err := f.Stat(); err != nil || !os.SameFile(seen, opened) {
		return nil, errors.Join(err, errReplaced)
	}
	return io.ReadAll(io.LimitReader(f, limit))
}
