package ondisk

import (
	"reflect"
	"testing"

	"pgregory.net/rapid"
)

func TestTagRoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		want := Tag{
			Created:  rapid.Int64().Draw(t, "created"),
			Attempts: rapid.IntRange(0, 1<<31-1).Draw(t, "attempts"),
			Notified: rapid.Bool().Draw(t, "notified"),
			Multi:    rapid.Bool().Draw(t, "multi"),
			By:       rapid.Int64().Draw(t, "by"),
			ByReturn: rapid.Bool().Draw(t, "by return"),
		}
		want.Failed = rapid.Int64().Draw(t, "failed")
		want.Exempt = rapid.Bool().Draw(t, "exempt")
		if rapid.Bool().Draw(t, "held") {
			want.Note = &Note{By: rapid.String().Draw(t, "by whom"), Reason: rapid.String().Draw(t, "reason"), At: rapid.Int64Min(2).Draw(t, "at")}
			want.Note.By = rapid.SampledFrom([]string{"", kindMark, kindMark + "r"}).Draw(t, "mark") + want.Note.By
			want.Unfiltered = rapid.Bool().Draw(t, "unfiltered")
		} else if want.Released = rapid.Bool().Draw(t, "released"); !want.Released {
			want.Excused = rapid.Bool().Draw(t, "excused")
		}
		if rapid.Bool().Draw(t, "some") {
			want.Targets = []int{}
			next := 0
			for range rapid.IntRange(0, 50).Draw(t, "targets") {
				next += rapid.IntRange(1, 300).Draw(t, "step")
				want.Targets = append(want.Targets, next-1)
			}
		}
		got, err := DecodeTag(want.Encode(), true)
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("got %+v, %v; want %+v", got, err, want)
		}
		head, err := DecodeTag(want.Encode(), false)
		want.Targets = nil
		if err != nil || !reflect.DeepEqual(head, want) {
			t.Fatalf("without targets: %+v, %v", head, err)
		}
	})
}

// Each form has the layout of version 0.3.0, so that a node which goes back can read it.
func TestStoredFormsOfAThaw(t *testing.T) {
	for stored, want := range map[string]Tag{
		"\x01\x24\x06\x01\x06\x02\x00r\x00":               {Created: 3, Attempts: 1, Released: true},
		"\x01\x24\x06\x01\x06\x02\x00e\x00":               {Created: 3, Attempts: 1, Excused: true},
		"\x01\x24\x00\x01\x0a\x0aquarantine\x05virus":     {Attempts: 1, Note: &Note{By: ByQuarantine, Reason: "virus", At: 5}},
		"\x01\x24\x00\x01\x0a\x0c\x00uquarantine\x04down": {Attempts: 1, Note: &Note{By: ByQuarantine, Reason: "down", At: 5}, Unfiltered: true},
		// The words of an administrator say nothing about a filter.
		"\x01\x24\x00\x01\x0a\x03ada\x12not filtered: down": {Attempts: 1, Note: &Note{By: "ada", Reason: "not filtered: down", At: 5}},
	} {
		if got, err := DecodeTag([]byte(stored), true); err != nil || !reflect.DeepEqual(got, want) || string(want.Encode()) != stored {
			t.Errorf("%q is read as %+v, %v; %+v is written as %q", stored, got, err, want, want.Encode())
		}
	}
	for _, unknown := range []string{"\x01\x24\x00\x01\x0a\x01\x00\x00", "\x01\x24\x00\x01\x0a\x02\x00?\x00"} {
		if got, err := DecodeTag([]byte(unknown), true); err != ErrTag {
			t.Errorf("%q is read as %+v, %v", unknown, got, err)
		}
	}
}

// Spools of version 0.3.0 hold these bytes. They are read, and never written again.
func TestOldFormsOfAThawAreMigrated(t *testing.T) {
	for stored, want := range map[string]Tag{
		"\x01\x24\x00\x01\x00\x00\x00":                             {Attempts: 1, Released: true},
		"\x01\x24\x00\x01\x02\x00\x00":                             {Attempts: 1, Excused: true},
		"\x01\x24\x00\x01\x0a\x0aquarantine\x12not filtered: down": {Attempts: 1, Note: &Note{By: ByQuarantine, Reason: "not filtered: down", At: 5}, Unfiltered: true},
	} {
		got, err := DecodeTag([]byte(stored), true)
		if err != nil || !reflect.DeepEqual(got, want) || string(got.Encode()) == stored {
			t.Errorf("%q is read as %+v, %v, and written as %q", stored, got, err, got.Encode())
		}
	}
}

func FuzzDecodeTag(f *testing.F) {
	f.Add(Tag{Created: 1, Attempts: 2, Targets: []int{0, 5}}.Encode())
	f.Add(Tag{Multi: true, Attempts: 1, Failed: 3}.Encode())
	f.Add(Tag{Created: 1, Note: &Note{By: "ada", Reason: "why", At: 7}, Exempt: true}.Encode())
	f.Add([]byte{1, 0, 1, 1, 0})
	f.Fuzz(func(t *testing.T, b []byte) {
		got, err := DecodeTag(b, true)
		if err != nil {
			return
		}
		last := -1
		for _, i := range got.Targets {
			if i <= last {
				t.Fatalf("targets %v do not rise", got.Targets)
			}
			last = i
		}
		again, err := DecodeTag(got.Encode(), true)
		if err != nil || !reflect.DeepEqual(again, got) {
			t.Fatalf("%x: %+v became %+v, %v", b, got, again, err)
		}
		migrated := got.Unfiltered || got.Released || got.Excused
		if len(got.Encode()) > len(b) && !migrated {
			t.Fatalf("%x grew to %x", b, got.Encode())
		}
	})
}
