package schedule

import (
	"cmp"
	"slices"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/ondisk"
)

// statusCongested is RFC 3463 X.4.5, mail system congestion.
var statusCongested = mail.Status{Class: 4, Subject: 4, Detail: 5}

// StoppedText is all that senders are told of a freeze. Only administrators see its author and its reason.
const StoppedText = "stopped by an administrator"

// DelayReason tells the sender, in a delay notice or bounce, why the mail is late.
type DelayReason struct {
	Status mail.Status
	Text   string
	Tried  int64        // when its next hop was last tried, Unix ms; 0: never, or not known
	Note   *ondisk.Note // set if the queue is frozen
}

// returnText says why mail waits that came back, see [ReturnDelay].
const returnText = "other nodes send it back"

// senderReasons are in the order of what went wrong. Only the first that applies is told.
var senderReasons = slices.Concat(freezeReasons, []reason{
	byNoRoute, afterLinkError, afterReturn, byFutureRelease, byNoticedMail, byRequest, byNeverOpen, bySchedule,
	behindSiteLimit, behindConnections, afterDeferrals,
})

// delayReason says why an entry is overdue. On a route that is working, a limit of its own client explains most.
func (s *Scheduler) delayReason(e *entry, working bool, now int64) DelayReason {
	m := s.subjectIn(e.queue)
	m.entry, m.returned = e, e.Returned()
	o := s.firstObstacle(m, now, byClientLimitAlone)
	if o.reason == 0 || !working {
		o = s.firstObstacle(m, now, senderReasons...)
	}
	if slices.Contains(freezeReasons, o.reason) {
		return DelayReason{Status: mail.StatusNotAccepting, Text: StoppedText, Note: &o.note}
	}
	status, text := tellSender(m, o, now)
	return DelayReason{Status: status, Text: text, Tried: m.link.lastTry}
}

// tellSender words an obstacle other than a freeze.
func tellSender(m *subject, o obstacle, now int64) (mail.Status, string) {
	switch o.reason {
	case byNoRoute:
		status := cmp.Or(m.queue.hop.Status, mail.StatusNoAnswer)
		status.Class = 4 // the message has not failed yet
		return status, o.detail
	case afterLinkError:
		return mail.StatusNoAnswer, o.detail
	case afterReturn:
		return mail.StatusHopCount, returnText
	case byFutureRelease, byNoticedMail:
		return mail.StatusNotAccepting, "held until the time that its sender asked for"
	case byRequest:
		return mail.StatusNotAccepting, "the other side has not asked for its mail, which waits for that"
	case byNeverOpen:
		return mail.StatusNotAccepting, m.link.opening(now).what + " is never open"
	case bySchedule:
		return mail.StatusNotAccepting, m.link.opening(now).what + " is closed until " + TimeText(o.until)
	case byClientLimitAlone, behindSiteLimit:
		if o.limits[0].Wait == WaitClientShare {
			return statusCongested, "its client has used up its share of the provider's daily limit"
		}
		return statusCongested, "it waits for " + o.limits[0].Text
	case behindConnections:
		return statusCongested, "no connection is free: " + o.detail
	case afterDeferrals:
		return statusCongested, "earlier messages were deferred: " + o.detail
	}
	return statusCongested, "its turn has not come: other mail wants the same next hop"
}
