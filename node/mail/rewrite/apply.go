package rewrite

import (
	"slices"
	"strings"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/header"
)

// Set is the rules of an organisation, in order of name, followed by the sender policies of its connectors.
type Set []*Rule

// Has says whether any rule is for a stage.
func (s Set) Has(stage Stage) bool {
	return slices.ContainsFunc(s, func(r *Rule) bool { return r.Stage == stage })
}

// Result is a message as the rules leave it.
type Result struct {
	Sender     mail.Address
	Recipients []mail.Address // in the order of the message's
	Header     header.Fields
	// ReportsTo is that of the last rule that has one and has replaced the sender; zero: there is none.
	ReportsTo mail.Address
	// Filled says that the empty sender of a client has been replaced, so nobody should report on the message.
	Filled bool
	// Mailbox is the address in From, if a trusted client has sent the message and the connector's policy permits the address.
	Mailbox mail.Address

	// Steps are the changes in their order, and the changes that were withheld.
	Steps []Step
	// Applied are the rules that match. Open are the rules whose condition needs something unknown;
	// they were left out.
	Applied, Open []*Rule
}

// Apply returns what the rules of a stage make of a message.
func (s Set) Apply(stage Stage, m Message) Result {
	w := work{Result: Result{Sender: m.Sender, Recipients: m.Recipients, Header: m.Header}, record: record{Message: &m}}
	w.fillsSender = m.fillsSender(stage)
	w.policy = s.PolicyOf(m.Connector)
	w.signed = w.policy != nil && isSigned(m.Header)
	w.outsideBase = w.policy != nil && w.policy.base != nil && w.record.excludedFrom(w.policy.base)
	for _, rule := range s {
		unplaced := len(rule.Servers) > 0 && slices.Contains(m.Unknown, filter.Node)
		if rule.Stage != stage || w.skips(rule) {
			continue
		}
		elsewhere := !unplaced && !rule.On(m.Server)
		if elsewhere || rule.Over(m.Now) || m.Envelope.IsProbe() {
			continue
		}
		verdict, each := w.record.judge(rule)
		if unplaced {
			verdict = min(verdict, filter.Unknown)
		}
		switch verdict {
		case filter.Unknown:
			w.Open = append(w.Open, rule)
		case filter.Yes:
			w.apply(rule, each)
		}
	}
	if w.fillsSender {
		w.finishEmptySender(s)
	}
	return w.Result
}

// Derived lists the addresses that rules may build from an author's address, at either stage and on
// any server. The client has written a in field, which is [Sender] or the name of a header field.
func (s Set) Derived(m Message, field string, a mail.Address) (steps []Step) {
	m.Unknown = append(slices.Clip(m.Unknown), filter.Connector)
	r := record{Message: &m}
	possible := []mail.Address{a}
	changesSender := false
	hasPolicy := slices.ContainsFunc(s, func(r *Rule) bool { return r.Policy != nil })
	for _, stage := range []Stage{Arrival, Departure} {
		for _, rule := range s {
			if rule.Stage != stage || rule.Policy != nil { // a policy derives no address
				continue
			}
			elsewhere := stage == Arrival && !rule.On(m.Server)
			if elsewhere || rule.Over(m.Now) {
				continue
			}
			verdict, _ := r.judge(rule)
			changesSender = changesSender || verdict != filter.No && rule.sender
			if verdict == filter.No || !rule.replaces(field) {
				continue
			}
			var next []mail.Address
			for _, old := range possible {
				to, derived, _ := rule.table.lookup(old) // an invalid result leaves the address as it is
				mayLeaveElsewhere := len(rule.Servers) > 0 && stage == Departure || hasPolicy && rule.isSenderRule()
				if to == old || verdict == filter.Unknown || mayLeaveElsewhere {
					next = append(next, old)
				}
				if derived && to != old && !slices.Contains(next, to) {
					next = append(next, to)
					steps = append(steps, Step{Rule: rule.Name, Field: field, Old: a, New: to})
				}
			}
			possible = next
		}
		m.Unknown = append(m.Unknown, filter.Node)
		if changesSender {
			m.Unknown = append(m.Unknown, filter.Sender)
		}
	}
	return steps
}

// work is one pass of the rules over a message.
type work struct {
	Result
	record      record
	fillsSender bool    // see empty_sender.go
	policy      *Policy // of the connector, or nil
	signed      bool    // it is set only with a policy
	outsideBase bool    // the policy's sender rule does not match the message

	rule    *Rule // that is being applied
	authors bool  // it may change who the message is from
}

func (w *work) apply(rule *Rule, each []bool) {
	if len(w.Applied) == 0 {
		w.Recipients, w.Header = slices.Clone(w.Recipients), slices.Clone(w.Header)
	}
	w.Applied = append(w.Applied, rule)
	w.rule = rule
	w.authors = w.record.mayChangeAuthors(rule)
	sender := w.Sender
	// The null sender stops loops of bounces. Our own reports cannot loop, because they answer no report.
	if rule.sender && (!sender.IsZero() || w.record.Envelope.System || w.fillsSender) {
		if w.Sender = w.address(Sender, sender); w.Sender != sender && !rule.ReportsTo.IsZero() {
			w.ReportsTo = rule.ReportsTo
		}
	}
	for i, a := range w.Recipients {
		if !rule.recipient || a.IsZero() {
			continue
		}
		if each == nil || each[i] {
			w.Recipients[i] = w.address(Recipient, a)
		}
	}
	if w.Header == nil {
		return
	}
	before, value := w.from(sender)
	w.addressFields(sender)
	w.edit()
	if after, _ := w.from(sender); rule.keepInReplyTo && !before.IsZero() && before.Key() != after.Key() {
		w.replyTo(before, value)
	}
	if rule.Policy != nil {
		w.Mailbox = w.permittedAuthor()
	}
}

