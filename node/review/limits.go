package review

import (
	"context"
	"fmt"
	"slices"
	"strings"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// shrunkParts warns of each routing group whose part of an account's limits gets smaller. A change at one site slows the mail of the others.
func (c *comparison) shrunkParts(context.Context) {
	if !c.touches(directory.KindSMTPConnector) {
		return
	}
	before, after := c.before.accountParts(), c.after.accountParts()
	said := map[[2]string]bool{}
	for _, e := range c.after.conf.SMTPConnectors() {
		group := e.Spec.GetRoutingGroup()
		was, sent := before[e.Name]
		is := after[e.Name]
		if !sent || len(is.OtherGroups) == 0 || said[[2]string{group, is.Key}] {
			continue
		}
		shrunk := slices.Concat(shrunkLimits(was.Limits, is.Limits, ""), shrunkLimits(was.MailboxLimits, is.MailboxLimits, " for each mailbox"))
		if len(shrunk) == 0 {
			continue
		}
		said[[2]string{group, is.Key}] = true
		c.warnings = append(c.warnings, directory.NewProblem(directory.Key{Kind: directory.KindSMTPConnector, Name: e.Name}, "limits",
			"routing group %s gets a smaller part of %s: %s; the %d routing groups that use the account have equal parts, even while "+
				"some are idle; to avoid that, give each its own account",
			group, is.Name, strings.Join(shrunk, ", "), len(is.OtherGroups)+1))
	}
}

// accountParts returns the account of each enabled connector, by its name, as a bridgehead of the connector sees it. The account
// is empty if it has no limits.
func (s *side) accountParts() map[string]directory.ProviderAccount {
	parts := map[string]directory.ProviderAccount{}
	anyServer, accountsOf := map[string]string{}, map[string][]directory.ProviderAccount{}
	for _, server := range s.conf.Servers() {
		anyServer[server.Spec.GetRoutingGroup()] = server.Name
	}
	for _, e := range s.conf.SMTPConnectors() {
		server := anyServer[e.Spec.GetRoutingGroup()]
		if named := e.Spec.GetLocalBridgeheads(); len(named) > 0 {
			server = named[0]
		}
		if server == "" || e.Spec.GetDisabled() {
			continue
		}
		if _, known := accountsOf[server]; !known {
			accountsOf[server] = s.conf.ProviderAccounts(server)
		}
		parts[e.Name] = directory.ProviderAccount{}
		for _, a := range accountsOf[server] {
			if slices.Contains(a.Connectors, e.GUID) {
				parts[e.Name] = a
			}
		}
	}
	return parts
}

// shrunkLimits words each divided limit that gets smaller.
func shrunkLimits(was, is *directoryv1.ConnectorLimits, scope string) (texts []string) {
	for _, l := range []struct {
		unit    string
		was, is int32
	}{
		{"messages a minute", was.GetMaxMessagesPerMinute(), is.GetMaxMessagesPerMinute()},
		{"messages a day", was.GetMaxMessagesPerDay(), is.GetMaxMessagesPerDay()},
		{"recipients a day", was.GetMaxRecipientsPerDay(), is.GetMaxRecipientsPerDay()},
		{"connections", was.GetMaxConnections(), is.GetMaxConnections()},
	} {
		switch {
		case l.is == 0:
		case l.was == 0:
			texts = append(texts, fmt.Sprintf("%s%s from no limit to %d", l.unit, scope, l.is))
		case l.is < l.was:
			texts = append(texts, fmt.Sprintf("%s%s from %d to %d", l.unit, scope, l.was, l.is))
		}
	}
	return texts
}
