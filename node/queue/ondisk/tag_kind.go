package ondisk

import "strings"

// ByQuarantine stands for the author in the note of mail that a filter or a check has frozen.
const ByQuarantine = "quarantine"

// A stored note can have a kind: kindMark and one of the bytes below precede its author. The kind is stored there because
// version 0.3.0 reads such a note as an ordinary one, but treats a tag with an unknown field as damaged.
const (
	kindMark = "\x00"

	kindPlain      = 'p' // an ordinary note whose author happens to begin with kindMark
	kindUnfiltered = 'u'
	kindReleased   = 'r'
	kindExcused    = 'e'
)

// storedNote is the note with its kind, or nil if the tag needs none.
func (t Tag) storedNote() *Note {
	with := func(kind rune, n Note) *Note {
		n.By = kindMark + string(kind) + n.By
		return &n
	}
	switch {
	case t.Note == nil && t.Released:
		return with(kindReleased, Note{At: t.Created})
	case t.Note == nil && t.Excused:
		return with(kindExcused, Note{At: t.Created})
	case t.Note != nil && t.Unfiltered:
		return with(kindUnfiltered, *t.Note)
	case t.Note != nil && strings.HasPrefix(t.Note.By, kindMark):
		return with(kindPlain, *t.Note)
	}
	return t.Note
}

// readKind is the reverse of storedNote. It reports whether the kind is known.
func (t *Tag) readKind() bool {
	marked, ok := strings.CutPrefix(t.Note.By, kindMark)
	if !ok {
		t.migrateNote()
		return true
	}
	if marked == "" {
		return false
	}
	t.Note.By = marked[1:]
	switch marked[0] {
	case kindPlain:
	case kindUnfiltered:
		t.Unfiltered = true
	case kindReleased:
		t.Note, t.Released = nil, true
	case kindExcused:
		t.Note, t.Excused = nil, true
	default:
		return false
	}
	return true
}

// migrateNote reads the forms in which version 0.3.0 stored the kinds. Nothing writes them any
// more, so this function can go when spools of that version need no longer be opened.
func (t *Tag) migrateNote() {
	switch n := *t.Note; {
	case n == Note{At: 0}:
		t.Note, t.Released = nil, true
	case n == Note{At: 1}:
		t.Note, t.Excused = nil, true
	case n.By == ByQuarantine && t.Attempts > 0:
		t.Unfiltered = strings.HasPrefix(n.Reason, "not filtered: ")
	}
}
