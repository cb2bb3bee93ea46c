package schedule

import (
	"strings"
	"testing"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/quota"
)

// awaitReply sends a message whose host does not answer a command. Its size gives later mail another connection.
func (o *outbox) awaitReply(command string) Ref {
	r := o.begin(Ref{Size: bulkySize})
	o.Progressed(o.conn(), mail.TransferProgress{Message: r.ID, Awaits: command}, o.now)
	return r
}

// wantLongestWait asks repeatedly, because connections are visited in random order.
func (o *outbox) wantLongestWait(text string) {
	o.t.Helper()
	for range 100 {
		o.wantText(o.status().HeldUp.By, text)
	}
}

func TestWhatHoldsMailUp(t *testing.T) {
	outboxCases{
		"a slow dial": func(o *outbox) {
			o.add(Ref{})
			o.pass(minute)
			o.want(strings.HasPrefix(o.status().HeldUp.By, "a connection"), true)
		},
		"a slow reply, after a second": func(o *outbox) {
			r := o.awaitReply("RCPT")
			o.want(o.forecast(r).Progress, "")
			o.pass(2000)
			o.want(strings.HasPrefix(o.forecast(r).Progress, "the reply to RCPT"), true)
		},
		"the longest wait is shown": func(o *outbox) {
			o.awaitReply("RCPT")
			o.pass(2000)
			o.awaitReply("DATA")
			o.pass(2000)
			o.wantLongestWait("RCPT")
		},
		"the longest wait may be on a newer connection": func(o *outbox) {
			r := o.awaitReply("RCPT")
			first := o.conn()
			o.awaitReply("DATA")
			o.pass(2000)
			o.Progressed(first, mail.TransferProgress{Message: r.ID, Moved: true}, o.now)
			o.wantLongestWait("DATA")
		},
		"of equal waits the older connection is shown": func(o *outbox) {
			o.awaitReply("RCPT")
			o.awaitReply("DATA")
			o.pass(2000)
			o.wantLongestWait("RCPT")
		},
		"the message before it on the connection": func(o *outbox) {
			o.hop = pulled
			o.add(Ref{})
			o.turn()
			o.want(o.status().HeldUp.By, "")
			o.take()
			r := o.begin(Ref{})
			o.want(o.forecast(r).Progress, "")
			o.pass(2000)
			o.wantText(o.forecast(r).Progress, "the message before it")
		},
		"its turn, after ten seconds": func(o *outbox) {
			o.hop.Options.MaxConnections = 1
			o.deliver()
			o.add(Ref{})
			o.pass(turnShownAfter - 1)
			o.want(o.status().HeldUp.By, "")
			o.pass(1)
			o.wantText(o.status().HeldUp.By, "its turn")
		},
		"a schedule explains the wait": func(o *outbox) {
			o.openAt(2)
			o.add(Ref{})
			o.pass(minute)
			o.want(o.status().HeldUp.By, "")
		},
		"a bandwidth explains the wait": func(o *outbox) {
			o.limitBandwidth()
			o.hop.Options.MaxConnections = 1
			o.deliver()
			o.add(Ref{})
			o.pass(minute)
			o.want(o.status().HeldUp.By, "")
		},
		"a message rate explains the wait": func(o *outbox) {
			o.limit(quota.Account{MessagesPerMinute: 1})
			o.deliver()
			o.add(Ref{})
			o.now += minute / 2
			o.want(o.status().HeldUp.By, "")
		},
	}.run(t)
}
