package schedule

import (
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/ondisk"
	"github.com/postroad/postroad/node/queue/quota"
)

// Obstacles lists the deliberate delays that new mail for a queue would meet: a freeze, a schedule, a wait for ETRN, or a
// provider's limit or refusal. The queue need not exist, and nothing is changed. who is empty if the client is not known.
func (s *Scheduler) Obstacles(key ondisk.Key, hop mail.Hop, who quota.Identity, now int64) (texts []string) {
	q := &queue{key: key, name: key.Name(), hop: hop}
	s.matchPattern(q)
	var p Forecast
	s.blocks(q, nil, &p)
	for _, b := range p.Blocks {
		texts = append(texts, "the end of a freeze ("+b.Text+")")
	}
	l := s.links[hop.Key()]
	if l == nil {
		l = &link{hop: hop, by: s.sender(hop)}
	}
	if l.closed(now) {
		i := Info{Opening: l.opening(now)}
		l.explainClosed(&i, 0, now)
		texts = append(texts, i.WaitingFor)
	}
	if st := s.accountFor(hop); st != nil && st.limit.paused {
		if len(st.limit.waitList) > 0 || st.timer.at > now+lingerFor {
			texts = append(texts, st.waitText(now))
		}
	}
	if st := s.accountFor(hop); st != nil {
		for _, r := range st.account.holding(now) {
			if who == r.who {
				texts = append(texts, st.account.shareWaitText(r, now))
			} else if who == "" {
				texts = append(texts, st.account.shareWaitText(r, now)+", if it comes from that client")
			}
		}
		texts = append(texts, st.account.mailboxObstacles(now)...)
	}
	if a := s.holds.AlarmOf(q.forHolds()); a != nil {
		texts = append(texts, holdText(a))
	} else if s.holds.HasStreak(&hop) {
		texts = append(texts, "the smart host, if that refuses it like the last messages")
	}
	return texts
}
