package uplink

import (
	"time"

	"github.com/postroad/postroad/node/queue/quota"
)

// Hosts that accept mail at a trickle keep their slots, and look just like a slow uplink. Only a transfer to another host tells the
// two apart. So while little flows, one message at a time passes the full pool as a probe. Any quick transfer proves that the
// uplink has room, and the transfers that trickled beside it need no slots from then on.

const (
	// probeEvery (ms) lies between two probes, and between the end of a slow transfer and a probe.
	probeEvery = 5000
	// Mail that already waited at the last probe gets only backlogProbes of the probeSlots, so that a batch cannot use them up.
	probeSlots, backlogProbes = 32, 4
	// A transfer trickles if a quick one is trickleFactor times as fast.
	trickleFactor = 16
)

// rateOf is the average of a connection's transfer in octets a second, or 0 if it is too early to tell.
func rateOf[C Conn](c C, now int64) int64 {
	began, acked := c.Transfer()
	if now-began < quickTransfer.Milliseconds() {
		return 0
	}
	return acked * 1000 / (now - began)
}

// releaseTrickling frees the slots of the transfers that are far slower than a quick one.
func (u *Uplink[C, K, E]) releaseTrickling(size int64, took time.Duration, now int64) (trickling []C) {
	limit := min(int64(float64(size)/took.Seconds()), quickRate) / trickleFactor
	for c := range u.slots {
		if rate := rateOf(c, now); rate > 0 && rate < limit {
			trickling = append(trickling, c)
			u.Release(c)
		}
	}
	return trickling
}

// SeekProbe reports whether the caller should look for a probe, and starts the pause until the next search if so. That is the case
// if bulky mail waits while all transfers together are slower than two quick ones.
func (u *Uplink[C, K, E]) SeekProbe(now int64) bool {
	paused := now < u.nextProbe && u.nextProbe <= now+probeEvery // more is the result of a clock step
	if paused || u.claims[Bulky].Len() == 0 || !u.pools[Bulky].full() || u.pools[Probes].full() {
		return false
	}
	var sum int64
	for c := range u.slots {
		sum += rateOf(c, now)
	}
	needed := sum > 0 && sum < 2*quickRate
	if needed {
		u.nextProbe = now + probeEvery
	}
	return needed
}

// MayProbe reports whether a message that became due at some time may be the probe.
func (u *Uplink[C, K, E]) MayProbe(m Message, due, now int64) bool {
	backlogToo := u.pools[Probes].used < backlogProbes || u.probedAt > now
	return u.PoolFor(m) == Bulky && (backlogToo || due > u.probedAt)
}

// Probing records that a client's message is the probe, which costs the client its turn. The caller sets [Message].Probe for it.
func (u *Uplink[C, K, E]) Probing(client quota.Client, now int64) {
	u.probedAt = now
	u.claims[Bulky].EndTurn(client)
}
