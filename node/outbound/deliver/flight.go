package deliver

import (
	"time"

	"github.com/postroad/postroad/node/mail"
)

// delivery is one transaction of the feed.
type delivery struct {
	t        *mail.Transaction
	plan     plan
	outcomes []mail.Outcome
	decided  []bool
	flights  int // the flights that are not complete; guarded by session.mu
	// carried says that the undecided targets go over another connection, so this one does not report the
	// delivery.
	carried bool
	// tagRefused says that a host has refused a subaddress, such as "ada+shop@". untagged is then
	// set on the next connection, which leaves "+shop" out.
	tagRefused, untagged bool
	// direct is the number of targets that the sender has named by their own addresses. It is counted only for LMTP.
	direct int
	// interrupted is nil unless a long transfer to a node has broken off.
	interrupted *interruption
}

func newDelivery(t *mail.Transaction) *delivery {
	return &delivery{t: t, outcomes: make([]mail.Outcome, len(t.Targets)), decided: make([]bool, len(t.Targets))}
}

func (d *delivery) decide(target int, o mail.Outcome, remote string, protection mail.TLS, now time.Time) {
	if d.decided[target] {
		return
	}
	if o.Remote == "" {
		o.Remote = remote
	}
	o.TLS, o.At = protection, now
	d.outcomes[target], d.decided[target] = o, true
}

// flight is one SMTP transaction, for all targets of a delivery or for as many as the peer takes at once.
// Its fields are guarded by session.mu from when it enters the window until it is answered.
type flight struct {
	d       *delivery
	plan    *plan // of its targets
	targets []int // indexes into d.t.Targets
	size    int64

	dropped  []int // the targets that are tried again without their tag
	refused  bool  // MAIL was refused
	accepted int   // recipients accepted and not decided
	dataCode int   // the reply to DATA, 0 before
	// dataWanted says that a recipient was accepted, so the content follows the 354.
	dataWanted bool

	// resumable says that the peer is asked to keep the content. It has kept so many octets of it, and the sending begins at offset.
	resumable    bool
	kept, offset int64

	answered bool // no more replies will come
	parts    int  // counts down from 2: for the answer, and for the end of writing

	// These fields measure the flight; see progress.go. start and end are offsets in the stream, and end is 0 until all is written.
	began, sent, answeredAt, previous time.Time
	start, end, acked                 int64
	replied                           bool
	inContent, looked                 bool
}

// step is a command that a reply is expected for.
type step uint8

const (
	stepReset step = iota
	stepForward
	stepMail
	stepRcpt
	stepCheckpoint
	stepResume
	stepData
	stepEnd // the final dot, or the last chunk
	stepQuit
)

func (s step) String() string {
	return [...]string{"RSET", "XFORWARD", "MAIL", "RCPT", "XCHECKPOINT", "XCHECKPOINT", "DATA", "the end of the message", "QUIT"}[s]
}

// expectation is an entry of the FIFO: a command whose reply has not come yet.
type expectation struct {
	f      *flight
	step   step
	target int   // stepRcpt
	end    int64 // offset in the stream at which the command ends
}

func (t *Timeouts) of(s step) time.Duration {
	switch s {
	case stepRcpt:
		return t.Rcpt
	case stepData:
		return t.Data
	case stepEnd:
		return t.End
	case stepQuit:
		return t.Quit
	}
	return t.Mail
}
