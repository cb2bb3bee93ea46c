package spool

import (
	"errors"
	"maps"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

func notesOf(t *testing.T, s *Spool) map[string]string {
	t.Helper()
	all := map[string]string{}
	if err := s.Notes(func(n Note) { all[n.Key] = string(n.Value) }); err != nil {
		t.Fatal(err)
	}
	return all
}

func transfer(t *testing.T, s *Spool, step Transfer) {
	t.Helper()
	if err := s.Transfer(step); err != nil {
		t.Fatal(err)
	}
}

func TestTransfer(t *testing.T) {
	s := opened(t, vfs.NewMem(), weighed)
	in := func(id ID) []Incoming { return []Incoming{{ID: id, Body: body(t, s, []byte("text")), Recipients: 2}} }
	acceptTwo(t, s, ID{1})
	transfer(t, s, Transfer{Out: []ID{{9}}})
	transfer(t, s, Transfer{In: in(ID{2}), Notes: []Note{{"", []byte("first")}, {"gone", []byte("soon")}, {"\xff", []byte("old")}}})
	if err := s.Transfer(Transfer{In: in(ID{2}), Out: []ID{{1}}, Notes: []Note{{"refused", []byte("too")}}}); !errors.Is(err, ErrInvalid) {
		t.Errorf("an ID that is there: %v", err)
	}
	mustLoad(t, s, ID{1})
	transfer(t, s, Transfer{Out: []ID{{1}, {9}, {1}}, Notes: []Note{{Key: "gone"}, {Key: "\xff"}, {"\xff", []byte("last")}}})
	if got := s.Ledger(); !maps.Equal(got, Ledger{Accepted: {1, 2}, TakenOver: {1, 2}, Ceded: {1, 2}}) {
		t.Errorf("ledger %v", got)
	}
	if got := notesOf(t, s); !maps.Equal(got, map[string]string{"": "first", "\xff": "last"}) {
		t.Errorf("notes %q", got)
	}
	for key, want := range map[string]string{"gone": "", "\xff": "last"} {
		if got, err := s.Note(key); string(got) != want || err != nil {
			t.Errorf("note %q: %q, %v", key, got, err)
		}
	}
}

func TestOnlyWhatLeavesUsesTheReserve(t *testing.T) {
	fs := vfs.NewMem()
	s := opened(t, fs)
	accept(t, s, ID{1}, nil)
	closeSpool(t, s)
	s = opened(t, fs, func(o *Options) { o.Free = func() (uint64, error) { return 1 << 20, nil } })
	if err := s.Transfer(Transfer{In: []Incoming{{ID: ID{2}, Body: s.NewBody()}}}); !errors.Is(err, ErrFull) {
		t.Errorf("in: %v", err)
	}
	transfer(t, s, Transfer{Out: []ID{{1}}, Notes: []Note{{"k", []byte("v")}}})
	expectEmpty(t, s)
}

func TestAnnex(t *testing.T) {
	fs := vfs.NewCrashableMem()
	open := func(fs vfs.FS, there bool) *Spool {
		s := opened(t, fs, weighed)
		expectEmpty(t, s)
		if s.HasAnnex("copies") != there {
			t.Errorf("HasAnnex is %v", !there)
		}
		annex, err := s.OpenAnnex("copies", there)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { audit(t, annex); closeSpool(t, annex) })
		return annex
	}
	accept(t, open(fs, false), ID{1}, content(chunkSize+1, 1))
	if got := readBody(t, open(fs.CrashClone(vfs.CrashCloneCfg{}), true), ID{1}); len(got) != chunkSize+1 {
		t.Errorf("after a power cut: %d octets", len(got))
	}
}
