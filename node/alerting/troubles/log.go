// Package troubles decides which findings of doctor are told to people, and when. It is pure.
//
// A [Watch] says which checks are due, and turns their findings into troubles once they have lasted.
// The [Log] holds the troubles, what each channel has heard of them, and the silences. Logs merge in
// any order, so nodes can share them without etcd. A [Lease] says which node does the watching.
package troubles

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/admin/doctor"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
	noticev1 "github.com/postroad/postroad/proto/postroad/notice/v1"
)

const (
	day = 24 * time.Hour
	// keepEnded is how long an ended trouble overrules the old log of a node that returns.
	keepEnded = 7 * day
	// maxTroubles bounds the log, and maxOfNode the part that one node can take. Warnings may fill only half of each.
	maxTroubles = 4000
	maxOfNode   = 400

	remindOfFailure = day
	remindOfWarning = 30 * day
)

// Speed divides the waiting times. It is 1, except in end-to-end tests.
type Speed int

// Of returns a waiting time at this speed.
func (s Speed) Of(d time.Duration) time.Duration { return d / time.Duration(max(s, 1)) }

// Log is one node's copy of what the nodes share.
type Log struct {
	troubles map[string]*noticev1.Trouble
	silences map[string]*doctorv1.Silence
}

// NewLog returns an empty log.
func NewLog() *Log {
	return &Log{troubles: map[string]*noticev1.Trouble{}, silences: map[string]*doctorv1.Silence{}}
}

// Snapshot returns a copy for the disk or for another node.
func (l *Log) Snapshot() *noticev1.Log {
	return proto.CloneOf(&noticev1.Log{Troubles: l.troubles, Silences: l.silences})
}

// Merge takes the entries of another log that are newer, and forgets those that are no longer needed.
func (l *Log) Merge(other *noticev1.Log, now time.Time) {
	for key, t := range other.GetTroubles() {
		if t.GetFinding() != nil && t.GetVersion() > l.troubles[key].GetVersion() {
			l.troubles[key] = proto.CloneOf(t)
		}
	}
	for key, s := range other.GetSilences() {
		if s.GetChangedUnixMs() > l.silences[key].GetChangedUnixMs() {
			l.silences[key] = s
		}
	}
	maps.DeleteFunc(l.troubles, func(_ string, t *noticev1.Trouble) bool { return !isOpen(t) && age(t.GetOverUnixMs(), now) > keepEnded })
	// A silence that was ended early must outlive every copy that is still in force.
	maps.DeleteFunc(l.silences, func(_ string, s *doctorv1.Silence) bool { return age(s.GetChangedUnixMs(), now) > longestSilence })
}

// Digest is equal for logs that have nothing to give each other.
func (l *Log) Digest() []byte {
	h := sha256.New()
	for _, key := range slices.Sorted(maps.Keys(l.troubles)) {
		fmt.Fprintf(h, "%q %d\n", key, l.troubles[key].GetVersion())
	}
	for _, key := range slices.Sorted(maps.Keys(l.silences)) {
		fmt.Fprintf(h, "%q %d\n", key, l.silences[key].GetChangedUnixMs())
	}
	return h.Sum(nil)
}

// Well says that no failure is open on a node or on the cluster as a whole, and that a channel has heard of
// each failure of the other nodes. Silenced failures do not count.
func (l *Log) Well(node string, now time.Time) bool {
	for _, t := range l.troubles {
		f := t.GetFinding()
		heard := cmp.Or(slices.Collect(maps.Values(t.GetTold()))...) != 0
		if !isOpen(t) || f.GetResult() != doctor.Fail {
			continue
		}
		concernsNode := cmp.Or(nodeOf(f), node) == node
		counts := concernsNode || !heard
		if counts && l.SilenceOf(f, now) == nil {
			return false
		}
	}
	return true
}

// Failures returns the findings of the failures that are open. Each says that it is remembered, because
// doctor may already find the fault mended.
func (l *Log) Failures() (all []*doctorv1.Finding) {
	for _, t := range l.troubles {
		if isOpen(t) && t.GetFinding().GetResult() == doctor.Fail {
			f := proto.CloneOf(t.GetFinding())
			f.Text += " This is from an open alert. `postroadctl doctor` shows the current state."
			all = append(all, f)
		}
	}
	return all
}

// Item is one cause, on all the nodes that have it.
type Item struct {
	Finding *doctorv1.Finding
	// Affects has the objects of the effects.
	Affects []string
	Since   time.Time
	Ended   bool
	effects []*doctorv1.Finding
	keys    []string
	parts   []*noticev1.Trouble // one for each node
}

// takes reports whether a trouble belongs to the item. Another node's finding may have other times or counts.
func (it Item) takes(t *noticev1.Trouble) bool {
	own, f := it.Finding, t.GetFinding()
	switch {
	case it.Ended == isOpen(t):
		return false
	case faultOf(f) != "" && faultOf(f) == faultOf(own):
		return true
	case own.GetCode() != f.GetCode() || own.GetObject() != f.GetObject():
		return false
	}
	alike := own.GetText() == f.GetText() || len(doctor.Condense([]*doctorv1.Finding{own, f})) == 1
	return it.Ended || own.GetResult() == f.GetResult() && alike
}

