package directory

import (
	"slices"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// A file keeps the name of a field when its last entry is deleted or commented out, or when a template
// leaves out its value. This file knows the fields whose default would then widen access or change the route.

// BlankFault says why a file may not name a field of an object without a value. It returns "" if the blank is
// harmless. explicit is true for [] and "", and false for YAML's null.
func BlankFault(o *Object, fd protoreflect.FieldDescriptor, explicit bool) string {
	name := schemaName(fd)
	if explicit && !isMisleadingWhenEmpty(name) {
		return ""
	}
	means, fix := valueDefaults()[name], "write a value"
	list, hasDefault := DefaultOf(o, fd)
	if hasDefault && !list.harmless {
		means, fix = list.Means, "add an entry"
	}
	if means == "" {
		return ""
	}
	fault := "is empty, which would mean " + means + "; " + fix + ", or remove the field if you mean that"
	if list.None != "" {
		fault += "; to turn it off, set `" + strings.Replace(list.None, "=", ": ", 1) + "`"
	}
	return fault
}

// isMisleadingWhenEmpty reports whether [] or "" looks like "nobody" or "nowhere" in a field, and means the opposite.
// In other fields, programs write them to ask for the default.
func isMisleadingWhenEmpty(name string) bool {
	return slices.Contains([]string{"SMTPConnector.senders", "SMTPConnector.smartHosts", "VirtualServer.clients",
		"Restrictions.acceptFrom", "RecipientRestrictions.acceptFrom", "MailRule.match", "Check.match"}, name)
}

// valueDefaults is like [listDefaults] for the fields with a single value.
func valueDefaults() map[string]string {
	const anyTime, weakerTLS, anyClient = "sending at any time", "the default, which may send mail without TLS", "false, which admits more clients"
	return map[string]string{
		"MailRule.match":            "all messages",
		"MailRule.expires":          "a rule that never expires",
		"Check.match":               "all mail, also that of your own users",
		"HeaderEdit.pattern":        "all header fields of that name",
		"Webhook.filter":            "all mail",
		"RecipientPolicy.filter":    "all recipients",
		"HomeServerRule.filter":     "all remaining mailboxes",
		"DirectorySource.filter":    "all entries that have an address or an alias",
		"LDAPAuthentication.filter": "all users below the source's bases",

		"OpenIDProvider.hostedDomain": "the accounts of any domain",

		"VirtualServer.smartHost":        "the MX hosts of each recipient",
		"Contact.mailHost":               "the route of the recipient's domain",
		"RoutingGroupConnector.schedule": anyTime,
		"SMTPConnector.schedule":         anyTime,
		"ForeignConnector.schedule":      anyTime,
		"SMTPConnector.tls":              weakerTLS,
		"Outbound.tls":                   weakerTLS,
		"MailRule.tls":                   weakerTLS,

		"VirtualServer.preset":          "a listener for Internet mail",
		"ServerAuthentication.required": anyClient,
		"ServerTLS.required":            anyClient,
		"RelayPolicy.only":              anyClient,
		"ConnectionControl.only":        "false, which refuses the listed clients and admits all others",

		"RecipientRestrictions.authenticatedSendersOnly": anyClient,
	}
}
