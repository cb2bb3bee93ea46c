package view

import (
	"fmt"
	"strings"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// RuleEffect is a sentence about queued mail. Match is the filter for that mail if the reader should look at it first.
type RuleEffect struct{ Text, Match string }

// RuleChanges words the [RuleEffects] for the command line. Some of them cannot be undone, so it
// names the command that lists their mail.
func RuleChanges(changes []*directoryv1.Change) (lines []string) {
	for _, e := range RuleEffects(changes) {
		if e.Match != "" {
			e.Text += fmt.Sprintf(" To list that mail, run: postroadctl queue messages --filter '%s'", strings.ReplaceAll(e.Match, "'", `'\''`))
		}
		lines = append(lines, e.Text)
	}
	return lines
}

// RuleEffects says what changes of mail rules would do to the mail that is already queued.
func RuleEffects(changes []*directoryv1.Change) (all []RuleEffect) {
	for _, ch := range changes {
		was, is := ch.GetBefore().GetMailRule(), ch.GetAfter().GetMailRule()
		if ch.GetAction() == directoryv1.Action_ACTION_UNCHANGED {
			continue
		}
		if holds(was) && !holds(is) {
			all = append(all, RuleEffect{Text: ChangedObject(ch) + " would release the mail that it holds now. The rules would then apply to that mail again."})
		}
		if does := onQueued(is); does != "" {
			all = append(all, RuleEffect{ChangedObject(ch) + " would also " + does + ".", is.GetMatch()})
		}
	}
	return all
}

func holds(r *directoryv1.MailRule) bool {
	return r.GetAction() == directoryv1.MailRuleAction_MAIL_RULE_ACTION_HOLD || directory.Refuses(r) && r.GetTemporary()
}

// onQueued is what a rule does with queued mail, as the end of a sentence; "": nothing.
func onQueued(r *directoryv1.MailRule) string {
	const mail = " the matching mail that is already queued"
	switch action := r.GetAction(); {
	case holds(r):
		return "hold" + mail
	case action == directoryv1.MailRuleAction_MAIL_RULE_ACTION_BOUNCE, directory.Refuses(r):
		return "bounce" + mail
	case action == directoryv1.MailRuleAction_MAIL_RULE_ACTION_DISCARD:
		return "delete" + mail + ", for good and without a bounce"
	case action == directoryv1.MailRuleAction_MAIL_RULE_ACTION_REDIRECT:
		return "redirect" + mail + " to " + r.GetTo()
	case directory.Requires(r):
		return "require " + directory.Demands(r) + " for" + mail
	}
	return ""
}
