package directory_test

import (
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

func ruleObjects(t *testing.T, spec string) []*directory.Object {
	t.Helper()
	list, err := document.DecodeYAML(strings.NewReader("{kind: MailRule, name: r, spec: {"+spec+"}}"), "rule.yaml")
	if err != nil {
		t.Fatal(err)
	}
	return list
}

func TestOlderVersionsCannotReadAJournalRule(t *testing.T) {
	for _, match := range []string{"", "size > 0", "(size > 0)", "not size = 0"} {
		rule := ruleObjects(t, "action: journal, to: a@b.test")[0]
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

func TestJournalRuleIsChecked(t *testing.T) {
	for spec, want := range map[string]string{
		"action: journal, to: '<a@b.test>'":                    "",
		"action: journal":                                      "must be the mail address",
		"action: journal, to: 'connector:x'":                   "must be the mail address",
		"action: journal, to: a@b.test, match: connector != x": "has the field connector",
		"action: hold":                                         "where a comparison belongs",
	} {
		got := ""
		for _, p := range directory.Validate(ruleObjects(t, spec)) {
			if p.Kind == directory.KindMailRule {
				got += fmt.Sprint(p)
			}
		}
		if !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%s: %q, want %q", spec, got, want)
		}
	}
}
