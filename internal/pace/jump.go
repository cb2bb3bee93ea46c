package pace

import (
	"sync"
	"time"
)

// leastJump is more than time synchronisation corrects on a host that was well.
const leastJump = time.Hour

// JumpWatch notices that the host's clock has jumped, by comparing it with the time that has really
// passed. Work that cannot be undone waits until the new time has lasted, because a wrong clock is
// often corrected soon. The clock is believed at the first look. The zero value is ready for use, by many goroutines.
type JumpWatch struct {
	mu       sync.Mutex
	believed time.Time // the last reading of the clock that was believed
	looked   time.Time // when that was, by the monotonic clock
	doubted  time.Time // when the jump was first seen, by the monotonic clock; zero if there is none
}

// Jump returns how far now is ahead of the clock as it was believed, or behind it if negative. It
// returns 0 if the clock has not jumped, has returned, or has been off for as long as patience.
func (w *JumpWatch) Jump(now time.Time, patience time.Duration) time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	now = now.Round(0)
	monotonic := time.Now()
	jump := now.Sub(w.believed) - monotonic.Sub(w.looked)
	if !w.looked.IsZero() && jump.Abs() >= leastJump {
		if w.doubted.IsZero() {
			w.doubted = monotonic
		}
		if monotonic.Sub(w.doubted) < patience {
			return jump
		}
	}
	w.believed = now
	w.looked = monotonic
	w.doubted = time.Time{}
	return 0
}
