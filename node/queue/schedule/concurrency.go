package schedule

// concurrency adapts a link's number of connections to its next hop, like TCP's congestion window. The window starts at
// firstWindow and grows by one with each success until the first failure. A failure halves it. After that it grows by one
// for every growAfter successes, or every window successes if that is more. It stays between 1 and the link's limit.
//
// A host with a trouble of its own has not asked for fewer connections, so the window starts anew when that trouble is over.
type concurrency struct {
	window  int
	answers int  // successes since the window changed
	careful bool // a failure has ended the phase of quick growth
	halved  bool // the window was halved since the last success
	// troubles counts the failures since the window was halved. A whole window of failures halves it only once.
	troubles int
	// asked says that the host has asked for less since the window started. Otherwise ailing says that it has had a trouble.
	asked, ailing bool
	// widenAt is when a further connection may be tried, after one has failed beside open ones (Unix ms), or 0. pause is the
	// wait (ms) that led to it.
	widenAt, pause int64
	// capped says that the host has refused a connection beyond the window, which must then not be exceeded for any reason.
	capped bool
}

const (
	// firstWindow is Postfix's initial_destination_concurrency.
	firstWindow = 5
	growAfter   = 32
	// longestWidenPause bounds how long (ms) mail waits behind busy connections because a further one has failed.
	longestWidenPause = 5 * minute
)

func newConcurrency(limit int) concurrency { return concurrency{window: min(firstWindow, limit)} }

// succeeded records a message that the next hop answered without deferring it.
func (c *concurrency) succeeded(limit int) {
	if c.ailing && !c.asked {
		*c = concurrency{window: max(c.window, firstWindow)}
	}
	c.halved = false
	c.answers++
	if c.window < limit && (!c.careful || c.answers >= max(growAfter, c.window)) {
		c.window++
		c.answers = 0
		c.capped = false
		c.asked = c.asked && c.window < firstWindow
	}
	c.window = max(min(c.window, limit), 1)
}

// setback is the reason why a host has refused a connection or deferred a message.
type setback uint8

const (
	unexplained  setback = iota
	ownTrouble           // the host is unwell
	askedForLess         // the host throttles us
)

// failed records that the next hop refused or broke a connection, or deferred a message. The second connection lets mail pass
// a slow message, so the window keeps it unless the host has asked for less.
func (c *concurrency) failed(why setback) {
	c.careful = true
	c.answers = 0
	c.ailing = why == ownTrouble
	least := min(c.window, 2)
	if why == ownTrouble && !c.asked {
		least = 2
	} else if why == askedForLess {
		c.asked, c.widenAt, least = true, 0, 1
	}
	if c.troubles++; !c.halved || c.troubles >= c.window {
		c.halved = true
		c.troubles = 0
		c.window /= 2
	}
	c.window = max(c.window, least)
}

// refused records that the next hop has taken no further connection beside the open ones.
func (c *concurrency) refused(why setback, open int, now int64) {
	c.failed(why)
	c.ailing = false // the replies on the open connections say nothing about a further one
	c.window = min(c.window, open)
	c.capped = true
	if !c.asked && c.widenAt == 0 {
		first := firstRetry
		if why != ownTrouble { // it may be a failed sign-in
			first = minute
		}
		c.pause = min(max(2*c.pause, first), longestWidenPause)
		c.widenAt = now + c.pause
	}
}

// widen is called while mail waits for a full window. It allows one more connection if the pause after a refusal is over, and
// otherwise returns when it will be (Unix ms).
func (c *concurrency) widen(limit int, now int64) (again int64) {
	if now < c.widenAt {
		return c.widenAt
	}
	c.window = min(c.window+1, limit)
	c.capped = false
	c.widenAt = 0
	return 0
}
