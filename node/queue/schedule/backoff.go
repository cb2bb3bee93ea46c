package schedule

// backoff says when a link is tried again after its host has failed. Its times are Unix ms.
type backoff struct {
	failures int   // failed connections in a row, without the early attempts
	failedAt int64 // when the last of them failed
	nextTry  int64 // the earliest time of the next connection, or 0
	// earlyAt is the time of an attempt before the first regular retry, or 0. earlyTries of them have failed.
	earlyAt    int64
	earlyTries int
	// mayHurry says that new mail brings the next try forward, and hurried that it has.
	mayHurry, hurried bool
}

// fail records a failed connection whose cause allows so many early attempts, and reports whether the failure counts. An early
// attempt does not, so the regular retries and the time until a connector is down stay what they would be without it.
// regular is the wait (ms) that was due after the previous failure.
func (b *backoff) fail(early int, regular, now int64) (counts bool) {
	counts = !b.hurried && (early == 0 || b.earlyAt == 0) || now >= b.failedAt+regular
	if counts {
		b.failures++
		b.failedAt = now
	} else {
		b.earlyTries++
	}
	b.earlyAt, b.hurried = 0, false
	if b.failures == 1 && b.earlyTries < early {
		b.earlyAt = now + earlyPause(b.earlyTries+1)
	}
	return counts
}

// plan sets the next attempt to the end of the regular wait (ms), or to an early attempt if those are allowed.
func (b *backoff) plan(regular int64, early bool) {
	if !early {
		b.earlyAt = 0
	}
	b.nextTry = b.failedAt + regular
	if b.earlyAt != 0 {
		b.nextTry = min(b.nextTry, b.earlyAt)
	}
}

// waitUntil delays the next attempt without counting a failure.
func (b *backoff) waitUntil(at int64) { b.nextTry = at }

// skip allows an attempt now. The failures still count if it fails too.
func (b *backoff) skip() { b.nextTry = 0 }

// succeed records that the host has replied to a message.
func (b *backoff) succeed() { b.failures, b.earlyTries, b.earlyAt, b.hurried = 0, 0, 0, false }

// shift moves the times when the clock steps.
func (b *backoff) shift(by int64) {
	shiftTimes(by, &b.nextTry, &b.failedAt, &b.earlyAt)
}
