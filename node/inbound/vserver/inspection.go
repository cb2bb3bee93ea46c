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

// inspection is one transaction on its way through the checks of its virtual server. It follows
// Postfix's rules for restriction lists. The nil inspection passes everything.
type inspection struct {
	mailrule.Message
	s            *session
	restrictions []restriction
	instance     mail.ID // tells a policy service which requests belong together
	stage        directoryv1.CheckStage
	size         int64 // as declared, until the content has come
	dataPassed   bool
	nameless     bool // a client whose name DNS cannot tell counts as one without a name

	// These are found once, and serve all checks and recipients.
	listings map[*restriction]*listing
	mx       func() []string
	parts    partSearch // for the checks that count
	dryParts partSearch // for dry runs, which must not use up the time of the others

	// The actions for the whole message wait for its content.
	fields      []header.RawField
	hold        string
	discard     string
	discardedBy string // the name of the check
	redirect    mail.Address
	copies      []mail.Address
}

// beginInspection leaves out the clients that pass on mail which was checked before, or whose
// refusal would lose it: nodes, scanners, and providers from which mail is fetched.
func (s *session) beginInspection(r *rules) error {
	if len(r.restrictions) > 0 && !s.client.node && !s.env.Scanned && !s.conn.Turned() {
		s.inspection = &inspection{Message: mailrule.Message{Envelope: s.env}, s: s, restrictions: r.restrictions, instance: newID(), size: s.mail.options.Size}
		s.inspection.Directory = s.v.deps.Directory
		s.inspection.mx = sync.OnceValue(s.inspection.senderMX)
	}
	return nil
}

// Text implements filter.Record.
func (in *inspection) Text(f filter.Field) ([]string, bool) {
	if slices.Contains(in.s.v.untold, f) {
		return nil, false
	}
	switch f {
	case filter.Helo:
		return []string{in.s.conn.Hostname()}, true
	case filter.ClientName:
		name, err := in.s.client.host.name()
		return []string{name}, err == nil || in.nameless
	case filter.ReverseName:
		_, err := in.s.client.host.name()
		return []string{in.s.client.host.reverse}, err == nil || in.nameless || in.s.client.host.reverse != ""
	case filter.ClientIP:
		return []string{in.s.client.ip.String()}, true
	case filter.SenderMX:
		if in.s.v.deps.Resolver == nil {
			return nil, false
		}
		return in.mx(), true
	case filter.Recipient:
		return []string{in.Recipient.String()}, true
	case filter.Addressee:
		if in.Recipient.IsZero() {
			return nil, true
		}
	}
	return in.Message.Text(f)
}

// run makes the checks of a stage, and returns the refusal.
func (in *inspection) run(stage directoryv1.CheckStage, to mail.Address) error {
	if in == nil {
		return nil
	}
	d := in.refusal(stage, to)
	if d == nil {
		return nil
	}
	return d
}

// enter begins a stage. After RCPT, the checks know the recipient only if the message has no other.
func (in *inspection) enter(stage directoryv1.CheckStage, to mail.Address) {
	if in.stage, in.Recipient = stage, to; stage != stageRcpt && len(in.Envelope.Recipients) == 1 {
		in.Recipient = in.Envelope.Recipients[0].Address
	}
}

