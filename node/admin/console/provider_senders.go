package console

import (
	"slices"
	"strings"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/admin/view"
	"github.com/postroad/postroad/node/mail/rewrite"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
	"github.com/postroad/postroad/store/directory"
)

// servedMail says which recipients and senders a connector serves.
func servedMail(k *topologyv1.Connector) string {
	var domains []string
	for _, space := range k.GetAddressSpaces() {
		pattern, _, _ := strings.Cut(strings.TrimPrefix(space, "SMTP:"), ";")
		if pattern == "*" {
			pattern = "any domain"
		}
		domains = append(domains, pattern)
	}
	if len(domains) == 0 {
		return "Mail to other routing groups"
	}
	text := "Mail to " + view.Some(domains, ", ")
	if len(k.GetSenders()) > 0 {
		text += ", only from " + view.Some(k.GetSenders(), ", ")
	}
	return text
}

// rewrites compiles the sender policies as delivery does, with the one rule from which they take defaults.
func (s providerSettings) rewrites() rewrite.Set {
	var rules []directory.MailRule
	for _, o := range s.rules {
		if name := o.GetMetadata().GetName(); name == rewrite.SenderRule {
			rules = append(rules, directory.MailRule{Name: name, Spec: o.GetMailRule()})
		}
	}
	var connectors []directory.SMTPConnector
	for _, o := range s.connectors {
		connectors = append(connectors, directory.SMTPConnector{Name: o.GetMetadata().GetName(), Spec: directory.WithConnectorPreset(o.GetSmtpConnector())})
	}
	return directory.CompileRewrites(rules, connectors)
}

// senderRule is a rewrite rule that gives all the mail which it matches one sender.
type senderRule struct {
	Address, Name, Link string
	// Condition is empty if the rule matches all mail of the connector.
	Condition, Expires string
	SparesAccounts     bool
}

func senderRules(connector string, rules []*directoryv1.Object) (found []senderRule) {
	for _, o := range rules {
		rule := o.GetMailRule()
		i := slices.IndexFunc(rule.GetAddresses(), func(a *directoryv1.AddressRewrite) bool { return a.GetAddress()+a.GetDomain()+a.GetPattern() == "" })
		ofSender := len(rule.GetFields()) == 0 || slices.ContainsFunc(rule.GetFields(), func(f string) bool { return strings.EqualFold(f, "sender") })
		if i < 0 || !ofSender || !mayMatch(rule.GetMatch(), connector) {
			continue
		}
		key := directory.KeyOf(o)
		s := senderRule{Address: rule.GetAddresses()[i].GetTo(), Name: key.Name, Link: objectLink(key), Expires: rule.GetExpires()}
		if whole := "connector = " + connector; rule.GetMatch() != whole {
			s.Condition = rule.GetMatch()
			s.SparesAccounts = strings.HasPrefix(s.Condition, whole+" and submitter != user")
		}
		found = append(found, s)
	}
	return found
}

// mayMatch is false only if a condition requires another connector. The page shows every other condition as it is written.
func mayMatch(condition, connector string) bool {
	f, err := filter.Parse(filter.Messages, condition)
	if err != nil {
		return true
	}
	required, several := f.Expr().(filter.And)
	if !several {
		required = filter.And{f.Expr()}
	}
	return !slices.ContainsFunc(required, func(e filter.Expr) bool {
		c, _ := e.(filter.Compare)
		return c.Field == filter.Connector && c.Op == filter.Equal && !strings.EqualFold(c.Text, connector)
	})
}
