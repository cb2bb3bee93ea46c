package schedule

import (
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/ondisk"
	"github.com/postroad/postroad/node/queue/quota"
)

// newMailReasons are the deliberate delays.
var newMailReasons = []reason{
	byRule, byBlock, byFrozenMessage, byFrozenQueue, byFreezePattern, byOutboundStop, byRequest, byNeverOpen, bySchedule,
	ifAccountPaused, ifOverShare, ifMailboxPaused, byProviderHold, ifStreak,
}

// Obstacles lists the deliberate delays that new mail for a queue would meet: a freeze, a schedule, a wait for ETRN, or a
// provider's limit or refusal. The queue need not exist, and nothing is changed. who is empty if the client is not known.
func (s *Scheduler) Obstacles(key ondisk.Key, hop mail.Hop, who quota.Identity, now int64) (texts []string) {
	q := &queue{key: key, name: key.Name(), hop: hop}
	s.matchPattern(q)
	m := s.subjectIn(q)
	m.who = who
	addLimits := func(o obstacle, condition string) {
		for _, c := range o.limits {
			texts = append(texts, c.Text+condition)
		}
	}
	for o := range s.obstacles(m, now, newMailReasons...) {
		switch o.reason {
		case byRule, byBlock, byFrozenMessage, byFrozenQueue, byFreezePattern, byOutboundStop:
			texts = append(texts, "the end of a freeze ("+freezeBlock(q, o).Text+")")
		case byRequest, byNeverOpen, bySchedule:
			i := Info{Opening: m.link.opening(now)}
			i.explainClosed(m, o)
			texts = append(texts, i.WaitingFor)
		case ifAccountPaused:
			addLimits(o, "")
		case ifOverShare:
			if who == "" {
				addLimits(o, ", if it comes from that client")
			} else {
				addLimits(o, "")
			}
		case ifMailboxPaused:
			addLimits(o, ", if it is sent from that mailbox")
		case byProviderHold:
			texts = append(texts, holdText(o.alarm))
		case ifStreak:
			texts = append(texts, "the smart host, if that refuses it like the last messages")
		}
	}
	return texts
}
