package deliver

import (
	"bufio"
	"time"
	"weak"
)

// These bound one wait for mail while replies are outstanding.
const (
	firstWait   = 50 * time.Millisecond
	longestWait = time.Second
)

// waitForMail waits for the feed to have mail, at most for Timeouts.Idle after the last reply. It returns false if the writer
// should quit. A reply may end the session, but cannot interrupt Feed.Wait. So while replies are
// outstanding, waitForMail waits in short steps that double in length.
func (s *session) waitForMail() bool {
	restore := s.peer.releaseBuffer()
	defer restore()
	piece := firstWait
	for left := s.peer.limits.Idle; left > 0; {
		healthy, expects := s.state()
		if !healthy {
			return false
		}
		d := left
		if expects {
			d = piece
			piece = min(2*piece, longestWait)
		}
		began := time.Now()
		if s.feed.Wait(d) {
			return true
		}
		took := time.Since(began)
		if took < d {
			return false // the feed ends
		}
		if !expects {
			left -= took
		}
	}
	return false
}

// releaseBuffer lets the garbage collector take an empty write buffer, because mail for many domains leaves hundreds of
// connections idle. After a short wait, restore usually finds the same buffer. Nothing may be written in between.
func (p *peer) releaseBuffer() (restore func()) {
	if p.out.Buffered() > 0 {
		return func() {}
	}
	released := weak.Make(p.out)
	p.out = nil
	return func() {
		if p.out = released.Value(); p.out == nil {
			p.out = bufio.NewWriterSize(p.wire, writeBuffer)
		}
	}
}
