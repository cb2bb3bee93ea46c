package vserver

import (
	"cmp"
	"slices"
	"sync"

	"go.uber.org/zap"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/border/mailrule"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/access"
	"github.com/postroad/postroad/node/mail/header"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// This file runs the entries of a virtual server's setting checks (checks.go) on one transaction. They work like
// Postfix's restriction lists. Each check belongs to a stage, which is RCPT, DATA or the end of the content, and to a
// named list. A check yields findings, which are actions of Postfix's access(5), such as OK, REJECT or HOLD.
//
// A rehearsal is a simulated dialogue for `postroadctl replay` or `route explain`. It lacks some facts about its
// client. The field supposed is set only for `route explain`, and guesses those facts.

// checkRun is one transaction on its way through the checks. It is also the record whose fields the checks' conditions
// compare. The methods runStage and needsContent accept a nil checkRun, which passes everything.
type checkRun struct {
	mailrule.Message
	s      *session
	checks []check
	// instance tells a policy service which requests belong to the same message.
	instance mail.ID
	stage    directoryv1.CheckStage
	// size is the size that the client has declared, and the real size once the content has come.
	size int64
	// dataPassed is true once the checks of the DATA stage have passed, so that they do not run twice.
	dataPassed bool
	// assumeNoName makes a client whose name DNS cannot tell count as a client without a name.
	assumeNoName bool

	// The results of DNS lookups are kept for all recipients and stages.
	listSearches map[*check]*listSearch
	senderMXOnce func() []string
	// parts has the results of searching the MIME headers and the body.
	parts partSearch
	// dryParts has those for checks in dry run, which must not use up the time of the others.
	dryParts partSearch

	// The remaining fields collect the actions for the whole message, which checkContent carries out.
	prepended     []header.RawField
	holdReason    string
	discardReason string
	// discardedBy is the name of the check that has set discardReason.
	discardedBy string
	redirect    mail.Address
	bcc         []mail.Address
}

// beginCheckRun is the entry of mailOrder that starts the checks for a transaction. It exempts other nodes of the
// cluster and our content scanners, whose mail was checked before. It also exempts a provider from which this node
// fetches mail on a turned connection, because a refusal would lose that mail.
func (s *session) beginCheckRun(r *rules) error {
	if len(r.checks) == 0 || s.isSecondHand() {
		return nil
	}
	s.checkRun = &checkRun{
		Message:  mailrule.Message{Envelope: s.env, Directory: s.v.deps.Directory},
		s:        s,
		checks:   r.checks,
		instance: s.newID(),
		size:     s.mail.options.Size,
	}
	s.checkRun.senderMXOnce = sync.OnceValue(s.checkRun.senderMX)
	return nil
}

// Text implements filter.Record. It returns the values of a field for a condition, and false if they are not known. It
// adds the facts of the connection to those of the embedded Message, and asks DNS when a field needs it.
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

// runStage runs the checks of a stage, and returns the refusal or nil. to is the recipient at the RCPT stage, and zero
// later.
func (run *checkRun) runStage(stage directoryv1.CheckStage, to mail.Address) error {
	if run == nil {
		return nil
	}
	d := run.firstDenial(stage, to)
	if d == nil {
		return nil // A nil *denial would not be a nil error.
	}
	return d
}

// enterStage sets the stage and the recipient that conditions see. After RCPT, they see a recipient only if the message
// has exactly one.
func (run *checkRun) enterStage(stage directoryv1.CheckStage, to mail.Address) {
	run.stage = stage
	run.Recipient = to
	if stage != stageRcpt && len(run.Envelope.Recipients) == 1 {
		run.Recipient = run.Envelope.Recipients[0].Address
	}
}

// firstDenial runs the checks of a stage in their order, and returns the refusal or nil. OK and DISCARD end only their
// own list. DEFER_IF_PERMIT takes effect if no later check refuses. DEFER_IF_REJECT turns a later permanent refusal or
// DISCARD in the same list into a temporary refusal.
func (run *checkRun) firstDenial(stage directoryv1.CheckStage, to mail.Address) *denial {
	run.enterStage(stage, to)
	var endedLists []string
	var deferIfPermit *denial
	deferIfReject := map[string]*denial{} // The key is the name of the list.
	for i := range run.checks {
		chk := &run.checks[i]
		if chk.stage != stage || slices.Contains(endedLists, chk.list) {
			continue
		}
		if note := run.s.v.reachesCheck; note != nil {
			note(run, chk)
		}
		for _, f := range run.findings(chk) {
			run.s.v.supposed.noteFinding(chk, f)
			actsInDryRun := f.Verb == access.OK || f.Verb == access.Prepend || f.Verb == access.Warn
			rejectsForGood := f.Verb == access.Reject && f.Code >= 500
			losesMail := rejectsForGood || f.Verb == access.Discard
			switch {
			case chk.dryRun && !actsInDryRun:
				run.logDryRun(chk, f)
			case losesMail && deferIfReject[chk.list] != nil:
				return deferIfReject[chk.list]
			case f.Verb == access.Reject:
				return f.denial(chk)
			case f.Verb == access.DeferIfPermit:
				deferIfPermit = cmp.Or(deferIfPermit, f.denial(chk))
			case f.Verb == access.DeferIfReject:
				deferIfReject[chk.list] = cmp.Or(deferIfReject[chk.list], f.denial(chk))
			default:
				run.takeAction(chk, f.Action)
				if f.Verb == access.OK || f.Verb == access.Discard {
					endedLists = append(endedLists, chk.list)
				}
			}
		}
	}
	return deferIfPermit
}

// finding is one result of a check. The zero finding has no effect.
type finding struct {
	access.Action
	// reason is the word for a refusal in the log and the metric.
	reason string
	// cause is the failure behind the finding, if any. It is logged, and the client is not told.
	cause error
	// zone names the DNS list that has led to the finding, if any.
	zone string
}

// denial returns the refusal for a finding, and names the check in it.
func (f finding) denial(chk *check) *denial {
	d := deny(f.reason, f.Code, f.Status, "%s", f.Text)
	d.cause = f.cause
	d.zone = f.zone
	d.check = chk.name
	bySetting(chk.name, d)
	return d
}

// findings returns the results of one check. If its condition matches, the check asks its policy service, tests for its
// defects, or gives its fixed action. With a DNS zone, that action is only for clients that the zone lists.
func (run *checkRun) findings(chk *check) []finding {
	if applies, instead := run.matchCondition(chk); !applies {
		return instead
	}
	switch {
	case chk.service != nil:
		return []finding{run.askPolicy(chk)}
	case len(chk.defects) > 0:
		return run.defectFindings(chk)
	case chk.zone.zone != "" && chk.action.Verb != access.Dunno:
		return run.findingsIfListed(chk)
	}
	return []finding{run.findingFor(chk, chk.action, reasonCheck)}
}

// matchCondition reports whether a check applies to the transaction. If its condition cannot be decided, instead may
// have the findings that take the check's place, which mostly defer the mail.
func (run *checkRun) matchCondition(chk *check) (applies bool, instead []finding) {
	if chk.match == nil {
		return true, nil
	}
	run.LookupErr = nil
	if verdict := chk.match.Judge(run); verdict != filter.Unknown {
		return verdict != filter.No, nil
	}

	// The condition is undecided, and the cause says what happens.
	if run.LookupErr != nil {
		f := rejectFinding(reasonDirectory, 451, mail.StatusDirectory, "Directory lookup failed, try again later")
		f.cause = run.LookupErr
		return false, []finding{f}
	}
	if supposed := run.s.v.supposed; supposed != nil {
		return supposed.matches(chk), nil
	}
	if f, searchFailed := run.searchFor(chk).failure(); chk.readsContent && searchFailed {
		return false, []finding{f}
	}
	if _, err := run.s.client.host.name(); err != nil {
		return false, run.findingsWithoutName(chk, err)
	}
	// A fact is missing, as in a replay. The mail gets the benefit of the doubt, so only a check that permits applies.
	return chk.action.Verb == access.OK, nil
}

// defectFindings tests for the defects of a check, up to the first that rejects. The check's own reply code replaces
// the default, except after a failed lookup and for a null MX.
func (run *checkRun) defectFindings(chk *check) (found []finding) {
	for _, d := range chk.defects {
		f := run.testDefect(chk, d)
		if f.Verb != access.Reject {
			found = append(found, f)
			continue
		}
		keepsCode := f.cause != nil || f.reason == reasonNullMX
		if chk.code != 0 && !keepsCode {
			f.Code = chk.code
			f.Status.Class = uint16(chk.code / 100)
		}
		return append(found, f)
	}
	return found
}

// findingsWithoutName decides a check whose condition is open because DNS cannot tell the client's name now. It judges
// the condition as if there were no name. If the condition then matches, a check that permits does so, and any other
// defers the mail. If it does not match, a check that permits makes later refusals in its list temporary. Many honest
// hosts have a broken reverse zone, so their mail waits only if the name could have saved it.
func (run *checkRun) findingsWithoutName(chk *check, cause error) []finding {
	run.assumeNoName = true
	matches := chk.match.Judge(run) == filter.Yes
	run.assumeNoName = false
	wait := run.clientPart().refusal(450, statusOf(7, 25), "cannot find your hostname")
	permits := chk.action.Verb == access.OK
	switch {
	case matches && permits:
		return []finding{{Action: chk.action}}
	case matches:
		return []finding{wait.deferIfFailed(cause, access.Reject)}
	case permits:
		return []finding{wait.deferIfFailed(cause, access.DeferIfReject)}
	}
	return nil
}

// findingFor turns an action into a finding. If the action has a reply, its text gets Postfix's prefix, such as
// "<a@example.com>: Sender address rejected: ".
func (run *checkRun) findingFor(chk *check, a access.Action, reason string) finding {
	if a.Code == 0 {
		return finding{Action: a}
	}
	p := run.partOf(chk)
	a.Text = p.rejectionText(a.Text)
	return finding{Action: a, reason: reason}
}

// logDryRun logs and counts a finding of a check in dry run, if it would have refused the mail.
func (run *checkRun) logDryRun(chk *check, f finding) {
	s := run.s
	if f.Verb == access.Reject || f.Verb == access.DeferIfPermit {
		s.v.metrics.refused.WithLabelValues(s.v.name, reasonCheckDry).Inc()
		s.log.Info("check_would_refuse", zap.String("check", chk.name), zap.Stringer("sender", s.env.From), zap.Stringer("recipient", run.Recipient),
			zap.Int("code", f.Code), zap.String("text", f.Text))
	}
}

// checkData runs the checks of the DATA stage, unless the message has passed them already.
func (s *session) checkData(*rules) error {
	run := s.checkRun
	if run == nil || run.dataPassed {
		return nil
	}
	err := run.runStage(stageData, mail.Address{})
	run.dataPassed = err == nil
	return err
}
