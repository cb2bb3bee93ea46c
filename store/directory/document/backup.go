package document

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"strings"

	"google.golang.org/protobuf/proto"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// A backup is a file of objects as [DecodeYAML] reads it, so that it can be read, compared
// and applied like any other. A document of the kind Backup before the objects says which
// directory it is of, and the end of the last document is marked: a file that was cut off
// must not delete what it lacks.
const (
	kindBackup   = "Backup"
	backupFormat = 1
	endMarker    = "...\n"
)

// BackupWriter writes a backup, object by object.
type BackupWriter struct{ w io.Writer }

// NewBackup begins a backup of the directory that origin names.
func NewBackup(w io.Writer, origin *directoryv1.BackupOrigin) (*BackupWriter, error) {
	o := proto.CloneOf(origin)
	o.Format = backupFormat
	_, err := w.Write(appendYAML(nil, mapping{{"kind", kindBackup}, {"spec", fields(o.ProtoReflect())}}, 0))
	return &BackupWriter{w}, err
}

// Add writes objects.
func (b *BackupWriter) Add(objs []*directoryv1.Object) error {
	if len(objs) == 0 {
		return nil
	}
	if _, err := io.WriteString(b.w, "---\n"); err != nil {
		return err
	}
	return EncodeYAML(b.w, objs)
}

// End completes the backup.
func (b *BackupWriter) End() error {
	_, err := io.WriteString(b.w, endMarker)
	return err
}

// DecodeBackup reads a whole backup; name is usually the file's. Origin is nil if it is
// a file of objects that is no backup.
func DecodeBackup(r io.Reader, name string) (objs []*directoryv1.Object, origin *directoryv1.BackupOrigin, err error) {
	objs, b, err := readWhole(r, name)
	return objs, b.origin, err
}

// readWhole refuses a backup that is cut off.
func readWhole(r io.Reader, name string) ([]*directoryv1.Object, fileMarks, error) {
	objs, b, err := readFile(r, name)
	switch {
	case err != nil && b.origin != nil:
		return nil, fileMarks{}, errors.Join(err, fmt.Errorf("%s: if a newer version of Postroad has written this backup, upgrade this program to read it", name))
	case err != nil:
		return nil, fileMarks{}, err
	case b.origin != nil && !b.complete:
		return nil, fileMarks{}, fmt.Errorf("%s: is cut off: the last line of a backup is %q; take a complete copy", name, strings.TrimSpace(endMarker))
	}
	objs, err = directory.Supplemented(b.origin, objs)
	return objs, b, err
}

// Encrypted says whether a file is in the format of age. It takes nothing out of the reader.
func Encrypted(file *bufio.Reader) bool {
	head, _ := file.Peek(len("-----BEGIN AGE ENCR"))
	return string(head) == "age-encryption.org/" || string(head) == "-----BEGIN AGE ENCR"
}

// fileMarks holds what a file has beside its objects: a backup's header and end marker, or folded ranges.
type fileMarks struct {
	origin   *directoryv1.BackupOrigin
	complete bool
	folds    Folds
}

// decode reads an object, or notes the origin and returns nil.
func (b *fileMarks) decode(e rawObject, file string) (*directoryv1.Object, error) {
	if e.value == nil {
		return nil, nil
	}
	m, _ := e.value.(map[string]any)
	if m["kind"] != kindBackup || e.document > 1 {
		d := decoder{verbatim: b.origin != nil}
		o, err := d.object(e.value)
		b.folds = append(b.folds, e.source.folded(d.ranges, file)...)
		return o, err
	}
	spec, _ := m["spec"].(map[string]any)
	if version := fmt.Sprint(spec["format"]); version != fmt.Sprint(backupFormat) {
		return nil, fmt.Errorf("%s: format: is %s, this version reads %d; use the version that wrote it, or a newer one", kindBackup, version, backupFormat)
	}
	d := decoder{kind: kindBackup}
	origin := &directoryv1.BackupOrigin{}
	for key := range spec {
		if origin.ProtoReflect().Descriptor().Fields().ByJSONName(key) == nil {
			delete(spec, key) // of a newer version, which would have raised format if it mattered
		}
	}
	d.message("", origin.ProtoReflect(), spec)
	b.origin = origin
	return nil, errors.Join(d.errs...)
}
