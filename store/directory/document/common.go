package document

import (
	"slices"
	"strings"
)

// commonFields names the fields that most installations set, in the order in which they are shown.
// Kinds and blocks with few fields need no entry.
var commonFields = map[string]string{
	"Organization":          "postmaster maxMessageSize maxRecipients secondCopy tracking security",
	"Server":                "routingGroup fqdn smtpAddress gossipAddress adminAddress localDelivery",
	"VirtualServer":         "server routingGroup preset bindings fqdn tls authentication relay limits smartHost retry",
	"RoutingGroupConnector": "sourceGroup targetGroup cost localBridgeheads remoteBridgeheads",
	"SMTPConnector":         "routingGroup localBridgeheads addressSpaces smartHosts preset tls credentials",
	"ForeignConnector":      "routingGroup localBridgeheads addressSpaces lmtp dropDirectory",
	"Recipient":             "addresses displayName mailbox alias group contact",
	"MailRule":              "match action to reason expires",
	"DirectorySource":       "urls credentials bases filter homeServers caFile interval",
}

// CommonFields splits the fields into those that most installations set and the rest. If there
// are too few fields to need that, all of them are in rest.
func (e Explanation) CommonFields() (common, rest []Explanation) {
	rest = slices.Clone(e.Fields)
	for name := range strings.FieldsSeq(commonFields[e.Path]) {
		if i := slices.IndexFunc(rest, func(f Explanation) bool { return f.Name == name }); i >= 0 {
			common = append(common, rest[i])
			rest = slices.Delete(rest, i, i+1)
		}
	}
	return common, rest
}
