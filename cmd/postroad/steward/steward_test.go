package steward

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestWhenAPodMayStop(t *testing.T) {
	for _, c := range []struct {
		name     string
		replicas int
		since    time.Duration
		want     bool
	}{
		{"clients may still come", 3, lingerFor - time.Second, false},
		{"a restart", 3, lingerFor, true},
		{"a pause", 0, lingerFor, true},
		{"a surplus pod that has not left", 2, leaveWithin - time.Second, false},
		{"the grace period ends", 2, leaveWithin, true},
	} {
		s := &steward{self: 2, replicas: c.replicas, charter: &charter{roster: rosterOf(voting, voting, voting)}, stopping: time.Unix(1e9, 0)}
		if got := s.mayStop(s.stopping.Add(c.since)); got != c.want {
			t.Errorf("%s: got %v", c.name, got)
		}
	}
}

func TestDoctorHearsOnlyOfLastingTrouble(t *testing.T) {
	began := time.Unix(1e9, 0)
	all := failures{{taskJoin(), began, errors.New("etcd does not answer")}}
	losses := []loss{{"Mail may be lost.", began}}
	if got := all.troubles(losses, began.Add(time.Minute)); len(got) != 1 || !got[0].Past {
		t.Errorf("after a minute: %+v", got)
	}
	if got := all.troubles(losses, began.Add(lossShownFor)); len(got) != 1 || got[0].Past {
		t.Errorf("after a day: %+v", got)
	}
}

func TestOnlyADepartureDeletesSecondCopies(t *testing.T) {
	files := t.TempDir()
	data := t.TempDir()
	for i, start := range []struct {
		departures string
		stays      bool
	}{{"0", true}, {"0", true}, {"1", false}, {"1", true}} {
		copies := filepath.Join(data, "spool", "copies")
		err := errors.Join(os.MkdirAll(copies, 0o700), os.WriteFile(filepath.Join(files, departuresFile), []byte(start.departures), 0o600))
		links := filepath.Join(data, "linkstate")
		if err := errors.Join(err, os.WriteFile(links, nil, 0o600), forgetLastStay(files, data)); err != nil {
			t.Fatal(err)
		}
		if _, gone := os.Stat(links); (gone == nil) != start.stays {
			t.Errorf("start %d: the link state: %v", i, gone)
		}
		_, gone := os.Stat(copies)
		if _, err := os.Stat(filepath.Join(data, "spool")); err != nil || (gone == nil) != start.stays {
			t.Errorf("start %d: the spool: %v; the copies: %v", i, err, gone)
		}
	}
}
