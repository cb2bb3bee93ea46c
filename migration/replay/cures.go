package replay

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/postroad/postroad/migration/maillog"
)

// words says what the cause of a finding is, and which change cures it. In the tables below, {vs}
// stands for the virtual server, {port} for its port and {explain} for the command that tells more.
func (f *finding) words() (text, cure string) {
	switch f.kind {
	case Stopped:
		text, cure = f.whyStopped()
		text = fmt.Sprintf("Mail would be %s, because %s.", participle(f.now.Fate), text)
	case LetThrough:
		text, cure = f.whyLetThrough()
		text = fmt.Sprintf("Mail would be accepted that was %s %s.", participle(f.old.Fate), text)
	case Elsewhere:
		text, cure = f.whyElsewhere()
	default:
		text, cure = f.whyOpen()
	}
	vs := "the virtual server"
	if name := f.virtualServer(); name != "" {
		vs = "VirtualServer/" + name
	}
	fill := strings.NewReplacer("{vs}", vs, "{port}", fmt.Sprint(f.trial.door.Port()), "{explain}", "'postroadctl route explain'")
	return fill.Replace(text), fill.Replace(cure)
}

// whyShutOut has the causes that trust in the client would cure. Any host may have sent mail to a
// domain that the configuration lacks, so no cure asks for trust in a host on the Internet.
func (f *finding) whyShutOut() (because, cure string) {
	const (
		addDomains = "to a RecipientPolicy, or to addressSpaces of an SMTPConnector with allowRelay."
		forAnybody = "For mail from the Internet, port {port} needs a virtual server without clients, connectionControl and preset relay."
	)
	switch f.lack() {
	case lacksDomain:
		return "the recipient's domain is not in the configuration", "Add the domains " + addDomains
	case lacksDomainOrAccount:
		return "the client is on the Internet, and the recipient's domain is not in the configuration",
			"Add the domains that you receive mail for " + addDomains + " Add no other domain. If a client of yours sent the rest, give it an Account."
	case lacksUserRight:
		return "clients that have signed in may not relay at {vs}", "Remove relay.authenticatedMayNot from {vs}."
	case lacksPublicPort:
		if f.code == "relay" {
			return "{vs} takes mail only from clients that may relay", "For mail from the Internet, remove relay.only from {vs}."
		}
		return "no virtual server on port {port} lets this host on the Internet connect", forAnybody
	}
	switch f.code {
	case "relay":
		return "the client may not relay at {vs}",
			"If the recipients' domain is yours, add that domain. Otherwise add the clients to relay.networks of {vs}, or give them an Account."
	case "connection_control":
		return "{vs} does not let the client connect", "Allow the clients in connectionControl of {vs}. With preset relay, add them to relay.networks."
	case reasonNoClient:
		return "no virtual server on port {port} lists the client", "Add the clients to the field clients of a virtual server on port {port}."
	}
	return "", ""
}

// warnOfDenied takes clients out of a cure that would let them relay, if the old server denied them that.
// A proxy or a NAT router gives all hosts of the Internet one private address.
func (c *Cause) warnOfDenied(denied map[string]bool) {
	if c.Kind != Stopped || !asksForTrust(c.Code) {
		return
	}
	var names []string
	for _, m := range c.Most {
		if denied[m.Name] {
			names = append(names, m.Name)
		}
	}
	usual := c.Cure
	if len(names) > 0 {
		c.Cure = "Do not let " + strings.Join(names, ", ") + " relay, because the old server denied that. Add the domains of that mail instead."
		if len(names) < len(c.Most) {
			c.Cure += " For the other clients: " + usual
		}
	}
}

