package custody

import (
	"encoding/binary"
	"slices"
	"testing"
	"time"

	"github.com/postroad/postroad/node/mail"
)

var (
	first, second = mail.GUID{1}, mail.GUID{2}
	noon          = time.Unix(1e9, 0)
)

func nth(n int) (id mail.ID) {
	binary.BigEndian.PutUint64(id[8:], uint64(n))
	return id
}

// listing has streams to two keepers.
func listing() *Owner {
	o := NewOwner()
	o.SetKeepers([]mail.GUID{first, second}, noon)
	o.Connected(first)
	o.Connected(second)
	return o
}

func listed(o *Owner) *Owner {
	o.Listed(first, false)
	o.Listed(second, false)
	return o
}

func copyAll(o *Owner, keeper mail.GUID) (ids []mail.ID) {
	for id, _, ok := o.NextCopy(keeper); ok; id, _, ok = o.NextCopy(keeper) {
		o.Kept(keeper, id, 0)
		ids = append(ids, id)
	}
	return ids
}

func wantIDs(t *testing.T, what string, got []mail.ID, want ...mail.ID) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Errorf("%s: %v, want %v", what, got, want)
	}
}

func TestTwoListsAtOnceLeaveOneCopy(t *testing.T) {
	o := listed(listing())
	o.Add(nth(1), Late)
	copyAll(o, first)
	for _, k := range []mail.GUID{first, second} {
		o.Disconnected(k, noon)
		o.Connected(k)
	}
	o.Holds(second, nth(1), 0, true)
	o.Holds(first, nth(1), 0, true)
	listed(o)
	wantIDs(t, "dropped", append(o.News(first, 9).Drop, o.News(second, 9).Drop...), nth(1))
}

func TestCopyOnItsWayToFormerKeeperMovesOn(t *testing.T) {
	o := listed(listing())
	o.Add(nth(1), Late)
	o.NextCopy(first)
	o.SetKeepers([]mail.GUID{second}, noon)
	o.Kept(first, nth(1), 0)
	wantIDs(t, "copied", copyAll(o, second), nth(1))
	wantIDs(t, "dropped", o.News(first, 9).Drop, nth(1))
}

func TestChildFoundHoldsDropsUnlessKeeperIsFull(t *testing.T) {
	o := listing()
	o.Add(nth(2), FoundChild)
	o.Holds(first, nth(1), 0, true)
	o.Listed(first, false)
	o.Disconnected(second, noon)
	o.Sent(first, noon)
	o.Tick(noon.Add(Stall))
	wantIDs(t, "dropped at a stalled keeper", o.News(first, 9).Drop)
	o.Answered(first, true, noon.Add(Stall))
	wantIDs(t, "dropped at a full keeper", o.News(first, 9).Drop, nth(1))
}

func TestCopyThatOutlivesItsDropIsUpdated(t *testing.T) {
	o := listed(listing())
	o.Add(nth(1), Late)
	copyAll(o, first)
	o.Finished(nth(1)) // the mode is switched off, and on again
	o.Add(nth(1), Late)
	copyAll(o, first)
	n := o.News(first, 9)
	wantIDs(t, "dropped", n.Drop)
	wantIDs(t, "changed", n.Changed, nth(1))
	if !o.ShouldUpdate(first, nth(1), 0) {
		t.Error("the copy keeps its old mark")
	}
}

func TestOfSlowKeepersTheLastIsPassedOver(t *testing.T) {
	o := listed(listing())
	now := noon
	for _, k := range []mail.GUID{second, first} {
		o.Sent(k, now)
		now = now.Add(Slow)
		o.Answered(k, false, now)
	}
	if o.Chosen() != second {
		t.Error("the keeper that has just been slow is chosen")
	}
	o.Tick(now.Add(2 * Penalty))
	if o.Chosen() != first {
		t.Error("the preferred keeper is not forgiven")
	}
}

func TestParentsHoldUpNoOtherNews(t *testing.T) {
	o := listed(listing())
	parent := nth(1)
	other := nth(2)
	child := nth(3)
	o.Add(parent, Late)
	o.Add(other, Late)
	copyAll(o, first)
	o.Expect(parent, child)
	o.Add(child, Late)
	o.Finished(parent)
	o.Finished(other)
	wantIDs(t, "dropped at once", o.News(first, 1).Drop, other)
	copyAll(o, first)
	wantIDs(t, "dropped when the child has a copy", o.News(first, 1).Drop, parent)
}

func TestMailPassingWithoutKeeperLeavesNothing(t *testing.T) {
	o := listing()
	o.Add(nth(1), Late)
	o.Add(nth(2), Late)
	for i := 3; i < 20_000; i++ {
		o.Add(nth(i), Late)
		o.Finished(nth(i))
	}
	if n := len(o.backlog.order); n > 2000 {
		t.Errorf("%d places for two messages", n)
	}
	wantIDs(t, "copied", copyAll(listed(o), first), nth(1), nth(2))
}
