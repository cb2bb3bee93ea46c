package schedule

import "time"

// Hosts that accept mail at a trickle keep their slots, and look just like a slow uplink. Only a transfer to another host tells the
// two apart. So while little flows, one message at a time passes the full pool as a probe. Any quick transfer proves that the
// uplink has room, and the transfers that trickled beside it need no slots from then on.

const (
	// probeEvery (ms) lies between two probes, and between the end of a slow transfer and a probe.
	probeEvery = 5000
	// Mail that already waited at the last probe gets only backlogProbes of the probeSlots, so that a batch cannot use them up.
	probeSlots, backlogProbes = 32, 4
	// probeCandidates bounds the comparison to the latest claims of each rank, because every quick transfer may start a probe.
	probeCandidates = 64
	// A transfer trickles if a quick one is trickleFactor times as fast.
	trickleFactor = 16
)

// rate is the average of a transfer in octets a second, or 0 if it is too early to tell.
func (t *transaction) rate(now int64) int64 {
	if span(now-t.takenAt) < quickTransfer {
		return 0
	}
	return t.progress.Acked * 1000 / (now - t.takenAt)
}

// transfers yields the connections that use a slot for a message, each with its oldest transaction.
func (u *uplink) transfers(yield func(*conn, *transaction) bool) {
	for _, p := range u.pools() {
		for c := range p.holders {
			if len(c.underway) > 0 && !yield(c, &c.underway[0]) {
				return
			}
		}
	}
}

// releaseTrickling frees the slots of the transfers that are far slower than a quick one.
func (u *uplink) releaseTrickling(size int64, took time.Duration, now int64) {
	limit := min(int64(float64(size)/took.Seconds()), quickRate) / trickleFactor
	for c, t := range u.transfers {
		if rate := t.rate(now); rate > 0 && rate < limit {
			t.trickles = true
			c.releaseSlot()
		}
	}
}

// needsProbe reports whether bulky mail waits while all transfers together are slower than two quick ones.
func (u *uplink) needsProbe(now int64) bool {
	paused := now < u.nextProbe && u.nextProbe <= now+probeEvery // more is the result of a clock step
	if paused || u.bulky.claims.Len() == 0 || !u.bulky.full() || u.probes.full() {
		return false
	}
	var sum int64
	for _, t := range u.transfers {
		sum += t.rate(now)
	}
	return sum > 0 && sum < 2*quickRate
}

func (s *Scheduler) probeUplink(now int64) {
	u := &s.uplink
	if !u.needsProbe(now) {
		return
	}
	u.nextProbe = now + probeEvery
	if e := u.chooseProbe(now); e != nil {
		e.probesUplink, u.probedAt = true, now
		u.bulky.claims.EndTurn(e.Client)
		s.connect(e.queue.link, now)
	}
}

// chooseProbe prefers the newest mail of the next client, which is the least likely to belong to the batch that trickles.
// It may return nil.
func (u *uplink) chooseProbe(now int64) *entry {
	backlogToo := len(u.probes.holders) < backlogProbes || u.probedAt > now
	for client := range u.bulky.claims.Clients {
		var newest *entry
		u.bulky.claims.VisitLatest(client, probeCandidates, func(l *link) bool {
			e := u.probeOn(l, backlogToo, now)
			if e != nil && (newest == nil || older(newest, e)) {
				newest = e
			}
			return e != nil
		})
		if newest != nil {
			return newest
		}
	}
	return nil
}

func (u *uplink) probeOn(l *link, backlogToo bool, now int64) *entry {
	if !l.serving(now) || !u.blocks(l, now) {
		return nil
	}
	for e := range l.sendable(now) {
		if u.poolOf(e) == u.bulky && (backlogToo || e.at > u.probedAt) {
			return e
		}
	}
	return nil
}
