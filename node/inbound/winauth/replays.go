package winauth

import (
	"crypto/sha256"
	"errors"
	"sync"
	"time"
)

const (
	// replayWindow is how long an authenticator can stay within maxSkew of the clock.
	replayWindow = 2 * maxSkew
	// maxReplays sign-ins in a window are 400 a second. Two full windows take about 20 MB.
	maxReplays = 250_000
)

const errReplay Refusal = "the authenticator has been used before"

var (
	errBeforeStart = errors.New("the authenticator is older than the start of this node, so it may have been used; " +
		"the client's clock is behind, and it can sign in within 5 minutes")
	errReplaysFull = errors.New("more than 250000 clients have signed in with Kerberos within 10 minutes; let them keep their connections open")
)

// replays remembers the authenticators that a node has accepted (RFC 4120 section 3.2.3). The
// library's cache is not used, because it has no limit and admits two copies that come at once.
type replays struct {
	started time.Time

	mu            sync.Mutex
	turned        time.Time // when recent was begun
	recent, older map[[16]byte]struct{}
}

// admit returns nil only once for an authenticator. made is the time that the client wrote into it.
func (r *replays) admit(authenticator []byte, made, now time.Time) error {
	if made.Before(r.started) {
		return errBeforeStart
	}
	sum := sha256.Sum256(authenticator)
	key := [16]byte(sum[:16])
	r.mu.Lock()
	defer r.mu.Unlock()
	if now.Sub(r.turned) > replayWindow {
		r.turned = now
		r.older = r.recent
		r.recent = map[[16]byte]struct{}{}
	}
	_, isRecent := r.recent[key]
	_, isOlder := r.older[key]
	switch {
	case isRecent || isOlder:
		return errReplay
	case len(r.recent) >= maxReplays:
		return errReplaysFull
	}
	r.recent[key] = struct{}{}
	return nil
}
