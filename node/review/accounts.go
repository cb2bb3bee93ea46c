package review

import (
	"context"
	"fmt"
	"slices"

	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/store/directory"
)

// accountsLeft warns of the accounts that belonged to a deleted recipient by its name or by one
// of its addresses. Whoever deletes the mailbox of a leaver expects the login to go too.
func (c *comparison) accountsLeft(context.Context) {
	if !slices.ContainsFunc(c.changes, func(ch directory.Change) bool { return ch.After == nil && ch.Before.GetRecipient() != nil }) {
		return
	}
	// A recipient that is created again under another name keeps its accounts by its addresses.
	deleted, written := map[string][]*directory.Object{}, map[string][]*directory.Object{}
	for _, ch := range c.changes {
		o, index := ch.After, written
		if o == nil {
			o, index = ch.Before, deleted
		}
		if o.GetRecipient() == nil {
			continue
		}
		for _, key := range directory.OwnerKeys(o) {
			index[key] = append(index[key], o)
		}
	}
	var left []string
	for _, a := range c.after.objects {
		if a.GetAccount() == nil || a.GetAccount().GetDisabled() {
			continue
		}
		name := a.GetMetadata().GetName()
		owner := directory.AccountOwner(name, a.GetAccount())
		owns := func(recipient *directory.Object) bool { return directory.OwnsAccount(recipient, a) }
		if slices.ContainsFunc(deleted[owner], owns) && !slices.ContainsFunc(written[owner], owns) {
			left = append(left, name)
		}
	}
	slices.Sort(left)
	for _, name := range left[:min(len(left), maxNamed)] {
		c.warnings = append(c.warnings, directory.Problem{
			Rule: fmt.Sprintf("Account/%s can still sign in and send mail; `postroadctl delete Account %[1]s` removes it", name)})
	}
	if more := len(left) - maxNamed; more > 0 {
		c.warnings = append(c.warnings, directory.Problem{Rule: syntax.Count(more, "more account") + " of deleted recipients can still sign in"})
	}
}