func (in *inspection) refusal(stage directoryv1.CheckStage, to mail.Address) *denial {
	in.enter(stage, to)
	var permitted []string // the lists that have ended
	var ifPermitted *denial
	ifRefused := map[string]*denial{} // by list
	for i := range in.restrictions {
		r := &in.restrictions[i]
		if r.stage != stage || slices.Contains(permitted, r.list) {
			continue
		}
		for _, f := range in.findings(r) {
			in.s.v.supposed.met(r, f)
			switch {
			case r.dry && !slices.Contains([]access.Verb{access.OK, access.Prepend, access.Warn}, f.Verb):
				in.wouldRefuse(r, f)
			case f.Verb == access.Reject && f.Code >= 500, f.Verb == access.Discard && ifRefused[r.list] != nil:
				return cmp.Or(ifRefused[r.list], f.denial(r))
			case f.Verb == access.Reject:
				return f.denial(r)
			case f.Verb == access.DeferIfPermit:
				ifPermitted = cmp.Or(ifPermitted, f.denial(r))
			case f.Verb == access.DeferIfReject:
				ifRefused[r.list] = cmp.Or(ifRefused[r.list], f.denial(r))
			default:
				if in.note(r, f.Action); f.Verb == access.OK || f.Verb == access.Discard {
					permitted = append(permitted, r.list)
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

func (f finding) denial(r *restriction) *denial {
	d := deny(f.reason, f.Code, f.Status, "%s", f.Text)
	d.cause = f.cause
	d.check = r.name
	bySetting(r.name, d)
	return d
}

// findings are the results of one check. A defect that refuses is the last of them.
func (in *inspection) findings(r *restriction) (found []finding) {
	if r.match != nil {
		in.LookupErr = nil
		switch r.match.Judge(in) {
		case filter.No:
			return nil
		case filter.Unknown:
			if in.LookupErr != nil {
				f := refusing(reasonDirectory, 451, mail.StatusDirectory, "Directory lookup failed, try again later")
				f.cause = in.LookupErr
				return []finding{f}
			}
			if supposed := in.s.v.supposed; supposed != nil {
				if !supposed.matches(r) {
					return nil
				}
				break
			}
			if f, undecided := in.partsOf(r).failure(); r.readsParts && undecided {
				return []finding{f}
			}
			if _, err := in.s.client.host.name(); err != nil {
				return in.withoutName(r, err)
			}
			if r.action.Verb != access.OK { // a rehearsal gives the mail the benefit of the doubt
				return nil
			}
		}
	}
	if r.service != nil {
		return []finding{in.askPolicy(r)}
	}
	if len(r.defects) == 0 && r.zone.zone != "" && r.action.Verb != access.Dunno {
		return in.ifListed(r)
	}
	if len(r.defects) == 0 {
		return []finding{in.worded(r, r.action, reasonCheck)}
	}
	for _, d := range r.defects {
		f := in.defect(r, d)
		if f.Verb == access.Reject {
			if r.code != 0 && f.cause == nil && f.reason != reasonNullMX {
				f.Code, f.Status.Class = r.code, uint16(r.code/100)
			}
			return append(found, f)
		}
		found = append(found, f)
	}
	return found
}

// withoutName decides a check whose match depends on a client name that DNS cannot tell now. Many
// honest hosts have a broken reverse zone, so their mail waits only if the name could have saved it.
func (in *inspection) withoutName(r *restriction, cause error) []finding {
	in.nameless = true
	matches := r.match.Judge(in) == filter.Yes
	in.nameless = false
	wait := in.client().refusal(450, status(7, 25), "cannot find your hostname")
	switch permits := r.action.Verb == access.OK; {
	case matches && permits:
		return []finding{{Action: r.action}}
	case matches:
		return []finding{wait.unsure(cause, access.Reject)}
	case permits:
		return []finding{wait.unsure(cause, access.DeferIfReject)}
	}
	return nil
}

// worded begins the text of a refusal with the part of the dialogue that the check's list is about.
func (in *inspection) worded(r *restriction, a access.Action, reason string) finding {
	if a.Code == 0 {
		return finding{Action: a}
	}
	p := in.partOf(r)
	a.Text = p.rejected(a.Text)
	return finding{Action: a, reason: reason}
}

func (in *inspection) wouldRefuse(r *restriction, f finding) {
	if s := in.s; f.Verb == access.Reject || f.Verb == access.DeferIfPermit {
		s.v.metrics.refused.WithLabelValues(s.v.name, reasonCheckDry).Inc()
		s.log.Info("check_would_refuse", zap.String("check", r.name), zap.Stringer("sender", s.env.From), zap.Stringer("recipient", in.Recipient),
			zap.Int("code", f.Code), zap.String("text", f.Text))
	}
}

// note takes an action that does not refuse.
func (in *inspection) note(r *restriction, a access.Action) {
	why := func() string {
		return fmt.Sprintf("%s of virtual server %s: %s", r.name, in.s.v.name, cmp.Or(a.Text, string(a.Verb)))
	}
	switch a.Verb {
	case access.Hold:
		in.hold = why()
	case access.Discard:
		in.discard = "dropped by " + why()
		in.discardedBy = r.name
	case access.Redirect:
		in.redirect = a.To
	case access.BCC:
		if !slices.Contains(in.copies, a.To) {
			in.copies = append(in.copies, a.To)
		}
	case access.Prepend: // a service gives the same field for each recipient
		if field := header.RawField(a.Text + "\r\n"); !slices.Contains(in.fields, field) && len(in.fields) < maxPrepended {
			in.fields = append(in.fields, field)
		}
	case access.Warn:
		in.s.log.Info("check_warning", zap.String("check", r.name), zap.Stringer("sender", in.Envelope.From), zap.String("text", a.Text))
	}
}

// checkData makes the checks of the stage data, unless the message has passed them.
func (s *session) checkData(*rules) error {
	in := s.inspection
	if in == nil || in.dataPassed {
		return nil
	}
	err := in.run(stageData, mail.Address{})
	in.dataPassed = err == nil
	return err
}

// needsContent says whether the message has to be held until it is complete.
func (in *inspection) needsContent() bool {
	return in != nil && (len(in.fields)+len(in.copies) > 0 || in.hold+in.discard != "" || !in.redirect.IsZero() ||
		slices.ContainsFunc(in.restrictions, func(r restriction) bool { return r.stage == stageEnd }))
}

// content makes the last checks, and takes the actions for the whole message.
func (in *inspection) content(sub *mail.Submission, d *draft.Draft) error {
	s, e := in.s, in.Envelope
	in.size, e.MessageID = e.SentSize, messageIDOf(d.Header)
	in.enter(stageEnd, mail.Address{})
	if err := in.searchParts(d); err != nil {
		return err
	}
	if err := in.run(stageEnd, mail.Address{}); err != nil {
		return err
	}
	if in.discard != "" {
		e.ID, e.Origin, e.Received, e.Size = in.instance, in.instance, time.Now().UTC(), d.Size()
		if err := s.v.deps.NoteDiscarded(e, e.Recipients, in.discard, nil); err != nil {
			return notNoted(err)
		}
		s.trackDropped(in.discardedBy, in.discard+"; the client was told 250")
		return errDiscarded
	}
	d.Header = slices.Insert(d.Header, sub.Above, in.fields...)
	sub.Above += len(in.fields)
	if e.Quarantine != "" && in.hold != "" {
		e.Quarantine += "; "
	}
	e.Quarantine += in.hold
	if !in.redirect.IsZero() {
		first := e.Recipients[0]
		e.Recipients = []mail.Recipient{{Address: in.redirect, Original: cmp.Or(first.Original, first.Address.Original()), Notify: first.Notify}}
	}
	for _, a := range in.copies {
		e.Recipients = append(e.Recipients, mail.Recipient{Address: a, Notify: mail.NotifyNever})
	}
	return nil
}
