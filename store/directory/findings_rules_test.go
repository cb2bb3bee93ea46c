package directory_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/postroad/postroad/store/directory"
)

func TestRulesThatCannotTakeEffect(t *testing.T) {
	const skipped, billing = "does not list in senders", "billing@example.com"
	connectors := connectorYAML("internet", "*", viaSES+", senderPolicy: {replaceWith: devices@example.com, allow: [news@example.com]}") +
		connectorYAML("shop", "*", viaShop+forShop) + connectorYAML("partner", "partner.example", "tls: verified")
	redirect := func(match, connector string) string {
		return fmt.Sprintf("---\n{kind: MailRule, name: r, spec: {match: %q, action: redirect, to: 'connector:%s'}}\n", match, connector)
	}
	for name, c := range map[string]struct{ objects, want string }{
		"network to a reserved connector": {redirect("client = 10.2.0.0/16", "shop"), skipped},
		"unlisted sender":                 {redirect("sender = @other.example", "shop"), skipped},
		"all unlisted senders":            {redirect("client = 10.2.0.0/16 and sender != @shop.example", "shop"), skipped},
		"recipient that is not served":    {redirect("recipient = @other.example", "partner"), "serves none"},
		"two connectors at once":          {senderRuleYAML("r", "connector = shop and connector = partner", billing), "(connector = shop or connector = partner)"},
		"sender outside the policy":       {senderRuleYAML("r", "connector = internet and client = 10.2.0.9", billing), "senderPolicy.allow+=" + billing},
		"cancelled exemption":             {senderRuleYAML("one-sender", "connector != shop and sender != @example.com", billing), "allow+=@example.com"},
		"cancelled fields":                {strings.Replace(senderRuleYAML("one-sender", "connector = internet", billing), "action", "fields: [From], action", 1), "allow+="},
		"two replacements":                {senderRuleYAML("one-sender", "connector = internet", "news@example.com"), "Remove senderPolicy.replaceWith"},

		"listed sender":            {redirect("sender = news@shop.example and size > 1M", "shop"), ""},
		"sender by pattern":        {redirect("sender ~ *shop*", "shop"), ""},
		"choice among reserved":    {redirect("size > 1M", "bulk") + connectorYAML("bulk", "*;10", viaSES+forShop), ""},
		"connector for all":        {redirect("client = 10.2.0.0/16", "internet"), ""},
		"recipient that is served": {redirect("recipient = Pat@Partner.example or recipient = @other.example", "partner"), ""},
		"any recipient":            {redirect("size > 1M", "partner"), ""},
		"either connector":         {senderRuleYAML("r", "connector = internet or connector = partner", billing), ""},
		"neither connector":        {senderRuleYAML("r", "connector != internet and connector != partner", billing), ""},
		"address in its domain":    {redirect("recipient = @a.example and recipient = pat@a.example", "internet"), ""},
		"scanned mail":             {redirect("client = 127.0.0.1 and client = 10.2.0.9", "internet"), ""},
		"permitted sender":         {senderRuleYAML("r", "connector = internet", "news@example.com"), ""},
		"authenticated client":     {senderRuleYAML("r", "connector = internet and account = billing", billing), ""},
		"inherited exemption":      {senderRuleYAML("one-sender", "connector = internet and sender != @example.com", "devices@example.com"), ""},
		"allowed exemption":        {senderRuleYAML("one-sender", "connector != shop and sender != news@example.com", billing), ""},
		"same replacement":         {senderRuleYAML("one-sender", "connector = internet", "devices@example.com"), ""},
	} {
		t.Run(name, func(t *testing.T) { wantFinding(t, connectors+c.objects, directory.CodeRuleAddress, c.want) })
	}
}
