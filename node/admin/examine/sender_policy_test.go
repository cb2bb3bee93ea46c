package examine

import (
	"fmt"
	"strings"
	"testing"

	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/node/mail"
)

func TestTheBounceAddressOfASenderPolicyMustExist(t *testing.T) {
	const connector = "---\n{kind: SMTPConnector, name: out, spec: {routingGroup: paris, addressSpaces: ['*'], senderPolicy: {%s}}}"
	for policy, warns := range map[string]bool{
		"replaceWith: a@shop.example, reportsTo: typo@example.com":         true,
		"replaceWith: typo@example.com":                                    true,
		"replaceWith: typo@example.com, reportsTo: postmaster@example.com": false,
		"replaceWith: a@shop.example":                                      false,
	} {
		found := fmt.Sprint(newWorldRig(t, withSettings("")+fmt.Sprintf(connector, policy), "", "").examine(doctor.Rewriting))
		if strings.Contains(found, "senderPolicy.reportsTo of SMTPConnector/out") != warns {
			t.Errorf("%s: the findings are %s", policy, found)
		}
	}
}

func TestARefusedSenderIsTracedToItsExemption(t *testing.T) {
	const rule = "---\n{kind: MailRule, name: one-sender, spec: {match: connector = out and sender != @example.com, " +
		"action: rewrite, addresses: [{to: devices@example.com}]}}"
	rules := newWorldRig(t, withSettings("")+rule, "", "").node.Stages.Catalog.Config().Rewrites()
	for _, c := range []struct{ connector, local, want string }{{"out", "app", "one-sender"}, {"out", "devices", ""}, {"backup", "app", ""}} {
		if got := exemptingRule(rules, c.connector, mail.Address{Local: c.local, Domain: "example.com"}); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
