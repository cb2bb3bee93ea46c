package milter

import (
	"context"
	"errors"
	"io"
	"slices"
	"syscall"
	"time"

	gomilter "github.com/d--j/go-milter"
	"go.uber.org/zap"

	"github.com/postroad/postroad/node/mail"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// Session leads the messages of one client through filters: Mail, Rcpt for each recipient, Content,
// and Reset at any point. It belongs to one goroutine.
type Session struct {
	ctx    context.Context
	client Client
	macros macros
	links  []*link
	// failFast does not wait for a filter that is known to hang at each connection.
	failFast bool

	id                 mail.ID
	sender, parameters string
	recipients         []mail.Recipient // accepted
	verdict            Verdict
}

// Verdict is what the filters have decided on a message. The first field that is set holds.
type Verdict struct {
	Refusal *Refusal
	// Discard and Quarantine say who wants that, and why.
	Discard, Quarantine string
	// Unfiltered qualifies Quarantine: no filter has objected, but one has failed.
	Unfiltered bool
}

// link is a session's state with one filter.
type link struct {
	*Filter
	conn *conn // nil: none now
	// final is its answer to the client or its HELO, if that holds for all messages.
	final *gomilter.Action
	begun bool // it knows of the message
	done  bool // it has no more to say about the message
}

// NewSession opens nothing yet. There must be a filter.
func NewSession(ctx context.Context, filters []*Filter, c Client) *Session {
	s := &Session{ctx: ctx, client: c, macros: macrosOf(c, filters[0].set.c.Version)}
	for _, f := range filters {
		s.links = append(s.links, &link{Filter: f})
	}
	return s
}

// Serves says whether the session is one of these filters and this client.
func (s *Session) Serves(filters []*Filter, c Client) bool {
	return s.client == c && slices.EqualFunc(s.links, filters, func(l *link, f *Filter) bool { return l.Filter == f })
}

// Mail begins a message, which has its ID. size and author are the parameters SIZE and AUTH, or zero.
func (s *Session) Mail(e *mail.Envelope, size int64, author string) *Refusal {
	s.Reset()
	s.id = e.ID
	s.sender = e.From.String()
	s.parameters = mailParameters(e, size)
	s.macros.sender(e, author)
	for l := range s.listening {
		s.ask(l, "sender", l.command, nil)
	}
	return s.verdict.Refusal
}

// Rcpt asks about one recipient.
func (s *Session) Rcpt(r mail.Recipient) *Refusal {
	for l := range s.listening {
		var refusal *Refusal
		s.ask(l, "recipient", l.command, func() (*gomilter.Action, error) {
			act, err := s.rcpt(l, r)
			if err == nil && act.StopProcessing() { // of this recipient, not of the message
				refusal = l.refusal(act)
				return proceed(), nil
			}
			return act, err
		})
		if refusal != nil {
			return refusal
		}
	}
	if s.verdict.Refusal == nil {
		s.recipients = append(s.recipients, r)
	}
	return s.verdict.Refusal
}

func (s *Session) rcpt(l *link, r mail.Recipient) (*gomilter.Action, error) {
	s.macros.recipient("smtp", r.Address.Domain, r.Address.String())
	return l.conn.Rcpt(r.Address.String(), rcptParameters(r))
}

// Refused tells of a recipient that the server itself has refused, if a filter has asked for that.
func (s *Session) Refused(to mail.Address, status mail.Status, text string) {
	for l := range s.listening {
		if l.conn.ProtocolOption(gomilter.OptRcptRej) {
			s.ask(l, "recipient", l.command, func() (*gomilter.Action, error) {
				s.macros.recipient("error", status.String(), text)
				act, err := l.conn.Rcpt(to.String(), "")
				if err == nil && act.StopProcessing() {
					return proceed(), nil
				}
				return act, err
			})
		}
	}
}

// Content shows the message to one filter after the other, and makes their changes in it.
func (s *Session) Content(m *Message) Verdict {
	for l := range s.listening {
		s.ask(l, "content", l.content, func() (*gomilter.Action, error) {
			act, reason, err := l.conn.scan(m)
			if err == nil && reason != "" {
				if s.verdict.Quarantine == "" || s.verdict.Unfiltered {
					s.verdict.Quarantine = "milter " + l.name + ": " + reason
					s.verdict.Unfiltered = false
				}
				l.finish("quarantine")
				l.log.Info("milter_quarantined", zap.Stringer("id", s.id), zap.String("reason", reason))
			}
			if err == nil && len(m.Recipients) == 0 {
				act = &gomilter.Action{Type: gomilter.ActionDiscard}
			}
			return act, err
		})
	}
	return s.verdict
}

// Reset ends the message.
func (s *Session) Reset() {
	for _, l := range s.links {
		if l.begun && !l.conn.abort() {
			l.hangUp()
		}
		l.begun, l.done = false, false
	}
	s.recipients = nil
	s.verdict = Verdict{}
}

func (s *Session) Close() {
	s.Reset()
	for _, l := range s.links {
		l.hangUp()
	}
}

func (l *link) hangUp() {
	if l.conn != nil {
		l.conn.close()
	}
	l.conn, l.begun = nil, false
}

// listening yields the filters that want more of the message, while its fate is open.
func (s *Session) listening(yield func(*link) bool) {
	for _, l := range s.links {
		if s.verdict.Refusal != nil || s.verdict.Discard != "" {
			return
		}
		if !l.done && !yield(l) {
			return
		}
	}
}

// step says something to a filter, and gives its answer about the message.
type step func() (*gomilter.Action, error)

func proceed() *gomilter.Action { return &gomilter.Action{Type: gomilter.ActionContinue} }

// ask takes a step and notes the answer. Filters are restarted, and close connections on which a
// slow client keeps them waiting. Neither is a failure, so they get a second connection.
func (s *Session) ask(l *link, about string, timeout time.Duration, do step) {
	old := l.conn != nil
	begun := time.Now()
	act, err := s.try(l, timeout, do)
	if old && isClosed(err) {
		l.hangUp()
		act, err = s.try(l, timeout, do)
	}
	if err == nil && l.log.Core().Enabled(zap.DebugLevel) {
		l.log.Debug("milter_answered", zap.Stringer("id", s.id), zap.String("sender", s.sender), zap.String("about", about),
			zap.Stringer("action", act), zap.Duration("took", time.Since(begun)))
	}
	switch {
	case err != nil:
		s.fail(l, about, err)
	case act.StopProcessing():
		s.verdict.Refusal = l.refusal(act)
		l.worked(about)
	case act.Type == gomilter.ActionDiscard:
		s.verdict.Discard = "discarded by milter " + l.name
		l.finish("discard")
		l.worked(about)
		l.log.Info("milter_discarded", zap.Stringer("id", s.id), zap.String("sender", s.sender))
	case act.Type == gomilter.ActionAccept:
		l.finish("accept")
		l.worked(about)
	}
}

func (s *Session) try(l *link, timeout time.Duration, do step) (*gomilter.Action, error) {
	act, err := s.catchUp(l)
	if goesOn(act, err) && do != nil {
		l.conn.wire.begin(timeout)
		act, err = do()
	}
	if goesOn(act, err) {
		err = l.conn.wire.out.Flush() // steps without an answer
	}
	return act, err
}

// catchUp tells a filter what it does not know yet of the client and the envelope.
func (s *Session) catchUp(l *link) (act *gomilter.Action, err error) {
	switch {
	case l.final != nil:
		return l.final, nil
	case l.begun:
		return proceed(), nil
	case l.conn == nil:
		if act, err = s.connect(l); !goesOn(act, err) {
			l.final = act
			l.hangUp()
			return act, err
		}
	}
	l.begun = true
	l.conn.wire.begin(l.command)
	act, err = l.conn.Mail(s.sender, s.parameters)
	for i := 0; i < len(s.recipients) && goesOn(act, err); i++ {
		l.conn.wire.begin(l.command)
		if act, err = s.rcpt(l, s.recipients[i]); err == nil && act.StopProcessing() {
			// Too late for this one alone, and no reason to fail the others for good.
			return nil, localError{errors.New("the filter refuses a recipient that it has accepted before")}
		}
	}
	return act, err
}

func (s *Session) connect(l *link) (_ *gomilter.Action, err error) {
	if f := l.fault.Load(); s.failFast && f.hangs() && f.unreachable() {
		return nil, f.err
	}
	if l.conn, err = l.open(s.ctx, s.macros); err != nil {
		return nil, err
	}
	l.conn.wire.begin(l.command)
	return l.conn.greet(s.client)
}

func isClosed(err error) bool {
	return slices.ContainsFunc([]error{io.EOF, io.ErrUnexpectedEOF, io.ErrClosedPipe, syscall.EPIPE, syscall.ECONNRESET},
		func(closed error) bool { return errors.Is(err, closed) })
}

// finish counts a filter's last word on the message, once.
func (l *link) finish(result string) {
	if !l.done {
		l.done = true
		l.count(result)
	}
}

func (l *link) refusal(act *gomilter.Action) *Refusal {
	if act.SMTPCode < 500 {
		l.count("tempfail")
	} else {
		l.count("refuse")
	}
	return &Refusal{Milter: l.name, Reply: parseReply(int(act.SMTPCode), act.SMTPReply)}
}

// fail does what is set for a filter without an answer. The next message tries it again.
func (s *Session) fail(l *link, about string, err error) {
	l.hangUp()
	if s.ctx.Err() != nil || errors.As(err, new(localError)) || errors.Is(err, syscall.EMFILE) {
		s.verdict.Refusal = unjudged(l.name, 451, err)
		return
	}
	f := l.failed(about, err, s.id.String())
	if f.hangs() {
		l.finish("timeout")
	} else {
		l.finish("error")
	}
	switch l.spec.GetOnFailure() {
	case directoryv1.MilterFailure_MILTER_FAILURE_ACCEPT:
	case directoryv1.MilterFailure_MILTER_FAILURE_QUARANTINE:
		if s.verdict.Quarantine == "" {
			s.verdict.Quarantine = "not filtered: milter " + l.name + " failed: " + f.Error()
			s.verdict.Unfiltered = true
		}
	case directoryv1.MilterFailure_MILTER_FAILURE_REFUSE:
		s.verdict.Refusal = unjudged(l.name, 550, f)
	default:
		s.verdict.Refusal = unjudged(l.name, 451, f)
	}
}
