package rewrite

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/mail"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// Stage is when a rule changes a message.
type Stage uint8

// Stages.
const (
	Arrival   Stage = iota // once, where the message enters the organisation
	Departure              // on each copy for an outside host
)

// String is "arrival" or "departure".
func (s Stage) String() string { return [...]string{"arrival", "departure"}[s] }

// The names of the envelope's addresses among the fields of a rule.
const (
	Sender    = "sender"
	Recipient = "recipient"
)

// Rule is a compiled rewrite rule. It is safe for many goroutines.
type Rule struct {
	Name  string
	Stage Stage
	// Match is the condition; nil: all messages.
	Match *filter.Filter
	// Servers are those on which the rule applies; none: all.
	Servers []string
	// Until is when the rule ends; zero: never.
	Until time.Time
	// ReportsTo gets the reports about mail whose sender the rule changes; zero: the new sender does.
	ReportsTo mail.Address
	// Policy is the sender policy that the rule carries out. It is nil for a MailRule.
	Policy *Policy

	table             table
	sender, recipient bool     // the table applies to these addresses of the envelope
	headerFields      []string // and to these header fields
	keepInReplyTo     bool
	edits             []edit
	perRecipient      bool // Match names the recipient
}

// Fault is a mistake in a rule.
type Fault struct {
	// Field is the path in the rule's spec, such as "addresses[3].to".
	Field string
	// Text says what is wrong, and the cure.
	Text string
}

func (f Fault) Error() string { return f.Field + ": " + f.Text }

// faults collects the mistakes of one rule.
type faults []Fault

func (f *faults) add(field, format string, args ...any) {
	*f = append(*f, Fault{field, fmt.Sprintf(format, args...)})
}

// Compile makes a rule of a spec whose match and expires the caller has parsed. A rule with faults
// must not be applied.
func Compile(name string, spec *directoryv1.MailRule, match *filter.Filter, until time.Time) (*Rule, []Fault) {
	r := &Rule{Name: name, Match: match, Servers: spec.GetServers(), Until: until, keepInReplyTo: spec.GetKeepInReplyTo()}
	var bad faults
	r.setStage(spec.GetStage(), &bad)
	r.setFields(spec, &bad)
	r.table.separators = spec.GetTagSeparators()
	r.table.dropTags = spec.GetDropTags()
	if strings.Trim(r.table.separators, "+-=_#") != "" {
		bad.add("tagSeparators", "is %q, must consist of the characters + - = _ and #", r.table.separators)
	} else if r.table.dropTags && r.table.separators == "" {
		bad.add("dropTags", `counts only with tagSeparators; write one, such as "+", or leave it out`)
	}
	for i, e := range spec.GetAddresses() {
		r.table.add(e, fmt.Sprintf("addresses[%d]", i), &bad)
	}
	for i, e := range spec.GetHeaders() {
		r.edits = append(r.edits, newEdit(e, fmt.Sprintf("headers[%d]", i), &bad))
	}
	if len(r.table.entries) == 0 && len(r.edits) == 0 {
		bad.add("addresses", "is missing, so the rule would change nothing; write addresses, such as [{to: devices@example.com}], or headers")
	}
	if r.keepInReplyTo && !r.replaces("From") && !slices.ContainsFunc(r.edits, func(e edit) bool { return strings.EqualFold(e.name, "From") }) {
		bad.add("keepInReplyTo", "counts only if the rule changes From; add From to fields, or leave it out")
	}
	if text := spec.GetReportsTo(); text != "" {
		var err error
		if r.ReportsTo, err = ownAddress(syntax.BareAddress(text)); err != nil {
			bad.add("reportsTo", "%v; write it like helpdesk@example.com", err)
		} else if !r.sender {
			bad.add("reportsTo", "counts only if the rule changes the envelope sender; add sender to fields, or leave it out")
		}
	}
	return r, bad
}

func (r *Rule) setStage(stage directoryv1.RewriteStage, bad *faults) {
	if stage == directoryv1.RewriteStage_REWRITE_STAGE_DEPARTURE {
		r.Stage = Departure
	}
	for _, c := range r.Match.Comparisons() {
		switch c.Field {
		case filter.Recipient:
			r.perRecipient = true
		case filter.Connector:
			r.Stage = Departure
			if stage == directoryv1.RewriteStage_REWRITE_STAGE_ARRIVAL {
				bad.add("stage", "is arrival, but match names a connector, which is chosen later; write departure, or match by client, account or sender")
			}
		case filter.Queue, filter.Kind, filter.Destination, filter.NextHop, filter.State, filter.Error, filter.Age, filter.Attempts, filter.Hold,
			filter.Addressee:
			bad.add("match", "has the field %s, which a rewrite rule cannot test; use others, such as client, account, sender or connector", c.Field)
		}
	}
}

