package stories

import (
	"slices"
	"time"
)

// This is the failover rule as docs/connectors.md states it. It shares no code with the product.

// effect is what a fault does to a message.
type effect int

const (
	delaysIt   effect = iota // the host accepts it after all
	passesOn                 // to the next exit
	locksOut                 // it goes to the next host
	losesReply               // the host has it, and it is sent again
	asksToWait               // it waits for the retry schedule, unless the host is a backup
	owesReply                // it waits for the reply
)

// failure is a row of the rule. takes is the longest time that it costs a message.
type failure struct {
	does   string // in the words of a story, in which "%" stands for the scope
	effect effect
	takes  time.Duration
	// ofConnection says that it strikes before a transaction, and hangs that the message finds out by a timeout.
	ofConnection, hangs bool
	// afterReading says that the host defers the content, which keeps the message from later connectors until the host is suspended.
	afterReading bool
	// inShortRun keeps the failure in the stories of a backlog under -short.
	inShortRun bool
}

const (
	quickly   = 2 * time.Second
	unreached = 10 * time.Second
	patience  = 40 * time.Second
	// A host that works again is used after failback at the latest, or an MX host after mxFailback.
	failback, mxFailback = 80 * time.Second, 6 * time.Minute
	// Deferred mail is tried at all exits within retryInterval.
	retryInterval = 16 * time.Minute
)

// prediction is what the rule allows for a message.
type prediction struct {
	exits  []int // for the first copy
	latest time.Duration
	copies int
}

// predict takes a message along its exits, up to the first that is sure to accept it.
func (s *scenario) predict(m letter) prediction {
	p := prediction{latest: m.at + 3*time.Second, copies: 1}
	transactions := 0
	for x, f := range s.faults {
		meets := f != nil && f.strikes(m)
		if !meets || f.scope == once || f.effect == delaysIt || f.until <= p.latest+s.cost(f) {
			p.exits = append(p.exits, x)
		}
		if !meets && s.mayAvoid(x, m) {
			p.latest += s.wakeUp(x)
			continue
		}
		if !meets {
			return p
		}
		p.latest += s.cost(f)
		if !f.ofConnection {
			transactions++
		}
		switch {
		case f.effect == delaysIt && f.ofConnection && s.followsMuteHost(x):
		case f.effect == delaysIt:
			return p
		case f.effect == asksToWait && (x == 0 || s.oneHost()), f.effect == owesReply:
			return s.waits(m, append(p.exits, x), x > 0 || s.oneHost() || f.effect == owesReply)
		case f.afterReading && f.scope != once && s.layout > smartHosts && s.layout != byMX:
			return s.waits(m, []int{0, 1, 2}[:x+1], f.scope == always)
		case f.effect == losesReply:
			p.exits = append(p.exits, x)
			p.copies = s.mostCopies(m)
		case f.effect == locksOut && s.layout == pool, s.oneHost() && transactions == 2:
			return s.waits(m, nil, true)
		}
	}
	if s.lastResortWorks(m) {
		if last := s.faults[len(s.faults)-1]; last.hangs { // it gets the full timeouts
			p.latest += time.Minute
		}
		return p
	}
	return s.waits(m, nil, true)
}

// followsMuteHost reports whether an exit gets only a few seconds, because its connector has used up its time and has a further host.
func (s *scenario) followsMuteHost(x int) bool {
	return x > 0 && x+1 < len(s.faults) && s.layout <= smartHosts && s.faults[x-1].takes == patience
}

// lastResortWorks reports whether a message arrives soon although each exit has a fault or has just had one.
func (s *scenario) lastResortWorks(m letter) bool {
	return slices.ContainsFunc(s.faults, func(f *fault) bool {
		secondTry := f.scope == once && s.layout != byMX && len(s.faults) == 1 && !f.hangs
		return !f.strikes(m) || secondTry && f.effect != locksOut
	})
}

// waits is the prediction for a message that no exit accepts at first.
func (s *scenario) waits(m letter, exits []int, anyExit bool) prediction {
	if anyExit {
		exits = []int{0, 1, 2}
	}
	return prediction{exits, max(m.at, s.lastRecovery()) + retryInterval, s.mostCopies(m)}
}

// mostCopies allows one early resend. Faults end before the first scheduled retry.
func (s *scenario) mostCopies(m letter) int {
	lost := 0
	for _, f := range s.faults {
		switch {
		case f == nil || f.effect != losesReply:
		case f.scope == once && f.since <= m.at:
			lost++
		case f.strikes(m):
			lost += 2
		}
	}
	return 1 + min(lost, 2)
}

// mayAvoid reports whether a message may pass an exit that would accept it. Equal addresses share the open connections.
func (s *scenario) mayAvoid(x int, m letter) bool {
	f := s.faults[x]
	switch {
	case f == nil || m.at < f.since || f.effect == delaysIt || f.effect == asksToWait:
		return false
	case s.layout == byMX:
		return m.at < f.until+mxFailback
	}
	maySuspend := f.scope == always || f.hangs || f.effect == locksOut
	return s.layout == pool || maySuspend && m.at < f.until+failback
}

// wakeUp is how long new mail may wait for a suspended exit that works. It hurries neither logins nor the probes of another node.
func (s *scenario) wakeUp(x int) time.Duration {
	if s.hasLogin() || s.layout == otherSite && x == 1 {
		return failback
	}
	return 2 * unreached // for a probe, and then for a connection
}

// mostConnections bounds what a scenario of some length may cost the hosts.
func (s *scenario) mostConnections(length time.Duration) int64 {
	return int64(len(s.faults) * (6*len(s.mail) + int(length/unreached)))
}

func (s *scenario) cost(f *fault) time.Duration {
	switch {
	case s.layout == byMX && f.hangs:
		return patience
	case s.backlog && f.failure == graphUnavailable: // its rate limit spaces the five failures
		return unreached
	case s.backlog && f.effect == delaysIt: // a few connections share the backlog
		return 4 * f.takes
	case s.backlog:
		return f.takes + quickly
	}
	return f.takes
}

// oneHost reports whether the exits are equal addresses, of which none is a backup.
func (s *scenario) oneHost() bool { return s.layout == pool || s.layout == byMX }
