package steward

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"
)

func rosterOf(votes ...vote) roster {
	r := roster{Founded: true}
	for n, v := range votes {
		r.change(n, func(s *seat) { *s = seat{Volume: "first", Vote: v} })
	}
	return r
}

func TestEnrol(t *testing.T) {
	for _, c := range []struct {
		name              string
		before            roster
		ordinal, replicas int
		volume            string
		want              seat
		seated            bool
	}{
		{"a new pod among the first three", rosterOf(voting), 2, 3, "new", seat{Volume: "new", Vote: joining}, true},
		{"a fourth pod has no member", rosterOf(voting), 3, 4, "new", seat{Volume: "new"}, true},
		{"a restart", rosterOf(voting), 0, 1, "first", seat{Volume: "first", Vote: voting}, true},
		{"a lost volume", rosterOf(voting), 0, 1, "new", seat{Volume: "new", Vote: lost}, true},
		{"a volume lost while joining", rosterOf(voting, joining), 1, 2, "new", seat{Volume: "new", Vote: lost}, true},
		{"a surplus pod that never joined", rosterOf(voting), 1, 1, "new", seat{}, false},
		{"a surplus pod whose member is removed", rosterOf(voting, ""), 1, 1, "first", seat{Volume: "first"}, true},
		{"that pod, wanted again", rosterOf(voting, ""), 1, 2, "first", seat{Volume: "first", Vote: joining}, true},
	} {
		c.before.enrol(c.ordinal, c.volume, c.volume == "first", c.replicas)
		if got, seated := c.before.Seats[c.ordinal]; got != c.want || seated != c.seated {
			t.Errorf("%s: got %+v (seated: %v), want %+v (%v)", c.name, got, seated, c.want, c.seated)
		}
	}
}

func TestVoteWithoutDataIsLost(t *testing.T) {
	r := rosterOf(voting)
	r.enrol(0, "first", false, 1)
	if !r.beyondRepair(0) {
		t.Errorf("got %+v", r.Seats)
	}
}

func TestEtcdIsGivenUpOnlyForLostVolumes(t *testing.T) {
	const long = 24 * time.Hour
	for _, c := range []struct {
		votes  []vote
		silent time.Duration
		want   bool
	}{
		{[]vote{voting, voting, voting}, long, false},
		{[]vote{voting, joining, joining}, long, false},
		{[]vote{lost, voting, voting}, long, false},
		{[]vote{lost}, 0, true},
		{[]vote{lost, joining, joining}, 0, false},
		{[]vote{lost, joining, joining}, electedWithin, true},
		{[]vote{lost, lost, lost}, electedWithin, true},
		{[]vote{voting, lost}, electedWithin - time.Second, false},
		{[]vote{voting, lost}, electedWithin, true},
		{[]vote{lost, lost, voting}, electedWithin, true},
	} {
		if got := rosterOf(c.votes...).beyondRepair(c.silent); got != c.want {
			t.Errorf("%v, silent for %v: got %v", c.votes, c.silent, got)
		}
	}
}

func TestEachRestoreVoidsTheOneBefore(t *testing.T) {
	r := rosterOf(lost, lost, voting)
	now := time.Unix(1e9, 0)
	r.giveUpEtcd(now)
	first := r.Restored
	if r.Founded || r.count(voting)+r.count(lost) > 0 || r.beyondRepair(time.Hour) || r.mayRemove() {
		t.Errorf("got %+v", r)
	}
	r.giveUpEtcd(now.Add(-time.Hour))
	if !r.Restored.After(first) {
		t.Errorf("after the clock went back, the restore of %v follows that of %v", r.Restored, first)
	}
}

func TestSurplus(t *testing.T) {
	r := rosterOf(voting, voting, voting, "", "")
	for replicas, want := range map[int][]int{0: nil, 1: {1, 2, 3, 4}, 4: {4}, 5: nil, 6: nil} {
		if got := r.surplus(replicas); !slices.Equal(got, want) {
			t.Errorf("%d replicas: got %v, want %v", replicas, got, want)
		}
	}
	if rosterOf(lost, voting, voting).mayRemove() {
		t.Error("the last members may leave while the first pod has no vote")
	}
}

func TestStaleNewsOfADeletedClaim(t *testing.T) {
	r := rosterOf(voting, voting)
	r.loseVolume(1, "an earlier one")
	r.loseVolume(2, "")
	if len(r.Seats) != 2 || r.Seats[1] != (seat{Volume: "first", Vote: voting}) {
		t.Errorf("got %+v", r.Seats)
	}
	r.loseVolume(1, "first")
	if r.Seats[1] != (seat{Vote: lost}) {
		t.Errorf("got %+v", r.Seats[1])
	}
}

// Stewards take the steps of followValues in any order, and die between them, while the ConfigMap changes.
func TestOlderValuesNeverFollowNewer(t *testing.T) {
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 0))
		var r roster
		var step, read [3]int
		configMap, inEtcd := 1, 0
		now := time.Unix(1e9, 0)
		advance := func(pod int) {
			switch step[pod] {
			case 0:
				if r.Applied == strconv.Itoa(configMap) || !r.takeTurn(pod, now) {
					return
				}
			case 1:
				read[pod] = configMap
			case 2:
				if read[pod] < inEtcd {
					t.Fatalf("seed %d: version %d follows %d", seed, read[pod], inEtcd)
				}
				inEtcd = read[pod]
			case 3:
				r.endTurn(pod, strconv.Itoa(read[pod]))
			}
			step[pod] = (step[pod] + 1) % 4
		}
		for range 300 {
			pod := random.IntN(3)
			switch random.IntN(12) {
			case 0:
				configMap++
			case 1:
				step[pod] = 0
			case 2: // the time limit of any apply has passed
				now = now.Add(turnLasts)
				step = [3]int{}
			default:
				advance(pod)
			}
		}
		for range 12 {
			advance(0)
			advance(1)
			advance(2)
		}
		if inEtcd != configMap {
			t.Fatalf("seed %d: etcd stays at version %d of %d", seed, inEtcd, configMap)
		}
	}
}
