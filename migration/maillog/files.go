package maillog

import (
	"archive/zip"
	"bufio"
	"bytes"
	"cmp"
	"compress/bzip2"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
	"github.com/ulikunitz/xz"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"github.com/postroad/postroad/store/textfile"
)

// source is one log: a file, a member of a zip archive, or a pipe.
type source struct {
	name     string
	size     int64 // This is the number of octets that open yields, or 0 for a pipe.
	modified time.Time
	isPipe   bool // The log can be read only once.
	open     func() (io.ReadCloser, error)
	begins   time.Time // The logs are sorted by this time.
}

// sources collects the logs that the user's paths name.
type sources struct {
	list     []source
	seen     map[string]bool // These absolute paths, with symbolic links resolved, have been added.
	archives []io.Closer     // These zip archives stay open until their members are read.
}

// close closes the zip archives.
func (s *sources) close() {
	for _, archive := range s.archives {
		archive.Close()
	}
}

// addStdin adds the standard input as a log.
func (s *sources) addStdin(stdin io.Reader) {
	open := func() (io.ReadCloser, error) { return io.NopCloser(stdin), nil }
	s.list = append(s.list, source{name: "standard input", modified: time.Now(), isPipe: true, open: open})
}

// add adds a file, a pipe, the members of a zip archive, or all files below a folder. A file that is named twice is
// added once.
func (s *sources) add(path string) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	resolved, err := filepath.EvalSymlinks(path)
	if err == nil {
		resolved, err = filepath.Abs(resolved)
	}
	if err == nil && s.seen[resolved] {
		return nil
	}
	s.seen[resolved] = true
	if info.IsDir() {
		return s.addFolder(path)
	}
	open := func() (io.ReadCloser, error) { return os.Open(path) }
	if !info.Mode().IsRegular() {
		s.list = append(s.list, source{name: path, modified: time.Now(), isPipe: true, open: open})
		return nil
	}
	isZip, err := fileBeginsWith(path, zipMagic)
	if err != nil {
		return err
	}
	if isZip {
		return s.addArchive(path)
	}
	s.list = append(s.list, source{name: path, size: info.Size(), modified: info.ModTime(), open: open})
	return nil
}

// addFolder adds the files, folders and symbolic links in a folder. It skips pipes, sockets and devices.
func (s *sources) addFolder(path string) error {
	entries, err := os.ReadDir(path)
	if err != nil {
		return err
	}
	for _, entry := range entries {
		isSpecial := entry.Type()&^(fs.ModeDir|fs.ModeSymlink) != 0
		if isSpecial {
			continue
		}
		if err := s.add(filepath.Join(path, entry.Name())); err != nil {
			return err
		}
	}
	return nil
}

// addArchive adds each file in a zip archive as a log.
func (s *sources) addArchive(path string) error {
	archive, err := zip.OpenReader(path)
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	s.archives = append(s.archives, archive)
	for _, f := range archive.File {
		if !f.FileInfo().IsDir() {
			s.list = append(s.list, source{name: path + "/" + f.Name, size: int64(f.UncompressedSize64), modified: f.Modified, open: f.Open})
		}
	}
	return nil
}

// fileBeginsWith reports whether the content of a file begins with magic.
func fileBeginsWith(path, magic string) (bool, error) {
	f, err := os.Open(path)
	if err != nil {
		return false, err
	}
	defer f.Close()
	head := make([]byte, len(magic))
	n, _ := io.ReadFull(f, head)
	return string(head[:n]) == magic, nil
}

// totalSize returns the size of all logs, or 0 if that is unknown because one of them is a pipe.
func (s *sources) totalSize() (total int64) {
	for _, log := range s.list {
		if log.isPipe {
			return 0
		}
		total += log.size
	}
	return total
}