// addressFields are the header fields that hold addresses. Fields that begin with "X-" may, too.
var addressFields = []string{
	"From", "Sender", "Reply-To", "To", "Cc", "Bcc", "Resent-From", "Resent-Sender", "Resent-Reply-To", "Resent-To", "Resent-Cc", "Resent-Bcc",
	"Return-Path", "Return-Receipt-To", "Disposition-Notification-To", "Errors-To", "Mail-Followup-To", "Mail-Reply-To", "Apparently-To", "Delivered-To",
}

// DefaultFields are the places in which a rule rewrites addresses if it names none.
func DefaultFields() []string { return []string{Sender, "From", "Sender"} }

func (r *Rule) setFields(spec *directoryv1.MailRule, bad *faults) {
	fields := spec.GetFields()
	switch {
	case len(spec.GetAddresses()) == 0 && len(fields) > 0:
		bad.add("fields", "counts only with addresses; write them, or leave it out")
	case len(spec.GetAddresses()) > 0 && len(fields) == 0:
		fields = DefaultFields()
	}
	for i, name := range fields {
		switch {
		case name == Sender: // "Sender" is the header field
			r.sender = true
		case strings.EqualFold(name, Recipient):
			r.recipient = true
		case among(addressFields, name), isFieldName(name) && filter.Glob("x-*", name):
			r.headerFields = append(r.headerFields, name)
		default:
			bad.add(fmt.Sprintf("fields[%d]", i), "is %q, must be sender, recipient or a header field with addresses, such as From, Reply-To, To or Cc; "+
				"change other header fields with headers", name)
		}
	}
}

// replaces says whether the table applies to a field: [Sender], or the name of a header field.
func (r *Rule) replaces(field string) bool {
	if field == Sender {
		return r.sender
	}
	return among(r.headerFields, field)
}

// ChangesSender says whether the rule can change the envelope sender.
func (r *Rule) ChangesSender() bool { return r.sender }

// ChangesRecipient says whether the rule, if it matches, replaces a recipient of the envelope.
func (r *Rule) ChangesRecipient(a mail.Address) bool {
	e, _ := r.table.find(a)
	return r.recipient && e != nil
}

// OnlySender is the envelope sender that the rule gives to all mail; zero: it has no such entry.
func (r *Rule) OnlySender() mail.Address {
	if !r.sender {
		return mail.Address{}
	}
	return r.table.forAll()
}

// Edits describes the rule's changes of header fields, each as the rest of a sentence about the rule.
func (r *Rule) Edits() (list []string) {
	for _, e := range r.edits {
		list = append(list, e.String())
	}
	return list
}

// Over says whether the rule has ended by itself.
func (r *Rule) Over(now time.Time) bool { return !r.Until.IsZero() && !now.Before(r.Until) }

// On says whether the rule applies on a server.
func (r *Rule) On(server string) bool {
	return len(r.Servers) == 0 || slices.Contains(r.Servers, server)
}

func among(names []string, name string) bool {
	return slices.ContainsFunc(names, func(n string) bool { return strings.EqualFold(n, name) })
}

// isFieldName obeys RFC 5322 section 2.2, and leaves room for a value on the first line.
func isFieldName(s string) bool {
	return s != "" && len(s) <= 76 && !strings.ContainsFunc(s, func(r rune) bool { return r <= ' ' || r > '~' || r == ':' })
}

// HeaderPatterns yields each regular expression with which the rule's addresses and headers search
// a header field, together with the name of that field. It leaves out the condition.
func (r *Rule) HeaderPatterns(yield func(name string, pattern *regexp.Regexp) bool) {
	for _, e := range r.edits {
		if e.pattern != nil && !yield(e.name, e.pattern) {
			return
		}
	}
	for _, name := range r.headerFields {
		for _, i := range r.table.patterns {
			if !yield(name, r.table.entries[i].pattern) {
				return
			}
		}
	}
}
