package directory_test

import (
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/store/directory"
)

// An older version would hold all mail that a rule with an unknown action matches.
func TestOlderVersionsCannotReadARewriteRule(t *testing.T) {
	for _, match := range []string{"", "size > 0"} {
		rule := ruleObjects(t, "action: rewrite, addresses: [{to: a@b.test}]")[0]
		rule.GetMailRule().Match = match
		stored, _ := directory.Marshal(rule)
		var old, now directory.Object
		if err := proto.Unmarshal(stored, &old); err != nil {
			t.Fatal(err)
		}
		if f, err := filter.ParseStored(filter.Messages, old.GetMailRule().GetMatch()); err == nil {
			t.Errorf("an older version would hold %q", f)
		}
		if err := directory.Unmarshal(stored, &now); err != nil || !proto.Equal(&now, rule) {
			t.Errorf("%v is read as %v, %v", rule, &now, err)
		}
	}
}

func TestRewriteRuleIsChecked(t *testing.T) {
	for spec, want := range map[string]string{
		"action: rewrite, addresses: [{to: b.test}]":                 "MailRule/r: addresses[0].to:",
		"action: rewrite, to: a@b.test, addresses: [{to: a@b.test}]": "MailRule/r: to: counts only",
		"action: hold, match: size > 1, keepInReplyTo: true":         "MailRule/r: action: is not rewrite",
	} {
		if got := fmt.Sprint(directory.Validate(ruleObjects(t, spec))); !strings.Contains(got, want) {
			t.Errorf("%s: %s, want %s", spec, got, want)
		}
	}
}