// join makes one finding of the parts, which names all nodes. It has the fix of the most serious part. Among equals the oldest
// leads, so that the end of an alert names the same object as its beginning.
func (it *Item) join() {
	slices.SortStableFunc(it.parts, func(a, b *noticev1.Trouble) int {
		return cmp.Or(cmp.Compare(b.GetFinding().GetResult(), a.GetFinding().GetResult()), cmp.Compare(a.GetSinceUnixMs(), b.GetSinceUnixMs()))
	})
	var parts []*doctorv1.Finding
	for _, t := range it.parts {
		f := proto.CloneOf(t.GetFinding())
		f.CausedBy = "" // A trouble may have become the effect of a later one.
		parts = append(parts, f)
	}
	one := doctor.Condense(parts)[0]
	var others []string
	for _, f := range parts {
		one.Nodes = union(one.Nodes, f.GetNodes())
		if f.GetObject() != one.GetObject() {
			others = union(others, []string{f.GetObject()})
		}
	}
	if len(others) > 0 { // Only queues share a fault with other objects.
		text, lastError := doctor.SplitError(one)
		one.Text = strings.TrimSpace(fmt.Sprintf("%s The same applies to %s. %s", text, syntax.Count(len(others), "other queue"), lastError))
	}
	it.Finding, it.Affects = one, union(it.Affects, others)
}

// Group returns the cause with its effects, of which only the codes and results are known.
func (it Item) Group() doctor.Group { return doctor.Group{Cause: it.Finding, Effects: it.effects} }

// Owed returns the next message for a channel. Standing advice waits until nothing else is owed, so that it is
// no part of the notice of an outage, of its reminder or of its end.
func (w *Watch) Owed(channel string, now time.Time) []Item {
	all := w.untold(channel, now)
	urgent := slices.DeleteFunc(slices.Clone(all), func(it Item) bool { return it.Group().Impact() == doctor.Advice })
	if len(urgent) > 0 {
		return urgent
	}
	return all
}

// untold returns all that a channel has yet to hear.
func (w *Watch) untold(channel string, now time.Time) (items []Item) {
	l, lasting := w.log, w.lastingFaults(now)
	for _, key := range slices.Sorted(maps.Keys(l.troubles)) {
		t := l.troubles[key]
		f := t.GetFinding()
		since := time.UnixMilli(t.GetSinceUnixMs())
		told, heard := t.GetTold()[channel]
		if isOpen(t) {
			if l.SilenceOf(f, now) != nil {
				continue
			}
			if told != 0 && !reminderDue(f, time.UnixMilli(told), now) {
				continue
			}
			// A node that was away for longer than keepEnded brings back troubles whose ends are forgotten.
			mayHaveEnded := told != 0 || now.Sub(since) > keepEnded
			if w.seen[key] == nil && mayHaveEnded {
				continue
			}
		} else if !heard || lasting.outlast(f, age(t.GetOverUnixMs(), now) < w.speed.Of(spreadsWithin)) {
			continue
		}
		i := slices.IndexFunc(items, func(it Item) bool { return it.takes(t) })
		if i < 0 {
			i = len(items)
			items = append(items, Item{Finding: f, Since: since, Ended: !isOpen(t)})
		}
		it := &items[i]
		it.parts = append(it.parts, t)
		it.Affects = union(it.Affects, t.GetAffects())
		it.keys = append(it.keys, key)
		it.effects = kindsOf(slices.Concat(it.effects, t.GetEffects()))
		if since.Before(it.Since) {
			it.Since = since
		}
	}
	for i := range items {
		items[i].join()
	}
	return items
}

// reminderDue repeats a warning of an expiry whenever half of the remaining time has passed.
func reminderDue(f *doctorv1.Finding, told, now time.Time) bool {
	pause := remindOfWarning
	if f.GetResult() == doctor.Fail || doctor.IsGroupDrain(f) { // A forgotten drain hides the failure of a whole site.
		pause = remindOfFailure
	} else if ends := f.GetEndsUnixMs(); ends != 0 {
		pause = min(pause, max(time.UnixMilli(ends).Sub(told)/2, day))
	}
	return now.Sub(told) >= pause
}

// Told notes that a channel has taken the items.
func (l *Log) Told(channel string, items []Item, now time.Time) {
	for _, it := range items {
		for _, key := range it.keys {
			t := l.troubles[key]
			if t == nil {
				continue
			}
			touch(t, now)
			if it.Ended {
				delete(t.Told, channel)
			} else {
				t.Told[channel] = now.UnixMilli()
			}
		}
	}
}

// touch prepares a trouble for a change that must win over the other copies, even if the clock is behind.
func touch(t *noticev1.Trouble, now time.Time) {
	t.Version = max(t.Version+1, now.UnixNano())
	if t.Told == nil {
		t.Told = map[string]int64{}
	}
}

func isOpen(t *noticev1.Trouble) bool { return t != nil && t.GetOverUnixMs() == 0 }

func age(unixMs int64, now time.Time) time.Duration { return now.Sub(time.UnixMilli(unixMs)) }

func nodeOf(f *doctorv1.Finding) string { return cmp.Or(f.GetNodes()...) }

func union(a, b []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
}
