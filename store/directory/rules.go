package directory

import (
	"strings"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/internal/lazyregexp"
	"github.com/postroad/postroad/internal/secret"
	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/mail"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// Refuses says whether a rule turns mail away during the SMTP dialogue.
func Refuses(r *directoryv1.MailRule) bool {
	return r.GetAction() == directoryv1.MailRuleAction_MAIL_RULE_ACTION_REFUSE
}

// RedirectsToAddress says whether a rule gives mail another recipient, and not another route.
func RedirectsToAddress(r *directoryv1.MailRule) bool {
	return r.GetAction() == directoryv1.MailRuleAction_MAIL_RULE_ACTION_REDIRECT &&
		strings.Contains(r.GetTo(), "@") && !strings.HasPrefix(r.GetTo(), ConnectorPrefix)
}

// redirectsRoute says whether a rule sends mail to a connector or a host.
func redirectsRoute(r *directoryv1.MailRule) bool {
	return r.GetAction() == directoryv1.MailRuleAction_MAIL_RULE_ACTION_REDIRECT && !RedirectsToAddress(r)
}

// RedirectTo names the first rule that redirects mail to a connector, or returns "".
func (c *Configuration) RedirectTo(connector string) string {
	for _, r := range c.MailRules() {
		if name, prefixed := strings.CutPrefix(r.Spec.GetTo(), ConnectorPrefix); prefixed && name == connector && redirectsRoute(r.Spec) {
			return r.Name
		}
	}
	return ""
}

// ruleAddress checks the mail address in the field to.
func (c *checker) ruleAddress(r *directoryv1.MailRule, must string) {
	if a, err := RuleAddress(r); err != nil {
		c.failf("to", "is %s, must be %s; write it like archive@example.com", secret.Quote(r.GetTo()), must)
	} else if stray := syntax.Stray(a.String()); stray != "" {
		c.failf("to", "%q has %s; type the address again", r.GetTo(), stray)
	}
}

// RuleAddress is the address that gets the reports of a journal rule, or the mail of a rule that
// redirects to an address.
func RuleAddress(r *directoryv1.MailRule) (mail.Address, error) {
	return mail.ParseAddress(syntax.BareAddress(r.GetTo()))
}

// ofQueue says whether a field has a value only when a message stands in a queue.
func ofQueue(f filter.Field) bool {
	switch f {
	case filter.Queue, filter.Kind, filter.Destination, filter.NextHop, filter.Connector,
		filter.State, filter.Error, filter.Age, filter.Attempts, filter.Hold:
		return true
	}
	return false
}

// refusal checks that an SMTP dialogue can tell what a refuse rule asks, and can carry its reason.
func (c *checker) refusal(r *directoryv1.MailRule, f *filter.Filter) {
	if !Refuses(r) {
		if r.GetTemporary() {
			c.failf("temporary", "counts only with action refuse; write that, or leave it out")
		}
		return
	}
	for _, is := range f.Comparisons() {
		if ofQueue(is.Field) || is.Field == filter.Priority {
			c.failf("match",
				"has the field %s, which is not known during the SMTP dialogue; use others, such as sender, recipient or client, or the action bounce",
				is.Field)
		}
	}
	if strings.ContainsFunc(r.GetReason(), func(r rune) bool { return r < ' ' || r > '~' }) {
		c.warnf("reason", "has characters that an SMTP reply cannot carry, so clients see ? in their place; write one line of ASCII")
	}
}

// doubledBackslash finds "\\." and "\\d" behind an even number of backslashes.
var doubledBackslash = lazyregexp.New(`(?:^|[^\\])(?:\\\\)+[.dws]`)

// ruleExpressions warns of backslashes that were doubled as in a programming language. Addresses
// have none, so the comparison would never hold.
func (c *checker) ruleExpressions(f *filter.Filter) {
	for _, is := range f.Comparisons() {
		ofAddress := is.Field == filter.Sender || is.Field == filter.Recipient || is.Field == filter.Addressee
		if is.Op == filter.Regexp && ofAddress && doubledBackslash().MatchString(is.Text) {
			c.warnf("match", `%s looks for a backslash in the address; write single backslashes, as in \. and \d`, is)
		}
	}
}
