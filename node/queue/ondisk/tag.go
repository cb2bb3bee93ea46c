package ondisk

import (
	"encoding/binary"
	"errors"
	"math"
)

// Tag is stored with each entry in the spool. It has all that the scheduler must know without reading the message.
type Tag struct {
	Created  int64 // Unix ms; its age counts from here, so a thaw moves it forward by the time spent frozen
	Attempts int   // made so far
	Notified bool  // the delay notice was sent
	Multi    bool  // the message has entries in other queues too
	Targets  []int // ascending indexes into the plan; nil means all targets, unless DecodeTag skipped them

	By       int64 // Unix ms; the deliver-by time (RFC 2852); 0 if there is none, or the sender has been told that it passed
	ByReturn bool  // it expires at By

	Note   *Note // who froze the entry and why, or nil
	Exempt bool  // an administrator thawed it, so no rule freezes it again
	// Unfiltered qualifies Note: the message is frozen because a content filter failed, not by its verdict.
	Unfiltered bool
	// Released is set when a thaw overrules a filter's verdict, and Excused when it overrules a filter's failure. A later
	// hold clears both.
	Released, Excused bool

	// Failed is the time from which the wait for the next attempt counts (Unix ms), or 0. That is when the last attempt
	// deferred the entry or, if Attempts is 0, when another node sent the message back here; see [ReturnDelay].
	Failed int64
}

const (
	tagVersion  = 1
	tagNotified = 1 << 0
	tagMulti    = 1 << 1
	tagAll      = 1 << 2
	tagBy       = 1 << 3
	tagReturn   = 1 << 4
	tagNote     = 1 << 5
	tagExempt   = 1 << 6
	tagFailed   = 1 << 7
)

// ErrTag means that a tag is damaged or has an unknown format.
var ErrTag = errors.New("the entry's tag was not written by this version")

// Encode writes a version byte, a flags byte, Created and Attempts; then Failed, By and Note if they are set; then the
// differences between the targets. Numbers are varints. Unfiltered, Released and Excused have no flag bits, and are stored
// inside the note (tag_kind.go).
func (t Tag) Encode() []byte {
	b := make([]byte, 0, 16+2*len(t.Targets))
	note := t.storedNote()
	var flags byte
	if t.Notified {
		flags |= tagNotified
	}
	if t.Multi {
		flags |= tagMulti
	}
	if t.Targets == nil {
		flags |= tagAll
	}
	if t.By != 0 {
		flags |= tagBy
	}
	if t.ByReturn {
		flags |= tagReturn
	}
	if note != nil {
		flags |= tagNote
	}
	if t.Failed != 0 {
		flags |= tagFailed
	}
	if t.Exempt {
		flags |= tagExempt
	}
	b = append(b, tagVersion, flags)
	b = binary.AppendVarint(b, t.Created)
	b = binary.AppendUvarint(b, uint64(t.Attempts))
	if t.Failed != 0 {
		b = binary.AppendVarint(b, t.Failed)
	}
	if t.By != 0 {
		b = binary.AppendVarint(b, t.By)
	}
	if note != nil {
		b = binary.AppendVarint(b, note.At)
		b = appendText(appendText(b, note.By), note.Reason)
	}
	last := -1
	for _, i := range t.Targets {
		b = binary.AppendUvarint(b, uint64(i-last))
		last = i
	}
	return b
}

// DecodeTag is the inverse of [Tag.Encode]. Without withTargets it skips the targets, which a waiting entry does not need;
// Targets is then nil and does not mean "all".
func DecodeTag(b []byte, withTargets bool) (Tag, error) {
	if len(b) < 2 || b[0] != tagVersion {
		return Tag{}, ErrTag
	}
	flags, b := b[1], b[2:]
	t := Tag{Notified: flags&tagNotified != 0, Multi: flags&tagMulti != 0, ByReturn: flags&tagReturn != 0, Exempt: flags&tagExempt != 0}
	var n int
	if t.Created, n = binary.Varint(b); n <= 0 {
		return Tag{}, ErrTag
	}
	b = b[n:]
	attempts, n := binary.Uvarint(b)
	if n <= 0 || attempts > math.MaxInt32 {
		return Tag{}, ErrTag
	}
	t.Attempts = int(attempts)
	b = b[n:]
	if flags&tagFailed != 0 {
		if t.Failed, n = binary.Varint(b); n <= 0 || t.Failed == 0 {
			return Tag{}, ErrTag
		}
		b = b[n:]
	}
	if flags&tagBy != 0 {
		if t.By, n = binary.Varint(b); n <= 0 || t.By == 0 {
			return Tag{}, ErrTag
		}
		b = b[n:]
	}
	if flags&tagNote != 0 {
		var err error
		if t.Note, b, err = cutNote(b); err != nil {
			return Tag{}, err
		}
		if !t.readKind() {
			return Tag{}, ErrTag
		}
	}
	if flags&tagAll != 0 {
		if len(b) != 0 {
			return Tag{}, ErrTag
		}
		return t, nil
	}
	if !withTargets {
		return t, nil
	}
	t.Targets = make([]int, 0, len(b))
	for last := uint64(0); len(b) > 0; {
		d, n := binary.Uvarint(b)
		if n <= 0 || d == 0 || d > math.MaxInt32 || last+d > math.MaxInt32 {
			return Tag{}, ErrTag
		}
		last += d
		t.Targets = append(t.Targets, int(last-1))
		b = b[n:]
	}
	return t, nil
}

func appendText(b []byte, s string) []byte {
	return append(binary.AppendUvarint(b, uint64(len(s))), s...)
}

func cutText(b []byte) (s string, rest []byte, ok bool) {
	size, n := binary.Uvarint(b)
	if n <= 0 || size > uint64(len(b)-n) {
		return "", nil, false
	}
	return string(b[n : n+int(size)]), b[n+int(size):], true
}

func cutNote(b []byte) (note *Note, rest []byte, err error) {
	note = &Note{}
	var n int
	if note.At, n = binary.Varint(b); n <= 0 {
		return nil, nil, ErrTag
	}
	var ok1, ok2 bool
	if note.By, b, ok1 = cutText(b[n:]); ok1 {
		note.Reason, b, ok2 = cutText(b)
	}
	if !ok2 {
		return nil, nil, ErrTag
	}
	return note, b, nil
}
