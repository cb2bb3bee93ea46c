package admin

import (
	"maps"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	linkstatev1 "github.com/postroad/postroad/proto/postroad/linkstate/v1"
)

func TestManyNodesAreAskedInTurns(t *testing.T) {
	const ms = time.Millisecond
	for answerAfter, want := range map[time.Duration]map[time.Duration]int{
		10 * ms:     {0: 32, 10 * ms: 32, 20 * ms: 6},
		time.Minute: {0: 32, 250 * ms: 32, 500 * ms: 6},
	} {
		synctest.Test(t, func(t *testing.T) {
			var mu sync.Mutex
			began := time.Now()
			asked := map[time.Duration]int{}
			staggered(make([]Peer, 70), func(Peer) {
				mu.Lock()
				asked[time.Since(began)]++
				mu.Unlock()
				time.Sleep(answerAfter)
			})
			if !maps.Equal(asked, want) {
				t.Errorf("nodes that answer after %v were asked at %v, want %v", answerAfter, asked, want)
			}
		})
	}
}

func TestValidateAsksEachNodeOnceForItsStatus(t *testing.T) {
	w := newWorld(t)
	other := w.start(&fakeNode{name: "b"}, trustsNodes)
	asked := w.start(&fakeNode{name: "a", peers: []Peer{{Name: "b", Address: other.address}}}, func(c *Config) { c.PeerTimeout = time.Minute })
	before := other.node.statuses.Load()
	if _, err := linkstatev1.NewLinkStateServiceClient(w.local(asked)).Validate(t.Context(), &linkstatev1.ValidateRequest{}); err != nil {
		t.Fatal(err)
	}
	if got := other.node.statuses.Load() - before; got != 1 {
		t.Errorf("asked %d times", got)
	}
}