func (f *finding) whyStopped() (because, cure string) {
	if because, cure = f.whyShutOut(); because != "" {
		return because, cure
	}
	switch f.code {
	case "sender_routing":
		return "the recipient has %, ! or @ in its local part, and the client may not relay at {vs}",
			"Correct the address at the client. If the address is a real one, add it to a Recipient."
	case reasonNoPort:
		return "no virtual server listens on port {port}", `Add a VirtualServer with bindings: [":{port}"].`
	case reasonStopped, "paused", "drained":
		return "{vs} is stopped or paused, or its server is drained",
			"Start {vs} with 'postroadctl virtualserver', or end the drain with 'postroadctl node undrain' or 'postroadctl group undrain'."
	case "tls_required":
		return "the client does not use TLS, which {vs} requires of it", "Turn on STARTTLS at the clients. " +
			"If they cannot use it, give them a virtual server without tls.required, and with authentication.basicInClear if they sign in."
	case "auth_required":
		return "the client does not sign in, which {vs} requires", "Give the clients an Account, or a virtual server without authentication.required."
	case "auth_failed":
		return "the client could not sign in at {vs}",
			"Create an Account for each name, or set authentication.ldap or authentication.dovecotSocket of {vs}. Do not set authentication.noBasic."
	case "windows_auth":
		return "the client could not sign in with Kerberos or NTLM at {vs}",
			"Set authentication.windows of {vs}, with ntlm or inClear if the clients need it, and list each name in principals of an Account."
	case "send_as":
		return "the account may not use the sender address", "Add the senders to sendAs of the Account."
	case "own_domain":
		return "an untrusted client uses a sender in your own domain",
			"Add the clients to senderPolicy.ownDomainsFrom of {vs}, or to relay.networks if they are your own devices and must relay."
	case "message_filter":
		return "a MessageFilter lists the sender", "Take the senders out of the MessageFilter."
	case "check":
		return "a check of the virtual server refuses it", "Correct the client, or narrow the field match in checks of {vs}. The example has the reply."
	case "null_mx":
		return "the sender's domain has a null MX record", "Give the clients another sender address, or remove senderPolicy.refuseNullMx from {vs}."
	case "recipient_filter":
		return "the recipient takes no mail from clients that have not signed in", "Take the recipients out of recipientFilter.refused of {vs}."
	case codeBlockList:
		return "a block list has the client today", "Add the clients to blockLists.exemptNetworks of {vs}."
	case reasonUnknown:
		return "the recipient is unknown in a domain of your own", "Import the recipients with 'postroadctl import-recipients'. " +
			"If another system has their mailboxes, mark the domain as shared in its RecipientPolicy."
	case reasonNoRoute:
		return "there is no route to the recipient's domain", "Add the domains to addressSpaces of an SMTPConnector."
	case reasonSize:
		return "it is too large", "Raise limits.maxMessageSize of {vs} and maxMessageSize of the Organization. The example says if another limit applies."
	case reasonCount:
		return "it has too many recipients", "Raise limits.maxRecipients of {vs} and maxRecipients of the Organization."
	case reasonSyntax:
		return "an address or the name in HELO is not valid",
			"Correct the address at the client. For senders without a domain, set oldDevices.senderDomain of {vs}."
	case reasonRule:
		return "MailRule/" + f.now.rule + " matches it", "Narrow the field match of MailRule/" + f.now.rule + ", or delete the rule."
	}
	return "a restriction or a limit applies", "The example has the reply. Ask {explain} about its recipient and sender."
}

func (f *finding) whyLetThrough() (why, cure string) {
	if f.old.simulated {
		return "so far (" + strings.ReplaceAll(f.code, "_", " ") + ")",
			"If you do not intend that, keep the present setting. The example has the present reply."
	}
	switch f.code {
	case "relay":
		return "as relaying", "Take the clients out of relay.networks of {vs}. " +
			"If they are not there, look for a connector with allowRelay or a shared domain that covers the recipients."
	case reasonUnknown:
		return "because the recipient is unknown",
			"Import the valid recipients with 'postroadctl import-recipients', and give their domain a RecipientPolicy that is not shared."
	case codeBlockList:
		return "because of a block list", "Add the list to blockLists.lists of {vs}."
	case codeContent:
		return "by a milter or because of its content", "Add the milter to milters of {vs}, or write a MailRule that tests the header field."
	case codePregreet:
		return "because the client failed a test of postscreen", "Add the defect pregreet to checks of {vs}, as docs/refusing.md shows, or accept this mail."
	case codeNames:
		return "because of a check of host names or addresses",
			"Add the defect to checks of {vs}, as docs/refusing.md shows, or accept this mail."
	case reasonSize:
		return "because of its size", "Lower limits.maxMessageSize of {vs}."
	case "send_as":
		return "because the account may not use the sender address", "Set sendAs of the Account, or senderPolicy.ownAddressesOnly of {vs}."
	case "auth_required":
		return "because the client did not sign in or use TLS", "Set authentication.required or tls.required of {vs}."
	case codeQueue:
		action := map[maillog.Fate]string{maillog.Bounced: "bounce", maillog.Discarded: "discard", maillog.Held: "hold"}[f.old.Fate]
		return "by the old server", "If that was intended, write a MailRule with action: " + action + "."
	}
	return "by an access rule", "Write a MailRule with action: refuse for the client, the sender or the recipient."
}

