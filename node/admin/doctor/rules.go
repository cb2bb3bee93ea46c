package doctor

import (
	"fmt"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/store/directory"
)

// JudgeRuleAddress reports a rule whose mail to an address can only fail. why is that failure, or nil.
func JudgeRuleAddress(rule string, to mail.Address, why *mail.Outcome) []Finding {
	if why == nil {
		return nil
	}
	return []Finding{{Code: RuleAddress, Result: Fail, Object: directory.KindMailRule + "/" + rule,
		Text:  fmt.Sprintf("The mail that the rule redirects to %s bounces: %s %s", to, why.Status, why.Text),
		Cure:  "Correct the field to of the rule, or create the recipient or its route. This command shows the route:",
		Paste: "postroadctl route explain " + shellWord(to.String())}}
}
