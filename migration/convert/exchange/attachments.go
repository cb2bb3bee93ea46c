package exchange

import (
	"errors"
	"fmt"
	"strings"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/migration/convert"
	"github.com/postroad/postroad/node/mail/access"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// hasExtension matches the header field of a part whose file name has one of the extensions. The name may be quoted or
// not, and may end an encoded word. The expression has the list only once, because administrators will add to it.
func hasExtension(extensions []string) filter.Expr {
	const (
		beforeName = `^Content-(Type|Disposition):.*[;\s](file)?name\*?\s*=\s*`
		stem       = `("[^"]*|[^";\s]*)\.`
		afterName  = `(\?=)?\s*("|;|$)`
	)
	return matches(filter.MIMEHeader, "", beforeName+stem+literals(extensions)+afterName)
}

// addAttachmentCheck gives each virtual server a check that does what the rule would do. A MailRule cannot see attachments.
func (c *conversion) addAttachmentCheck(o *object, m match, rules []*directoryv1.MailRule) error {
	rule := rules[0]
	action := checkAction(rule)
	_, actionErr := access.Parse(action)
	_, matchErr := filter.Parse(filter.Sessions, m.text())
	switch {
	case action == "" || len(rules) > 1:
		return errors.New("a check of attachments can neither change the header nor send several copies")
	case actionErr != nil:
		return fmt.Errorf("its action does not fit a check of attachments: %w", actionErr)
	case m.perRecipient:
		return errors.New("it is meant for some recipients only, and a check of attachments acts on the whole message")
	case matchErr != nil:
		return errors.New("its conditions do not fit into a check of attachments, which cannot test From, other header fields or the size")
	case rule.Expires != "":
		return errors.New("a check of attachments cannot expire")
	case len(c.listeners) == 0:
		return errors.New("a check of attachments needs a virtual server, and the files have no receive connector")
	}
	list := convert.Name(o.text("Name"))
	for _, v := range c.listeners {
		v.Checks = append(v.Checks, &directoryv1.Check{List: list, Stage: directoryv1.CheckStage_CHECK_STAGE_END, Match: m.text(), Action: action})
	}
	c.Converted(o.String(), "the check "+list+" of each virtual server in this file")
	c.NotPossible("Encoded names and files in archives, for the "+o.String(),
		"The check reads the names of attachments as they are written, so it misses an encoded name and the files in an archive.",
		"If the rule protects against malware, add a milter such as rspamd too.")
	return nil
}

// checkAction returns the action of a check that stands for the action of a rule, or "" if there is none.
func checkAction(rule *directoryv1.MailRule) string {
	switch rule.Action {
	case directoryv1.MailRuleAction_MAIL_RULE_ACTION_BOUNCE:
		return strings.TrimSpace("REJECT " + rule.Reason)
	case directoryv1.MailRuleAction_MAIL_RULE_ACTION_DISCARD:
		return "DISCARD"
	case directoryv1.MailRuleAction_MAIL_RULE_ACTION_REDIRECT:
		return "REDIRECT " + rule.To
	case directoryv1.MailRuleAction_MAIL_RULE_ACTION_JOURNAL:
		return "BCC " + rule.To
	}
	return ""
}
