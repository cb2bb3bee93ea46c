package handover

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/uuid"

	handoverv1 "github.com/postroad/postroad/proto/postroad/handover/v1"
	"github.com/postroad/postroad/store/daily"
	"github.com/postroad/postroad/store/directory"
)

// shows compares a report at the node self, and the hosts that it lacks.
func (w *world) shows(self, words, lacking string) {
	w.t.Helper()
	s := w.survey(self)
	if got, hosts := strings.Join(w.report(s), " "), names(s.Lacking(0, 0)); got != words || hosts != lacking {
		w.t.Fatalf("the report has %q and lacks %q, want %q and %q", got, hosts, words, lacking)
	}
}

func TestWhichPeriodsNameAHost(t *testing.T) {
	w := newWorld(t, t.TempDir(), "a")
	before := w.now.UnixMilli()
	w.add("b")
	w.add("lost")
	w.add("typo")
	during := w.now.UnixMilli()
	w.remove("b", "a")
	w.delete("lost")
	w.drain("typo", directory.ReasonNeverJoined)
	w.delete("typo")
	s := w.survey("a")
	for _, c := range []struct {
		since, until int64
		want         string
	}{{0, before, ""}, {before, during, "b at a, lost"}, {during, 0, "b at a, lost"}, {w.now.UnixMilli(), 0, ""}} {
		if got := names(s.Removed(c.since, c.until)); got != c.want {
			t.Errorf("from %v to %v: %q, want %q", c.since, c.until, got, c.want)
		}
	}
	w.now = w.now.Add(daily.Keep)
	w.shows("a", "", "lost")
	w.now = w.now.Add(2 * daily.Day)
	w.shows("a", "", "")
}

func TestRemovalsOutliveTheirWitnesses(t *testing.T) {
	w := newWorld(t, t.TempDir(), "a", "lost")
	w.hosts["a"].off = true
	w.delete("lost")
	w.start(w.hosts["a"])
	w.add("b")
	w.remove("a", "b")
	w.start(w.hosts["b"])
	w.shows("b", "", "lost")
}

func TestAHeirThatBeginsToLeaveRefuses(t *testing.T) {
	w := newWorld(t, t.TempDir(), "a", "b")
	if err := w.hosts["b"].Send(nil); !errors.Is(err, ErrStays) {
		t.Errorf("a host that stays sends its history: %v", err)
	}
	w.drain("b", directory.ReasonEmptied)
	_, err := w.receive(w.hosts["a"], "b", w.sent(w.hosts["b"]), func() error {
		w.drain("a", directory.ReasonLeaving)
		return io.EOF
	})
	if !errors.Is(err, errNoHeir) {
		t.Errorf("got %v, want %v", err, errNoHeir)
	}
}

func TestADamagedFileCostsOnlyItsDay(t *testing.T) {
	w := newWorld(t, t.TempDir(), "a", "b", "c")
	w.write(w.hosts["c"], "damaged")
	w.now = w.now.Add(daily.Day)
	w.write(w.hosts["c"], "good")
	if got := w.remove("c", "b").GetSkipped(); len(got) != 1 || !strings.Contains(got[0], "2026-05-04.txt") {
		t.Errorf("skipped: %q", got)
	}
	w.remove("b", "a")
	w.shows("a", "good", "c at a in part")
}

func TestADamagedBookKeepsTheOwnHistory(t *testing.T) {
	w := newWorld(t, t.TempDir(), "a", "b", "c")
	w.write(w.hosts["b"], "own")
	w.write(w.hosts["c"], "inherited")
	w.remove("c", "b")
	w.must(os.WriteFile(filepath.Join(w.hosts["b"].dir, bookFile), []byte(`{"own": `), 0o600))
	w.start(w.hosts["b"])
	w.shows("a", "own", "c")
	if kept, err := os.ReadFile(filepath.Join(w.hosts["b"].dir, bookFile+".damaged")); string(kept) != `{"own": ` {
		t.Errorf("the damaged book is %q, %v", kept, err)
	}
}

func TestANamesakeThatHasNotJoinedHidesNoHistory(t *testing.T) {
	w := newWorld(t, t.TempDir(), "a", "b")
	w.write(w.hosts["b"], "old")
	w.remove("b", "a")
	w.add("b").off = true
	w.drain("b", directory.ReasonNeverJoined)
	w.shows("a", "old", "")
}

func TestASilentNodeMayBeTheHeir(t *testing.T) {
	w := newWorld(t, t.TempDir(), "a", "heir", "other", "c")
	w.remove("c", "heir")
	for off, want := range map[string]int{"heir": 1, "other": 0} {
		w.hosts[off].off = true
		if s := w.survey("a"); len(s.Doubts(s.Lacking(0, 0))) != want {
			t.Errorf("without %s, the doubts are %v", off, s.Doubts(s.Lacking(0, 0)))
		}
		w.hosts[off].off = false
	}
}

