package schedule

import (
	"testing"
	"time"
)

func TestRetryTimesOfQueuedMail(t *testing.T) {
	outboxCases{
		"new intervals apply to deferred mail": func(o *outbox) {
			r := o.add(o.deferred())
			o.terms.Default.Retry.First = time.Hour
			o.configure()
			o.want(o.forecast(r).Leaves, o.now+sixtyMinutes)
		},
		"new intervals do not undo a forced retry": func(o *outbox) {
			r := o.add(o.deferred())
			o.force()
			o.configure()
			o.want(o.forecast(r).Leaves, o.now)
		},
		"a server error is retried early only after the host has accepted mail": func(o *outbox) {
			r := o.deferred()
			r.Troubled = true
			o.want(o.forecast(o.add(r)).Leaves, r.Due)
		},
		"other deferrals do not follow accepted mail": func(o *outbox) {
			o.deliver()
			o.recovered(o.conns[o.conn()].link, o.now)
			r := o.add(o.deferred())
			o.want(o.forecast(r).Leaves, r.Due)
		},
		"a retry after closing time waits for the next opening": func(o *outbox) {
			o.openAt(0)
			o.pass(sixtyMinutes - 1)
			o.add(o.deferred())
			o.wantText(o.status().WaitingFor, "opens at")
		},
	}.run(t)
}