// address looks up one address of a field, and notes what became of it.
func (w *work) address(field string, old mail.Address) mail.Address {
	to, derived, err := w.rule.table.lookup(old)
	step := Step{Rule: w.rule.Name, Field: field, Old: old, New: to}
	switch {
	case err != nil:
		step.Withheld = err.Error()
	case to == old, w.keeps(field, old, to):
		return old
	case !w.authors && (field == Sender || header.RawField(field).NamesAuthor()):
		step.Withheld = untrusted
	case field == Recipient && derived && !w.mayName(old, to):
		step.Withheld = "the client may not relay to " + to.String()
	}
	w.Steps = append(w.Steps, step)
	if step.Withheld != "" {
		return old
	}
	return to
}

func (w *work) mayName(old, to mail.Address) bool {
	switch m := w.record.Message; {
	case mail.DomainKey(old.Domain) == mail.DomainKey(to.Domain):
		return true
	case m.MayName == nil:
		return m.Envelope.Ours()
	default:
		return m.MayName(to)
	}
}

// addressFields applies the table to the header. sender stands in for a From that has no address.
func (w *work) addressFields(sender mail.Address) {
	for i, f := range w.Header {
		name := spelled(w.rule.headerFields, f.Name())
		if name == "" {
			continue
		}
		if f.NamesAuthor() {
			// A provider would refuse the broken field whatever its address, so it is written anew.
			if m, exact := header.Author(f.Unfolded()); !exact {
				w.Header[i], _ = w.author(f, name, m, sender)
				continue
			}
		}
		value := header.Readdress(f.Value(), func(a mail.Address) mail.Address {
			if _, err := mail.ParseAddress(a.String()); err != nil || a.Local == "" {
				return a
			}
			return w.address(name, a)
		})
		if value != f.Value() {
			w.Header[i] = folded(f.Name() + ":" + value)
		}
	}
	if w.rule.replaces("From") && w.Header.Values("From") == nil {
		if f, changed := w.author("", "From", header.Mailbox{}, sender); changed {
			w.Header = append(w.Header, f)
		}
	}
}

// author returns a valid field in place of the broken or missing field f, if the table changes its address or a policy repairs it.
func (w *work) author(f header.RawField, name string, m header.Mailbox, sender mail.Address) (_ header.RawField, changed bool) {
	old := m.Address
	if old.IsZero() {
		old = sender
	}
	if m.Address = w.address(name, old); m.Address == old {
		if !w.repairsAuthor(name) {
			return f, false
		}
		w.Steps = append(w.Steps, Step{Rule: w.rule.Name, Field: name, Edit: replace.String()})
	}
	return newField(name, m.String()), true
}

// spelled returns the name of a header field as RFC 5322 or the list spells it, or "" if the list lacks it.
// The result is never [Sender] or [Recipient], whatever the client has written.
func spelled(list []string, name string) string {
	is := func(n string) bool { return strings.EqualFold(n, name) }
	i := slices.IndexFunc(list, is)
	if i < 0 {
		return ""
	}
	if known := slices.IndexFunc(addressFields, is); known >= 0 {
		return addressFields[known]
	}
	return list[i]
}

// from is the address in From, or else the sender, and a valid value for another field that names it.
func (w *work) from(sender mail.Address) (a mail.Address, value string) {
	var m header.Mailbox
	if values := w.Header.Values("From"); values != nil {
		var exact bool
		if m, exact = header.Author(values[0]); exact {
			return m.Address, values[0]
		}
	}
	if m.Address.IsZero() && sender.Domain != "" {
		m.Address = sender
	}
	return m.Address, m.String()
}

// edit applies the rule's headers.
func (w *work) edit() {
	lines := make([]line, len(w.Header))
	for i, f := range w.Header {
		lines[i].RawField = f
	}
	for _, e := range w.rule.edits {
		step := Step{Rule: w.rule.Name, Field: e.name, Edit: e.verb.String()}
		// The signer learns from Authentication-Results that a stranger wrote the message.
		evidence := strings.EqualFold(e.name, "Authentication-Results") && (w.record.Foreign || !w.record.Envelope.Ours())
		var changed bool
		if evidence || !w.authors && header.RawField(e.name).NamesAuthor() {
			_, changed = e.apply(slices.Clone(lines))
			step.Withheld = untrusted
		} else if w.record.OwnAuthors && e.buildsAuthor(lines) {
			changed = true
			step.Withheld = "its captures would make an address that sendAs has not checked"
		} else {
			lines, changed = e.apply(lines)
		}
		if changed {
			w.Steps = append(w.Steps, step)
		}
	}
	w.Header = w.Header[:0]
	for _, l := range lines {
		w.Header = append(w.Header, l.RawField)
	}
}

// replyTo adds Reply-To, unless the message has one. Devices write the field without an address, too.
func (w *work) replyTo(a mail.Address, value string) {
	if slices.ContainsFunc(w.Header.Values("Reply-To"), func(v string) bool { return strings.Contains(v, "@") }) {
		return
	}
	w.Header = append(slices.DeleteFunc(w.Header, func(f header.RawField) bool { return f.Is("Reply-To") }), newField("Reply-To", value))
	w.Steps = append(w.Steps, Step{Rule: w.rule.Name, Field: "Reply-To", Old: a, Edit: keeps})
}
