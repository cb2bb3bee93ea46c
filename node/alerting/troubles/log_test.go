package troubles

import (
	"bytes"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/node/admin/doctor"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
	noticev1 "github.com/postroad/postroad/proto/postroad/notice/v1"
)

var epoch = time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)

func TestRemindersOfWarnings(t *testing.T) {
	for name, c := range map[string]struct {
		ends time.Time
		days []int
	}{
		"standing": {days: []int{0, 30}},
		"expiry":   {epoch.Add(32 * day), []int{0, 16, 24, 28, 30, 31}},
	} {
		log := NewLog()
		watch := NewWatch(log, 1)
		checks := []string{doctor.CertExpiring}
		found := doctor.Complete(checks, []doctor.Finding{{Code: doctor.CertExpiring, Result: doctor.Warn, Ends: c.ends}}, "a", "b")
		var days []int
		for now := epoch; now.Before(epoch.Add(32 * day)); now = now.Add(time.Hour) {
			watch.Observe(Survey{Checks: checks, Findings: found}, []string{"chat"}, now)
			if items := watch.Owed("chat", now); len(items) == 1 {
				days = append(days, int(now.Sub(epoch)/day))
				log.Told("chat", items, now)
			}
		}
		if !slices.Equal(days, c.days) {
			t.Errorf("%s: told on the days %v, want %v", name, days, c.days)
		}
	}
}

func TestSilenceIsRefused(t *testing.T) {
	hour := time.Hour.Milliseconds()
	for want, req := range map[string]*noticev1.SilenceRequest{
		"no check has the code": {Check: "nx", ForMs: hour, Reason: "r"},
		"at most 90d":           {Check: doctor.MX, ForMs: 1 << 62, Reason: "r"},
		"needs a reason":        {Check: doctor.MX, ForMs: hour, Reason: " "},
		"at most 300 bytes":     {Check: doctor.MX, ForMs: hour, Reason: strings.Repeat("r", 301)},
		"is not silenced":       {Check: doctor.MX},
	} {
		if _, err := NewLog().Silence(req, "ada", epoch); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestWhatASilenceCovers(t *testing.T) {
	f := &doctorv1.Finding{Code: doctor.Milter, Object: "VirtualServer/mx", Nodes: []string{"a"}}
	for object, want := range map[string]bool{"": true, "VirtualServer/mx": true, "MX": true, "a": true, "Server/a": true, "b": false, "mx2": false} {
		log := NewLog()
		if _, err := log.Silence(&noticev1.SilenceRequest{Check: doctor.Milter, Object: object, ForMs: 1000, Reason: "r"}, "ada", epoch); err != nil {
			t.Fatal(err)
		}
		if got := log.SilenceOf(f, epoch) != nil; got != want || log.SilenceOf(f, epoch.Add(time.Second)) != nil {
			t.Errorf("%q covers the finding: %v", object, got)
		}
	}
}

// The node that ends the silence has a clock that is behind.
func TestEndedSilenceDoesNotReturnAndIsForgotten(t *testing.T) {
	a := NewLog()
	b := NewLog()
	earlier := epoch.Add(-time.Minute)
	_, err := a.Silence(&noticev1.SilenceRequest{Check: doctor.MX, ForMs: day.Milliseconds(), Reason: "r"}, "ada", epoch)
	b.Merge(a.Snapshot(), earlier)
	if _, again := b.Silence(&noticev1.SilenceRequest{Check: doctor.MX}, "bo", earlier); err != nil || again != nil {
		t.Fatal(err, again)
	}
	b.Merge(a.Snapshot(), earlier)
	a.Merge(b.Snapshot(), epoch)
	if len(a.Silences(epoch)) > 0 || !bytes.Equal(a.Digest(), b.Digest()) {
		t.Errorf("a has %v, and b has %v", a.Snapshot(), b.Snapshot())
	}
	a.Merge(nil, epoch.Add(91*day))
	if !bytes.Equal(a.Digest(), NewLog().Digest()) {
		t.Errorf("after 91 days: %v", a.Snapshot())
	}
}

func TestNodesAskForTheSenderInWaves(t *testing.T) {
	l := NewLease("x", 1, epoch)
	l.Heard(Claim{Node: "a"}, epoch.Add(time.Hour))
	for silence, want := range map[time.Duration]int{29: 0, 30: 4, 39: 4, 40: 16, 50: 64, 60: 200} {
		asking := 0
		for ahead := range 200 {
			if l.Asks(ahead, epoch.Add(time.Hour+silence*time.Second)) {
				asking++
			}
		}
		if asking != want {
			t.Errorf("%d of 200 nodes ask after %d seconds without a claim, want %d", asking, silence, want)
		}
	}
}

// Nodes a and c reach only b. Node a must leave the role to c, which can tell that a is out of reach, until c dies.
func TestLeaseThroughAThirdNode(t *testing.T) {
	a := NewLease("a", 1, epoch)
	b := NewLease("b", 1, epoch)
	c := NewLease("c", 1, epoch)
	now := epoch
	run := func(claimants ...*Lease) {
		for range 6 {
			now = now.Add(ClaimEvery)
			for _, l := range claimants {
				if l.Asks(0, now) {
					l.Answered([]Claim{b.Sender(now)}, now)
				}
				if l.Sending() {
					b.Heard(l.Own(), now)
				}
			}
		}
	}
	run(c, a)
	if a.Sending() || !c.Sending() || b.Asks(0, now) {
		t.Errorf("a sends: %v; c sends: %v", a.Sending(), c.Sending())
	}
	run(a)
	if !a.Sending() {
		t.Error("nobody follows c")
	}
}
