package console

import (
	"crypto/sha256"
	"fmt"
	netmail "net/mail"
	"strings"
	"time"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/mail"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

func stopSender(f *form) error {
	typed := f.ask(field{Name: "sender", Label: "Sender", Path: "match", Required: true, Example: "offers@shop.example",
		Help: "An address, or a domain for all its addresses. It is compared with the envelope sender, which “Find a message” shows."})
	verb := f.ask(field{Name: "action", Label: "What to do", Value: "hold", Choices: []choice{
		{"hold", "Hold", "The mail is accepted and stays on hold until you release or delete it. This includes mail that is already queued."},
		{"block", "Block", "New mail is refused, and the sender is notified. Mail that is still queued on the node that accepted it bounces."}}})
	period, _ := time.ParseDuration(f.ask(field{Name: "period", Label: "For how long", Choices: []choice{
		{Label: "Until I end it"}, {Value: "1h", Label: "One hour"}, {Value: "24h", Label: "One day"}, {Value: "168h", Label: "One week"}}}))
	note := f.ask(field{Name: "note", Label: "Note", Path: "reason", Example: "case 4711", Help: "Lists and logs show the note. A blocked sender sees it too."})
	if !f.ready() {
		return nil
	}
	sender, match := senderMatch(typed)
	if match == "" {
		f.fail("sender", "“%s” is neither an address nor a domain. Write it like offers@shop.example or shop.example.", typed)
		return nil
	}
	rule := &directoryv1.MailRule{Match: match, Action: directoryv1.MailRuleAction_MAIL_RULE_ACTION_REFUSE, Reason: note}
	effect := "is refused"
	until := "you end the " + verb
	if verb == "hold" {
		rule.Action = directoryv1.MailRuleAction_MAIL_RULE_ACTION_HOLD
		effect = "stays on hold"
	}
	if period > 0 {
		rule.Expires = f.r.now.Add(period).UTC().Format(time.RFC3339)
		until = f.r.now.Add(period).Format("2 January, 15:04 MST")
	}
	name := verb + "-" + sender
	if !directory.ValidName(name) {
		name = fmt.Sprintf("%s-%.6x", verb, sha256.Sum256([]byte(sender)))
	}
	f.say("On all nodes, mail from %s %s until %s.", sender, effect, until)
	f.link("See whether mail from "+sender+" is queued", link("/queues/messages", "filter", match))
	f.reason = heading(strings.ToUpper(verb)) + " mail from " + sender
	f.done = "/tasks"
	key := directory.Key{Kind: directory.KindMailRule, Name: name}
	o, _, err := f.find(key)
	if o == nil {
		f.create(&directoryv1.Object{Metadata: &directoryv1.Metadata{Name: name}, Spec: &directoryv1.Object_MailRule{MailRule: rule}})
	} else if o, err = f.open("sender", key); o != nil {
		o.Spec = &directoryv1.Object_MailRule{MailRule: rule}
		f.change(o)
		f.say("This replaces the earlier rule %s.", name)
	}
	return err
}

// senderMatch returns an address or a domain in its plain form, and the filter for its mail. Both
// are empty for any other text.
func senderMatch(typed string) (sender, match string) {
	if named, err := netmail.ParseAddress(typed); err == nil && named.Name != "" { // as a mail program shows it
		typed = named.Address
	}
	sender = strings.TrimPrefix(strings.ToLower(directory.AddressPattern(typed)), "@")
	if a, err := mail.ParseAddress(sender); err == nil && a.Domain != "" {
		return sender, equals(filter.Sender, sender)
	}
	if mail.CheckDomain(sender) != nil || !strings.Contains(sender, ".") {
		return "", ""
	}
	return sender, filter.Compare{Field: filter.Sender, Op: filter.Like, Text: "*@" + sender}.String()
}

// stopsMail reports whether a rule is a hold or a block.
func stopsMail(r *directoryv1.MailRule) bool {
	return r.GetAction() == directoryv1.MailRuleAction_MAIL_RULE_ACTION_HOLD || directory.Refuses(r)
}

func endRule(f *form) error {
	rules, err := f.r.objects(directory.KindMailRule)
	if err != nil {
		return err
	}
	var choices []choice
	for _, o := range rules {
		name := o.GetMetadata().GetName()
		if stopsMail(o.GetMailRule()) {
			choices = append(choices, choice{Value: name, Label: name + ": " + o.GetMailRule().GetMatch()})
		}
	}
	if len(choices) == 0 {
		f.Nothing = "No rule holds or blocks mail."
		return nil
	}
	name := f.ask(field{Name: "rule", Label: "Hold or block", Choices: choices})
	if !f.ready() {
		return nil
	}
	o, err := f.open("rule", directory.Key{Kind: directory.KindMailRule, Name: name})
	if o == nil {
		return err
	}
	f.remove(o)
	if rule := o.GetMailRule(); directory.Refuses(rule) {
		f.say("This rule no longer refuses mail that matches “%s”.", rule.GetMatch())
	} else {
		f.say("The mail that this rule holds is delivered, which an undo cannot take back. Delete unwanted mail first.")
		f.link("See or delete the held mail", link("/queues/messages", "filter", rule.GetMatch()))
	}
	f.reason = "End " + name
	f.done = "/tasks"
	return nil
}