func (f *finding) whyElsewhere() (text, cure string) {
	if f.code == codeLocalSender {
		return "Mail of the local user " + f.trial.forbidden.login + " would get that user's own address as sender, because the organisation is strict.",
			f.localSendersCure()
	}
	if f.code == codeSender {
		return "Mail would leave with another envelope sender than before.", "If you do not intend that, narrow the MailRule that rewrites the sender."
	}
	if f.code != codeHost {
		text = "Mail would go to another address than before."
		if f.code == codeAdditional {
			text = "Mail would go to more addresses than before."
		}
		if f.now.rule != "" {
			return text, "Narrow the field match of MailRule/" + f.now.rule + ", or delete the rule."
		}
		return text, "Add or correct the alias: a Recipient that is a contact or a distribution group, or a MailRule that rewrites the recipient."
	}
	old := f.oldWay()
	text = fmt.Sprintf("Mail would go to %s instead of %s.", way(f.now), cmp.Or(old, "other hosts on the Internet"))
	switch {
	case f.now.rule != "":
		cure = "Narrow the field match of MailRule/" + f.now.rule + ", or delete the rule."
	case f.old.Fate == maillog.Delivered:
		cure = "If the mailboxes move to Postroad, import them with 'postroadctl import-recipients'. Otherwise, make sure that the new next hop has them."
	case f.now.Fate == maillog.Delivered:
		cure = "Make the recipients contacts whose mailHost is the old host, or take the domains out of the RecipientPolicy."
	case f.old.ByMX:
		cure = "Add the domains to addressSpaces of an SMTPConnector without smartHosts."
	case old == "":
		cure = "Add the domains to addressSpaces of an SMTPConnector. Give it the old host in smartHosts, or no smartHosts if that was their MX host."
	default:
		cure = fmt.Sprintf("Add the domains to addressSpaces of an SMTPConnector with smartHosts: [%q].", old)
	}
	if c := f.now.connector; c != "" && f.now.rule == "" && f.old.Fate == maillog.Sent {
		cure += " If all mail of connector " + c + " differs, correct its smartHosts instead."
	}
	return text, cure
}

func (f *finding) whyOpen() (text, cure string) {
	switch f.code {
	case codeDNS:
		if !f.needsMX() {
			return "Only DNS can tell whether the old host is the connector's smart host.", "Add --dns, on a host that can reach the DNS servers."
		}
		return "Only DNS can tell whether Postroad would choose the same host.",
			"Add --dns, on a host that can reach the DNS servers. If an old host is a smart host, a connector for it is missing."
	case codeNoRoute:
		return "Postroad would accept the mail too, but the log does not say where it went.",
			"Replay a log that has the deliveries, such as Exchange's message tracking."
	case codeFilter:
		return "The mail went to a content filter, and the log does not show that it came back.", "Nothing is needed if the filter stopped it."
	case codeAccount:
		return "The client signed in and was refused, but the log does not name its account.",
			"Compare sendAs of the Accounts with the rights on the old server."
	case codeLogin:
		return "This host has no user with the ID " + f.message.Client.User + ". A strict organisation replaces the sender unless it is that user's own.",
			"Replay on a host that has the user. " + f.localSendersCure()
	case codeSRS:
		return "The recipient is an SRS address, and only nodes have the secret that checks it.", "Nothing is needed."
	case codeEarly:
		return "The client was refused before it named a recipient. Postroad would let it get that far.",
			"If the client must stay out, add it to connectionControl of {vs}, or write a MailRule with action: refuse."
	case codeNames:
		return "A name was not in DNS at that time. Postroad makes the same check, but DNS may have changed or was not asked.",
			"Nothing is needed if checks of {vs} apply to these clients."
	case codePregreet:
		return "The client spoke before the greeting, or broke the protocol in another way. A log does not tell what Postroad's test would find.",
			"Nothing is needed if the check for pregreet of {vs} applies to these clients."
	case codeCallout:
		return "The next host did not confirm the address, and a replay asks no mail server.",
			"Nothing is needed if the check for unverified addresses of {vs} applies to these clients."
	case codeReverseName:
		return "An access table refused the name in the client's PTR record, and a log has only verified names.",
			"Nothing is needed if the check of reverse-name of {vs} has the same entries."
	case codeSenderMX:
		return "An access table refused the mail, perhaps for the sender's MX hosts, and DNS was not asked.",
			"Add --dns, on a host that can reach the DNS servers."
	case codePolicy:
		return "A policy service or an access table refused the mail, and a replay asks no policy service.",
			"Compare the example's reply with the rules of your policy services."
	case codePort:
		return "The log does not say to which port or address the client connected, and the virtual servers answer differently.",
			"Name the port with --port. In Postfix, give each service a syslog_name such as postfix/2525."
	case reasonName:
		return "The answer depends on the client's host name, which is not in the log.", "Add --dns."
	case codeBlockList:
		return "A block list had the client at that time. What Postroad's block lists said then is not known.",
			"Compare the zones in blockLists.lists of {vs} with those of the old server."
	case codeContent:
		return "A milter or a check of the content stopped the mail, and a log has no content.",
			"Send such a message to Postroad to test its milters and rules."
	}
	return "The mail was refused temporarily, for example by greylisting or a rate limit.", "Nothing is needed if the clients came back later."
}
