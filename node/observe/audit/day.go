package audit

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"google.golang.org/protobuf/proto"

	auditv1 "github.com/postroad/postroad/proto/postroad/audit/v1"
	"github.com/postroad/postroad/store/daily"
	"github.com/postroad/postroad/store/safefile"
)

// Each of the five shares of a file takes whole records up to wholeRoom, and then one count for each user and method
// up to countRoom. The rest of the share is for the counts that name nobody.
const (
	wholeRoom = 448 << 10
	countRoom = 508 << 10
	maxFile   = 5 * 512 << 10
)

const gapOfRoom = "the day's room for such callers was used up"

// Perimeter is the role in the record of a call that a node in the perimeter has relayed.
const Perimeter = "perimeter"

// shareOf names the callers whose records share their room in a file.
func shareOf(r *auditv1.Record) string {
	switch {
	case r.GetRole() == "operator", r.GetRole() == "helpdesk", r.GetRole() == Perimeter:
		return r.GetRole()
	case r.GetOrigin() == auditv1.Origin_ORIGIN_NODE:
		return "nodes"
	}
	return "admin"
}

// dayFile is the file that is being written.
type dayFile struct {
	path  string
	end   int
	used  map[string]int // bytes, by share
	lines map[string]*countedLine
}

type countedLine struct {
	offset      int
	count, last int64
}

func openDay(folder *daily.Folder, day time.Time) (*dayFile, error) {
	data, err := folder.Read(daily.Entry{Day: day})
	if err != nil {
		return nil, err
	}
	lines, _, end := decode(data)
	d := &dayFile{path: folder.Path(day), end: end, used: map[string]int{}, lines: map[string]*countedLine{}}
	for _, l := range lines {
		d.note(l)
	}
	return d, safefile.MakeFolder(filepath.Dir(d.path), 0o700)
}

func (d *dayFile) note(l storedLine) {
	d.used[shareOf(l.Record)] += l.size
	d.lines[identity(l.Record)] = &countedLine{l.offset, l.GetCount(), l.GetLastUnixMs()}
}

// identity is the same for the repeats of a call.
func identity(r *auditv1.Record) string {
	r = proto.CloneOf(r)
	r.FirstUnixMs, r.LastUnixMs, r.Count = 0, 0, 0
	encoded, _ := proto.MarshalOptions{Deterministic: true}.Marshal(r) // Clean has left only valid UTF-8
	return string(encoded)
}

// add stores a record with as much detail as its share has room for. After an error, the file must be opened again.
func (d *dayFile) add(r *auditv1.Record) error {
	share := shareOf(r)
	nameless := &auditv1.Record{FirstUnixMs: r.GetFirstUnixMs(), LastUnixMs: r.GetLastUnixMs(), Count: r.GetCount(), Gap: gapOfRoom}
	if share == "nodes" {
		nameless.Origin = auditv1.Origin_ORIGIN_NODE
	} else {
		nameless.Role = share
	}
	named := proto.CloneOf(nameless)
	named.Who, named.Via, named.Method = r.GetWho(), r.GetVia(), r.GetMethod()
	for _, form := range []struct {
		record *auditv1.Record
		room   int
	}{{r, wholeRoom}, {named, countRoom}, {nameless, maxFile}} {
		if earlier := d.lines[identity(form.record)]; earlier != nil {
			earlier.count += r.GetCount()
			earlier.last = max(earlier.last, r.GetLastUnixMs())
			return d.write(tally(earlier.count, earlier.last), earlier.offset)
		}
		if text := encode(form.record); d.used[share]+len(text) <= form.room && d.end+len(text) <= maxFile {
			d.note(storedLine{form.record, d.end, len(text)})
			d.end += len(text)
			return d.write(text, d.end-len(text))
		}
	}
	return fmt.Errorf("%s is full of damaged lines; move it away", d.path)
}

// write returns when the text is on disk. It also removes the torn end of an earlier write.
func (d *dayFile) write(text []byte, offset int) error {
	f, err := os.OpenFile(d.path, os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	if _, err = f.WriteAt(text, int64(offset)); err == nil {
		err = errors.Join(f.Truncate(int64(d.end)), f.Sync())
	}
	if err == nil && len(text) == d.end { // the file is new
		err = safefile.SyncFolder(filepath.Dir(d.path))
	}
	return errors.Join(err, f.Close())
}
