package admin

import (
	"sync"
	"time"
)

// At most askAtOnce nodes are asked at a time. With hundreds of handshakes at once, the asking node
// would use up the others' time to answer, and then report them as silent. A node that takes longer
// than giveWayAfter no longer counts, so 200 silent nodes delay the last question by 1.5 seconds.
const (
	askAtOnce    = 32
	giveWayAfter = 250 * time.Millisecond
)

// staggered calls ask for each node, and returns when all calls have returned. ask sets its own time limit.
func staggered(nodes []Peer, ask func(Peer)) {
	var asking sync.WaitGroup
	slots := make(chan struct{}, askAtOnce)
	for _, n := range nodes {
		slots <- struct{}{}
		asking.Go(func() {
			giveWay := sync.OnceFunc(func() { <-slots })
			defer giveWay()
			defer time.AfterFunc(giveWayAfter, giveWay).Stop()
			ask(n)
		})
	}
	asking.Wait()
}