// sort orders the logs by the times in their first lines, because the names of rotated files follow no rule that holds
// everywhere. A log without such a time is placed by its modification time. Pipes come last, in the order given.
func (s *sources) sort() {
	for i := range s.list {
		log := &s.list[i]
		log.begins = log.modified
		if !log.isPipe && len(s.list) > 1 {
			log.begins = cmp.Or(log.firstTime(), log.modified)
		}
	}
	slices.SortStableFunc(s.list, func(a, b source) int {
		switch {
		case a.isPipe && b.isPipe:
			return 0
		case a.isPipe:
			return 1
		case b.isPipe:
			return -1
		}
		return cmp.Or(a.begins.Compare(b.begins), a.modified.Compare(b.modified))
	})
}

// firstTime returns the first time that it finds near the beginning of the log, or zero. It ignores errors, because
// they occur again and are reported when the log is read.
func (s *source) firstTime() time.Time {
	raw, err := s.open()
	if err != nil {
		return time.Time{}
	}
	defer raw.Close()
	text, release, err := decode(raw)
	if err != nil {
		return time.Time{}
	}
	defer release()
	lines := bufio.NewScanner(io.LimitReader(text, 64<<10))
	for lines.Scan() {
		if t := timeOfLine(trimLine(lines.Text()), s.modified); !t.IsZero() {
			return t
		}
	}
	return time.Time{}
}

// These octets at the beginning of a file identify its format.
const (
	zipMagic     = "PK\x03\x04"
	gzipMagic    = "\x1f\x8b"
	bzip2Magic   = "BZh"
	xzMagic      = "\xfd7zXZ\x00"
	zstdMagic    = "\x28\xb5\x2f\xfd"
	journalMagic = "LPKSHHRH"
)

// A tar archive is identified by tarMagic at tarMagicOffset.
const (
	tarMagic       = "ustar"
	tarMagicOffset = 257
)

// decode returns the text of a log in UTF-8. It recognises compression and encoding by the content and not by the
// file's name. Unless there is an error, the caller must call release after reading.
func decode(raw io.Reader) (text io.Reader, release func(), err error) {
	content, release, err := decompress(raw)
	if err != nil {
		return nil, nil, err
	}
	text, err = toUTF8(content)
	if err != nil {
		release()
		return nil, nil, err
	}
	return text, release, nil
}

// decompress undoes gzip, bzip2, xz or zstd, and passes other content through. release frees the decompressor.
func decompress(raw io.Reader) (content io.Reader, release func(), err error) {
	in := bufio.NewReaderSize(raw, 64<<10)
	head, _ := in.Peek(len(xzMagic)) // No other compression has a longer magic.
	beginsWith := func(magic string) bool { return bytes.HasPrefix(head, []byte(magic)) }
	switch {
	case beginsWith(gzipMagic):
		content, err = gzip.NewReader(in)
	case beginsWith(bzip2Magic):
		content = bzip2.NewReader(in)
	case beginsWith(xzMagic):
		content, err = xz.NewReader(in)
	case beginsWith(zstdMagic):
		decoder, err := zstd.NewReader(in, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(128<<20))
		if err != nil {
			return nil, nil, err
		}
		return decoder, decoder.Close, nil
	case beginsWith(zipMagic):
		err = errors.New("a zip archive cannot be read from a pipe or from another archive; name its file")
	default:
		content = in
	}
	return content, func() {}, err
}

// toUTF8 follows a byte-order mark, and passes other text through. It refuses tar archives and binary journals with advice.
// Unlike textfile.NewReader it lets broken characters pass: they are common in logs, and spoil only their own line.
func toUTF8(content io.Reader) (io.Reader, error) {
	const headSize = tarMagicOffset + len(tarMagic)
	in := bufio.NewReaderSize(content, 64<<10)
	head, err := in.Peek(headSize)
	switch {
	case len(head) == 0 && unlessEOF(err) != nil:
		return nil, err
	case len(head) == headSize && string(head[tarMagicOffset:]) == tarMagic:
		return nil, errors.New("this is a tar archive; unpack it, and name the folder")
	case bytes.HasPrefix(head, []byte(journalMagic)):
		return nil, errors.New("this is a binary journal; pass the output of 'journalctl --file FILE' instead")
	}
	return transform.NewReader(in, unicode.BOMOverride(transform.Nop)), textfile.CheckMark(head)
}
