package vserver

import (
	"cmp"
	"fmt"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/border/mailrule"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/access"
	"github.com/postroad/postroad/node/mail/draft"
	"github.com/postroad/postroad/node/mail/header"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// maxPrepended bounds the header fields that checks add to a message, whatever its number of recipients.
const maxPrepended = 100

// checkRun is one transaction on its way through the checks of its virtual server. It follows
// Postfix's rules for restriction lists. The nil inspection passes everything.
type checkRun struct {
	mailrule.Message
	s            *session
	checks       []check
	instance     mail.ID // tells a policy service which requests belong together
	stage        directoryv1.CheckStage
	size         int64 // as declared, until the content has come
	dataPassed   bool
	assumeNoName bool // a client whose name DNS cannot tell counts as one without a name

	// These are found once, and serve all checks and recipients.
	listSearches map[*check]*listSearch
	senderMXOnce func() []string
	parts        partSearch // for the checks that count
	dryParts     partSearch // for dry runs, which must not use up the time of the others

	// The actions for the whole message wait for its content.
	prepended     []header.RawField
	holdReason    string
	discardReason string
	discardedBy   string // the name of the check
	redirect      mail.Address
	bcc           []mail.Address
}

// beginCheckRun leaves out the clients that pass on mail which was checked before, or whose
// refusal would lose it: nodes, scanners, and providers from which mail is fetched.
func (s *session) beginCheckRun(r *rules) error {
	if len(r.checks) > 0 && !s.client.isNode && !s.env.Scanned && !s.conn.Turned() {
		s.checkRun = &checkRun{Message: mailrule.Message{Envelope: s.env}, s: s, checks: r.checks, instance: newID(), size: s.mail.options.Size}
		s.checkRun.Directory = s.v.deps.Directory
		s.checkRun.senderMXOnce = sync.OnceValue(s.checkRun.senderMX)
	}
	return nil
}

// Text implements filter.Record.
func (run *checkRun) Text(f filter.Field) ([]string, bool) {
	if slices.Contains(run.s.v.unknownFields, f) {
		return nil, false
	}
	switch f {
	case filter.Helo:
		return []string{run.s.conn.Hostname()}, true
	case filter.ClientName:
		name, err := run.s.client.host.name()
		return []string{name}, err == nil || run.assumeNoName
	case filter.ReverseName:
		_, err := run.s.client.host.name()
		return []string{run.s.client.host.reverseName}, err == nil || run.assumeNoName || run.s.client.host.reverseName != ""
	case filter.ClientIP:
		return []string{run.s.client.ip.String()}, true
	case filter.SenderMX:
		if run.s.v.deps.Resolver == nil {
			return nil, false
		}
		return run.senderMXOnce(), true
	case filter.Recipient:
		return []string{run.Recipient.String()}, true
	case filter.Addressee:
		if run.Recipient.IsZero() {
			return nil, true
		}
	}
	return run.Message.Text(f)
}

// runStage makes the checks of a stage, and returns the refusal.
func (run *checkRun) runStage(stage directoryv1.CheckStage, to mail.Address) error {
	if run == nil {
		return nil
	}
	d := run.firstDenial(stage, to)
	if d == nil {
		return nil
	}
	return d
}

// enterStage begins a stage. After RCPT, the checks know the recipient only if the message has no other.
func (run *checkRun) enterStage(stage directoryv1.CheckStage, to mail.Address) {
	if run.stage, run.Recipient = stage, to; stage != stageRcpt && len(run.Envelope.Recipients) == 1 {
		run.Recipient = run.Envelope.Recipients[0].Address
	}
}

func (run *checkRun) firstDenial(stage directoryv1.CheckStage, to mail.Address) *denial {
	run.enterStage(stage, to)
	var permitted []string // the lists that have ended
	var ifPermitted *denial
	ifRefused := map[string]*denial{} // by list
	for i := range run.checks {
		chk := &run.checks[i]
		if chk.stage != stage || slices.Contains(permitted, chk.list) {
			continue
		}
		for _, f := range run.findings(chk) {
			run.s.v.supposed.noteFinding(chk, f)
			switch {
			case chk.dryRun && !slices.Contains([]access.Verb{access.OK, access.Prepend, access.Warn}, f.Verb):
				run.logDryRun(chk, f)
			case f.Verb == access.Reject && f.Code >= 500, f.Verb == access.Discard && ifRefused[chk.list] != nil:
				return cmp.Or(ifRefused[chk.list], f.denial(chk))
			case f.Verb == access.Reject:
				return f.denial(chk)
			case f.Verb == access.DeferIfPermit:
				ifPermitted = cmp.Or(ifPermitted, f.denial(chk))
			case f.Verb == access.DeferIfReject:
				ifRefused[chk.list] = cmp.Or(ifRefused[chk.list], f.denial(chk))
			default:
				if run.takeAction(chk, f.Action); f.Verb == access.OK || f.Verb == access.Discard {
					permitted = append(permitted, chk.list)
				}
			}
		}
	}
	return ifPermitted
}

// finding is an action with the words of its refusal.
type finding struct {
	access.Action
	reason string
	cause  error
}

func (f finding) denial(chk *check) *denial {
	d := deny(f.reason, f.Code, f.Status, "%s", f.Text)
	d.cause = f.cause
	d.check = chk.name
	bySetting(chk.name, d)
	return d
}

// findings are the results of one check. A defect that refuses is the last of them.
func (run *checkRun) findings(chk *check) (found []finding) {
	if chk.match != nil {
		run.LookupErr = nil
		switch chk.match.Judge(run) {
		case filter.No:
			return nil
		case filter.Unknown:
			if run.LookupErr != nil {
				f := rejectFinding(reasonDirectory, 451, mail.StatusDirectory, "Directory lookup failed, try again later")
				f.cause = run.LookupErr
				return []finding{f}
			}
			if supposed := run.s.v.supposed; supposed != nil {
				if !supposed.matches(chk) {
					return nil
				}
				break
			}
			if f, undecided := run.searchFor(chk).failure(); chk.readsContent && undecided {
				return []finding{f}
			}
			if _, err := run.s.client.host.name(); err != nil {
				return run.findingsWithoutName(chk, err)
			}
			if chk.action.Verb != access.OK { // a rehearsal gives the mail the benefit of the doubt
				return nil
			}
		}
	}
	if chk.service != nil {
		return []finding{run.askPolicy(chk)}
	}
	if len(chk.defects) == 0 && chk.zone.zone != "" && chk.action.Verb != access.Dunno {
		return run.findingsIfListed(chk)
	}
	if len(chk.defects) == 0 {
		return []finding{run.findingFor(chk, chk.action, reasonCheck)}
	}
	for _, d := range chk.defects {
		f := run.testDefect(chk, d)
		if f.Verb == access.Reject {
			if chk.code != 0 && f.cause == nil && f.reason != reasonNullMX {
				f.Code, f.Status.Class = chk.code, uint16(chk.code/100)
			}
			return append(found, f)
		}
		found = append(found, f)
	}
	return found
}

// findingsWithoutName decides a check whose match depends on a client name that DNS cannot tell now. Many
// honest hosts have a broken reverse zone, so their mail waits only if the name could have saved it.
func (run *checkRun) findingsWithoutName(chk *check, cause error) []finding {
	run.assumeNoName = true
	matches := chk.match.Judge(run) == filter.Yes
	run.assumeNoName = false
	wait := run.clientPart().refusal(450, statusOf(7, 25), "cannot find your hostname")
	switch permits := chk.action.Verb == access.OK; {
	case matches && permits:
		return []finding{{Action: chk.action}}
	case matches:
		return []finding{wait.deferIfFailed(cause, access.Reject)}
	case permits:
		return []finding{wait.deferIfFailed(cause, access.DeferIfReject)}
	}
	return nil
}

// findingFor begins the text of a refusal with the part of the dialogue that the check's list is about.
func (run *checkRun) findingFor(chk *check, a access.Action, reason string) finding {
	if a.Code == 0 {
		return finding{Action: a}
	}
	p := run.partOf(chk)
	a.Text = p.rejectionText(a.Text)
	return finding{Action: a, reason: reason}
}

func (run *checkRun) logDryRun(chk *check, f finding) {
	if s := run.s; f.Verb == access.Reject || f.Verb == access.DeferIfPermit {
		s.v.metrics.refused.WithLabelValues(s.v.name, reasonCheckDry).Inc()
		s.log.Info("check_would_refuse", zap.String("check", chk.name), zap.Stringer("sender", s.env.From), zap.Stringer("recipient", run.Recipient),
			zap.Int("code", f.Code), zap.String("text", f.Text))
	}
}

// takeAction takes an action that does not refuse.
func (run *checkRun) takeAction(chk *check, a access.Action) {
	why := func() string {
		return fmt.Sprintf("%s of virtual server %s: %s", chk.name, run.s.v.name, cmp.Or(a.Text, string(a.Verb)))
	}
	switch a.Verb {
	case access.Hold:
		run.holdReason = why()
	case access.Discard:
		run.discardReason = "dropped by " + why()
		run.discardedBy = chk.name
	case access.Redirect:
		run.redirect = a.To
	case access.BCC:
		if !slices.Contains(run.bcc, a.To) {
			run.bcc = append(run.bcc, a.To)
		}
	case access.Prepend: // a service gives the same field for each recipient
		if field := header.RawField(a.Text + "\r\n"); !slices.Contains(run.prepended, field) && len(run.prepended) < maxPrepended {
			run.prepended = append(run.prepended, field)
		}
	case access.Warn:
		run.s.log.Info("check_warning", zap.String("check", chk.name), zap.Stringer("sender", run.Envelope.From), zap.String("text", a.Text))
	}
}

// checkData makes the checks of the stage data, unless the message has passed them.
func (s *session) checkData(*rules) error {
	run := s.checkRun
	if run == nil || run.dataPassed {
		return nil
	}
	err := run.runStage(stageData, mail.Address{})
	run.dataPassed = err == nil
	return err
}

// needsContent says whether the message has to be held until it is complete.
func (run *checkRun) needsContent() bool {
	return run != nil && (len(run.prepended)+len(run.bcc) > 0 || run.holdReason+run.discardReason != "" || !run.redirect.IsZero() ||
		slices.ContainsFunc(run.checks, func(chk check) bool { return chk.stage == stageEnd }))
}

// checkContent makes the last checks, and takes the actions for the whole message.
func (run *checkRun) checkContent(sub *mail.Submission, d *draft.Draft) error {
	s, e := run.s, run.Envelope
	run.size, e.MessageID = e.SentSize, messageIDOf(d.Header)
	run.enterStage(stageEnd, mail.Address{})
	if err := run.searchParts(d); err != nil {
		return err
	}
	if err := run.runStage(stageEnd, mail.Address{}); err != nil {
		return err
	}
	if run.discardReason != "" {
		e.ID, e.Origin, e.Received, e.Size = run.instance, run.instance, time.Now().UTC(), d.Size()
		if err := s.v.deps.NoteDiscarded(e, e.Recipients, run.discardReason, nil); err != nil {
			return denyEventsNotStored(err)
		}
		s.trackDropped(run.discardedBy, run.discardReason+"; the client was told 250")
		return errDiscarded
	}
	d.Header = slices.Insert(d.Header, sub.Above, run.prepended...)
	sub.Above += len(run.prepended)
	if e.Quarantine != "" && run.holdReason != "" {
		e.Quarantine += "; "
	}
	e.Quarantine += run.holdReason
	if !run.redirect.IsZero() {
		first := e.Recipients[0]
		e.Recipients = []mail.Recipient{{Address: run.redirect, Original: cmp.Or(first.Original, first.Address.Original()), Notify: first.Notify}}
	}
	for _, a := range run.bcc {
		e.Recipients = append(e.Recipients, mail.Recipient{Address: a, Notify: mail.NotifyNever})
	}
	return nil
}
