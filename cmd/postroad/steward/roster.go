package steward

import (
	"maps"
	"slices"
	"time"
)

// roster is what the stewards must agree on while etcd is down. Kubernetes stores it, and refuses
// a change that began with an outdated copy.
type roster struct {
	// Founded says that etcd has the organisation. Until then, only the first pod may start a member without data.
	Founded bool `json:"founded,omitempty"`
	// Restored is when the organisation was last given up for its backup. The data of earlier members is void.
	Restored time.Time `json:"restored,omitzero"`
	// Seats has each pod that has begun to join and has not finished leaving, by its ordinal.
	Seats map[int]seat `json:"seats,omitempty"`
	// Applied is the digest of the ConfigMap that etcd has.
	Applied string `json:"applied,omitempty"`
	Turn    turn   `json:"turn,omitzero"`
	// Objects has the [fieldDigests] of the values that were last applied.
	Objects []string `json:"objects,omitempty"`
	// Losses are the latest ones, the oldest first.
	Losses []loss `json:"losses,omitempty"`
	// Remains has the mail on the volumes of pods that have stopped or have left, by their ordinals.
	Remains map[int]remains `json:"remains,omitempty"`
}

// seat is the place of one pod in the organisation.
type seat struct {
	// Volume tells the pod's volume from its successors. It is empty once the claim is known to be deleted.
	Volume string `json:"volume,omitempty"`
	Vote   vote   `json:"vote,omitempty"`
}

// loss tells of mail that may have been lost with a volume.
type loss struct {
	Text string    `json:"text"`
	At   time.Time `json:"at"`
}

// vote is the state of a pod's member of etcd. It is empty if the pod has none.
type vote string

const (
	// joining is noted before a member first starts, so etcd never counts a member that the roster lacks.
	joining vote = "joining"
	voting  vote = "voting"
	// lost says that etcd may still count a member whose data is gone.
	lost vote = "lost"
)

// turn lets one steward at a time read the ConfigMap and apply it, so that an older one never follows a newer one.
type turn struct {
	Pod   int       `json:"pod"`
	Until time.Time `json:"until"`
}

const (
	// applyWithin bounds the work of a turn. The rest of turnLasts allows for clocks that differ.
	applyWithin = 30 * time.Second
	turnLasts   = 2 * applyWithin
	// electedWithin is how long a surviving member has to find a majority before etcd is given up.
	electedWithin = 30 * time.Second
)

func (r *roster) change(ordinal int, edit func(*seat)) {
	if r.Seats == nil {
		r.Seats = map[int]seat{}
	}
	s := r.Seats[ordinal]
	edit(&s)
	r.Seats[ordinal] = s
}

// enrol notes that a pod runs on a volume, which may have the data of a member. A surplus pod that has no seat gets none.
func (r *roster) enrol(ordinal int, volume string, hasData bool, replicas int) {
	wanted := ordinal < replicas
	if _, seated := r.Seats[ordinal]; !seated && !wanted {
		return
	}
	delete(r.Remains, ordinal)
	r.change(ordinal, func(s *seat) {
		s.moveTo(volume)
		if s.Vote == voting && !hasData {
			s.Vote = lost
		}
		if s.Vote == "" && wanted && ordinal < maxMembers {
			s.Vote = joining
		}
	})
}

func (s *seat) moveTo(volume string) {
	if s.Volume != volume && s.Vote != "" {
		s.Vote = lost
	}
	s.Volume = volume
}

// loseVolume notes a deleted claim, unless the pod has left or has enrolled on another volume since it was seen on this one.
func (r *roster) loseVolume(ordinal int, seen string) {
	if s, seated := r.Seats[ordinal]; seated && s.Volume == seen {
		r.change(ordinal, func(s *seat) { s.moveTo("") })
	}
}

func (r *roster) setVote(ordinal int, v vote) {
	if _, seated := r.Seats[ordinal]; seated {
		r.change(ordinal, func(s *seat) { s.Vote = v })
	}
}

func (r roster) count(v vote) (n int) {
	for _, s := range r.Seats {
		if s.Vote == v {
			n++
		}
	}
	return n
}

// members returns the pods at which etcd may answer. The first pod is always among them.
func (r roster) members() []int {
	ordinals := []int{0}
	for n := 1; n < maxMembers; n++ {
		if r.Seats[n].Vote != "" {
			ordinals = append(ordinals, n)
		}
	}
	return ordinals
}

// surplus returns the pods that have yet to leave. Zero replicas is a pause, in which none has.
func (r roster) surplus(replicas int) []int {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(r.Seats)), func(n int) bool { return n < replicas || replicas == 0 })
}

// mayRemove reports whether surplus pods may leave etcd. The first pod stays, so its vote keeps them from removing all members.
func (r roster) mayRemove() bool { return r.Founded && r.Seats[0].Vote == voting }

// beyondRepair reports whether an etcd that has been silent for this long can never have a majority
// again. Silence alone is no reason: only volumes that are known to be gone count.
func (r roster) beyondRepair(silent time.Duration) bool {
	left := r.count(voting)
	gone := r.count(lost)
	if !r.Founded || gone == 0 || left > gone {
		return false
	}
	// Any other member may have got its vote a moment ago.
	alone := left+gone+r.count(joining) == 1
	return alone || silent >= electedWithin
}

// giveUpEtcd has the first pod restore the backup into a new etcd, which the others then join.
func (r *roster) giveUpEtcd(now time.Time) {
	r.Founded = false
	r.Applied = ""
	if !now.After(r.Restored) { // the clock has gone back
		now = r.Restored.Add(time.Second)
	}
	r.Restored = now.UTC()
	for n := range r.Seats {
		r.setVote(n, "")
	}
}

// takeTurn reports whether the pod has got the turn.
func (r *roster) takeTurn(ordinal int, now time.Time) bool {
	left := r.Turn.Until.Sub(now)
	if r.Turn.Pod != ordinal && left > 0 && left <= 2*turnLasts { // a longer time comes from a wrong clock
		return false
	}
	r.Turn = turn{Pod: ordinal, Until: now.Add(turnLasts).UTC()}
	return true
}

// endTurn notes the digest of the ConfigMap that the pod has applied, or "" if it has failed.
func (r *roster) endTurn(ordinal int, applied string) {
	if r.Turn.Pod != ordinal || r.Turn.Until.IsZero() {
		r.Applied = "" // the turn has passed on meanwhile, so nobody knows which apply came last
		return
	}
	r.Applied = applied
	r.Turn = turn{}
}

// noteLoss adds a loss, and drops an earlier one with the same text.
func (r *roster) noteLoss(text string, now time.Time) {
	const most = 5
	others := slices.DeleteFunc(slices.Clone(r.Losses), func(l loss) bool { return l.Text == text })
	r.Losses = append(others[max(0, len(others)-most+1):], loss{text, now.UTC()})
}