func TestASourceSpeaksOnlyForItself(t *testing.T) {
	w := newWorld(t, t.TempDir(), "a", "b", "c", "edge")
	w.write(w.hosts["c"], "true")
	w.remove("c", "a")
	genuine := w.hosts["a"].Inventory().GetCopies()[0]
	claim := func(source string, revision int64) []*handoverv1.FetchResponse {
		w.drain(source, directory.ReasonEmptied)
		inv := w.hosts[source].Inventory()
		inv.Own.Name = "c"
		inv.Copies = []*handoverv1.History{{Name: "c", Id: genuine.GetId(), Folder: genuine.GetFolder(), Revision: revision, UntilUnixMs: w.now.UnixMilli()}}
		return []*handoverv1.FetchResponse{{Inventory: inv}, {Kind: "words", Folder: genuine.GetFolder(), Name: "2026-05-04.txt", Data: []byte("false")}}
	}

	parts := claim("edge", 1000)
	parts[0].Inventory.Removed = []*handoverv1.Membership{{Name: "invented", RemovedUnixMs: w.now.UnixMilli()}}
	s := NewSurvey(w.conf, "a", map[string]*handoverv1.Inventory{"a": w.hosts["a"].Inventory(), "edge": parts[0].GetInventory()}, nil)
	if got := names(s.Removed(0, 0)); got != "c at a" {
		t.Errorf("the survey has %q", got)
	}
	_, err := w.receive(w.hosts["a"], "edge", parts, whole)
	w.must(err)
	w.delete("edge")
	w.shows("a", "true", "")

	// An internal node may pass copies on, but never into the folder that another source has filled.
	_, err = w.receive(w.hosts["a"], "b", claim("b", 1), whole)
	w.must(err)
	w.shows("a", "true", "")
}

// Bound on a handover: its size, the files that it leaves out, the hosts of an heir, and the heir's disk.
func TestAHandoverIsBounded(t *testing.T) {
	w := newWorld(t, t.TempDir(), "a", "b")
	w.drain("b", directory.ReasonEmptied)
	repeat := func(n int, part *handoverv1.FetchResponse) []*handoverv1.FetchResponse {
		parts := w.sent(w.hosts["b"])
		for range n {
			parts = append(parts, part)
		}
		return parts
	}
	crowd, nameless := w.sent(w.hosts["b"]), w.sent(w.hosts["b"])
	for i := range maxCopies {
		crowd[0].Inventory.Copies = append(crowd[0].Inventory.Copies, &handoverv1.History{Id: uuid.NewString(), Folder: fmt.Sprint(i)})
	}
	nameless[0].Inventory.Own = nil
	for want, parts := range map[string][]*handoverv1.FetchResponse{
		"more than 4 GiB":     repeat(maxBytes>>20+1, &handoverv1.FetchResponse{Folder: "unknown", Data: make([]byte, 1<<20)}),
		"must look like":      repeat(maxSkipped+1, &handoverv1.FetchResponse{Kind: "words", Name: "../" + bookFile}),
		"more than 200 hosts": crowd,
		"no valid ID":         nameless,
		"low on disk space":   repeat(1, &handoverv1.FetchResponse{}),
	} {
		w.hosts["a"].full = want == "low on disk space"
		if _, err := w.receive(w.hosts["a"], "b", parts, whole); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	if copies := w.hosts["a"].Inventory().GetCopies(); len(copies) > 0 {
		t.Errorf("failed handovers have left %v", copies)
	}
}

// Bound on the removals that a node keeps.
func TestTheOldestRemovalsGiveWay(t *testing.T) {
	w := newWorld(t, t.TempDir(), "a", "b")
	w.drain("b", directory.ReasonEmptied)
	parts := w.sent(w.hosts["b"])
	for i := range 2 * maxRemoved {
		parts[0].Inventory.Removed = append(parts[0].Inventory.Removed,
			&handoverv1.Membership{Name: strings.Repeat("x", 255), Guid: uuid.NewString(), RemovedUnixMs: w.now.UnixMilli() + int64(i)})
	}
	_, err := w.receive(w.hosts["a"], "b", parts, whole)
	w.must(err)
	w.delete("b")
	w.start(w.hosts["a"])
	if got := w.hosts["a"].Inventory().GetRemoved(); len(got) != maxRemoved || got[len(got)-1].GetName() != "b" {
		t.Errorf("%d removals are kept", len(got))
	}
}
