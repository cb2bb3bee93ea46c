package steward

import (
	"strings"
	"testing"
	"time"

	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
)

func TestStoppingPodWaitsForSecondCopies(t *testing.T) {
	const waiting = 15136
	for _, c := range []struct {
		name      string
		replicas  int
		available bool
		// perSecond copies are made, and onStopped are on a keeper that has stopped.
		perSecond, onStopped int64
		want                 time.Duration
	}{
		{"all mail gets copies", 3, true, 1000, 0, lingerFor + 16*time.Second},
		{"the grace period ends", 3, true, 1, 0, leaveWithin},
		{"no keeper comes", 3, false, 0, 0, lingerFor + copyPatience},
		{"the only pod", 1, false, 0, 0, lingerFor},
		{"the keeper has stopped first", 0, true, 0, waiting, lingerFor},
	} {
		s := &steward{replicas: c.replicas, charter: &charter{roster: rosterOf(voting)}, stopping: time.Unix(1e9, 0)}
		since := lingerFor
		for copied := int64(0); ; copied = min(copied+c.perSecond, waiting) {
			s.stock.note(&nodev1.StatusResponse{Queued: waiting, SecondCopy: &nodev1.SecondCopyStatus{Copied: copied, Without: waiting - copied,
				Available: c.available, Keepers: []*nodev1.Keeper{{Connected: true, Copies: copied}, {Copies: c.onStopped}}}}, s.stopping.Add(since))
			if s.mayStop(s.stopping.Add(since)) {
				break
			}
			since += time.Second
		}
		if since != c.want {
			t.Errorf("%s: the pod stops after %v, want %v", c.name, since, c.want)
		}
	}
}

func TestDoctorNamesTheVolumeWithMailThatNoOtherPodHas(t *testing.T) {
	at := time.Unix(1e9, 0).UTC()
	all := rosterOf(voting, voting, voting)
	all.Remains = map[int]remains{0: {Waiting: 7, At: at}, 1: {Waiting: 9, Uncopied: 4, At: at}, 2: {Waiting: 1, Uncopied: 1, At: at}, 3: {Failed: 100, At: at}}
	r := release{name: "relay"}
	if got := r.warnOfRemains(all, 2, at); len(got) != 1 || !strings.Contains(got[0].Text, "failed") {
		t.Errorf("during a restart: %+v", got)
	}
	got := r.warnOfRemains(all, 2, at.Add(backWithin))
	if len(got) != 2 {
		t.Fatalf("got %+v", got)
	}
	for i, want := range []string{
		"relay-1 left 9 waiting messages (4 without a second copy) on the volume data-relay-1.",
		"relay-3 left at least 100 failed messages on the volume data-relay-3.",
	} {
		if !strings.HasSuffix(got[i].Text, want) {
			t.Errorf("got %q, want %q", got[i].Text, want)
		}
	}
	if got := r.warnOfRemains(all, 2, at.Add(lossShownFor)); len(got) != 1 || !strings.Contains(got[0].Text, "waiting") {
		t.Errorf("after a day: %+v", got)
	}
}
