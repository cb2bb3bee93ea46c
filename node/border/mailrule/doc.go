// Package mailrule reads mail rules and chooses the rule that applies to a message. It is pure, so
// the virtual servers, the queue, `route explain` and `replay` get the same answer.
//
// [Read] turns the action of a MailRule into an [Effect]. Callers act on the effect alone, so a new
// action that has one of the existing effects needs no case in them.
//
// The SMTP dialogue asks only the refuse rules ([Of]), in order of name. A rule refuses at the first
// command after which its filter is certain to match. A rule with another action never prevents a
// refusal, whatever its name.
//
// For mail that was accepted, the first matching rule by name applies ([Choose]). Journal rules ([Journals])
// and require rules ([Requirements]) apply in addition. Rewrite rules are in package rewrite.
package mailrule
