package codes

import "github.com/postroad/postroad/node/mail"

func code(class, subject, detail uint16) mail.Status {
	return mail.Status{Class: class, Subject: subject, Detail: detail}
}

// These hints are for the refusal of another host, which no setting of this organisation decides.
const (
	theirSettings           = "The host has refused the message by its own rules. If its reply does not explain why, ask that host's administrator."
	recipientsAdministrator = "The mailbox or list is on another host, so that host's administrator has to fix this."
	theirLimit              = "The size limit is that of the host that replied. Encoding makes attachments about a third larger."
	theirFault              = "The problem is at the host that replied. If it continues, tell that host's administrator."
	theirRoute              = "The host that replied could not pass the message on. If that continues, tell that host's administrator."
	theirLoop               = "The host that replied has detected a mail loop. The list of hops in the bounce names the servers."
)

// both is a hint that holds whoever has given the code, because it is about the sending side.
func both(hint string) Hints { return Hints{hint, hint} }

// table is sorted by subject and detail.
var table = append(append(append([]Code(nil), addresses...), mailboxes...), append(append([]Code(nil), network...), rules...)...)

var addresses = []Code{
	{code(5, 0, 0), true,
		"The receiving mail server did not accept the message.",
		readReason,
		both("Read the host's reply, which is in the bounce and in `postroadctl track follow ID`."),
		"A host that does not use enhanced status codes gave a permanent (5xx) reply."},
	{code(5, 1, 0), true,
		"The receiving mail server does not accept the address of the recipient or of the sender.",
		checkAddressThenAsk,
		Hints{"Run `postroadctl get recipient NAME`: the recipient may be of a kind that this version does not know. If the reply was 554 " +
			"5.1.0 at MAIL, check the MessageFilter objects.",
			theirSettings},
		"A recipient stayed neither a mailbox, a contact nor a distribution group until the message expired. (A contact without " +
			"a target address cannot cause this, because it cannot be stored.) Postroad also replies `554 5.1.0` at MAIL if a MessageFilter lists the sender."},
	{code(5, 1, 1), true,
		"This address does not exist. It may be misspelled, or no longer in use.",
		correctAddress,
		Hints{"`postroadctl route explain ADDRESS` shows what the directory knows of it.",
			"The host does not know this recipient. If the address is right, only the host's administrator can fix this."},
		"The address is in one of your domains that is not shared, and no recipient has it. Postroad replies 550 at RCPT. " +
			"It sends a bounce instead if it accepted the unknown recipient (`recipientFilter.acceptUnknown`), " +
			"or if the recipient was deleted while the message was on its way."},
	{code(5, 1, 2), false,
		"The domain of this address (the part after the @) does not exist. It is probably misspelled.",
		correctDomain,
		Hints{"Look the domain up in DNS from the server that wrote the bounce.",
			"The host cannot find the domain. Look it up in DNS."},
		"DNS answers authoritatively that the domain does not exist. (Exchange 2000 uses 5.4.0 for this; Postroad follows RFC 3463.)"},
	{code(5, 1, 3), true,
		"This is not a valid email address. It may contain a space, a comma or another character that is not allowed.",
		correctAddress,
		both("If the sender wrote the address correctly, check the recipient's forwarding address or target address."),
		"The address at RCPT is malformed (reply 501), or mail is forwarded to a malformed address."},
	{code(5, 1, 4), true,
		"Several mailboxes have this address, so the mail server cannot tell which one is meant.",
		tellRecipient,
		both("Two recipients in the destination's organization have the same address. Its administrator has to remove the address from one " +
			"of them."),
		"Never by Postroad, which refuses a configuration that gives one address to two recipients. " +
			"Postroad passes the code on when another host replies with it."},
	{code(5, 1, 6), true,
		"The recipient's mailbox has moved, or is not completely set up.",
		askForAddress,
		Hints{"The mailbox names a home server that is not in the configuration. Check it with `postroadctl get recipient NAME`.",
			recipientsAdministrator},
		"The mailbox's home server is missing from this node's configuration. " +
			"The message waits, because the configuration may arrive in parts, and bounces when it expires."},
	{code(5, 1, 7), true,
		"The sender's address is missing or is not a valid email address.",
		correctSender,
		Hints{"Check the address in MAIL FROM, which the virtual server's protocol log shows if it is enabled.",
			"The host does not accept the address in MAIL FROM. Check how the client writes it."},
		"The address at MAIL is malformed (reply 501), or contains control characters."},
	{code(5, 1, 10), false,
		"The domain of this address (the part after the @) does not receive email.",
		correctDomain,
		both("The domain has a null MX record (RFC 7505). If it should receive mail, its administrator has to change that record."),
		"The recipient's domain has a null MX record."},
}

var mailboxes = []Code{
	{code(4, 2, 0), false,
		"There is a problem with the recipient's mailbox.",
		tellRecipient,
		Hints{"Read the reply of the mailbox store.",
			recipientsAdministrator},
		"Postroad passes the code on when another host or the LMTP server replies with it."},
	{code(5, 2, 1), true,
		"The recipient's mailbox does not accept mail. It may be disabled or no longer in use.",
		askForAddress,
		Hints{"Check the permissions of the maildir, or check the mailbox store.",
			recipientsAdministrator},
		"Postroad gives 4.2.1 if it has no permission to write to the maildir, and retries until the message expires. " +
			"It gives 5.2.1 if the LMTP server or another host replies with that code. Mail that is too large gets 5.2.3 instead."},
	{code(5, 2, 2), true,
		"The recipient's mailbox is full.",
		waitForSpace,
		Hints{"`mailbox.quota` of the recipient, or the maildirsize file of its maildir, is the limit. Mail in the trash folder does not " +
			"count.",
			"The mailbox is on another host. Only its owner or that host's administrator can free up space."},
		"The maildir is over its quota (`mailbox.quota` or the maildirsize file), and the message bounces at once. " +
			"While the home server knows that the mailbox is full, it replies `552 5.2.2` at RCPT. " +
			"Postroad also passes the code on from an LMTP server. An exceeded file system quota gives 4.2.2, and the message is retried."},
	{code(5, 2, 3), true,
		"The message is larger than the size limit for this recipient or sender.",
		shrink,
		Hints{"Compare the message's size with the limit of the virtual server, the limits of the connectors for the address (`postroadctl " +
			"route explain ADDRESS`), the mailbox's quota, the recipient's maxReceiveSize and the sender's maxSendSize.",
			theirLimit},
		"The message exceeds the limit of the virtual server (reply 552), the limits of all connectors for the address, " +
			"the mailbox's whole quota, or a size restriction of the recipient or sender."},
	{code(5, 2, 4), false,
		"This address is a distribution list that has no members, or whose members cannot be looked up.",
		askListOwner,
		Hints{"The distribution group has no members, or all of them were deleted. Check it with `postroadctl get recipient NAME`.",
			recipientsAdministrator},
		"A distribution group has no members."},
	{code(4, 3, 0), false,
		"A mail server has a technical problem.",
		retryThenAsk,
		Hints{"Read the log of the server that wrote the bounce, at the time of the last attempt.",
			theirFault},
		"The mailbox store or the spool failed, and no more specific code applies."},
	{code(4, 3, 1), true,
		"A mail server has run out of storage space.",
		retryThenAsk,
		Hints{"Check the free disk space of the spool and of the mailbox store.",
			theirFault},
		"The spool's disk is nearly full (reply 452 at MAIL), or the disk of the mailbox store is full. " +
			"In the second case, the message is retried until it expires."},
	{code(4, 3, 2), true,
		"A mail server is not accepting or sending mail at the moment, or an administrator has stopped the message.",
		askAdministrator,
		Hints{"`postroadctl queue list` shows queues that are frozen, closed by a schedule or waiting for ETRN. `node list` and " +
			"`virtualserver list` show drained and paused servers. `queue thaw` releases a frozen queue.",
			theirFault},
		"An administrator froze the queue, or deleted the message with a bounce. Or the message was never tried, " +
			"because its connector is closed by a schedule or waits to be asked for mail. " +
			"The code appears in delay warnings and when the message expires. A server that is starting, paused or drained also gives it in a 421 reply."},
	{code(5, 3, 2), false,
		"The receiving mail server does not accept any mail.",
		checkAddressThenAsk,
		Hints{"All MX hosts of the domain greet with 521 (RFC 7504). If the domain is yours, correct its MX records, or publish a null MX " +
			"if it should receive no mail.",
			"The host accepts no mail. If all MX hosts of the domain greet with 521 (RFC 7504), the domain's administrator has to correct " +
				"its MX records."},
		"All MX hosts of the domain greet with 521. If a smart host does so, the message is retried, because its administrator can fix the problem."},
	{code(5, 3, 3), true,
		"A mail server has no room for the message, or does not support a delivery option such as a deadline.",
		dropDeadline,
		both("Check the disk of the remote host, and whether the sender set a delivery deadline (DELIVERBY in return mode)."),
		"Postroad passes the code on when another host replies with it, at BDAT or elsewhere. " +
			"It gives the code itself if the sender wants the message bounced after a deadline, and the next host does not offer DELIVERBY."},
	{code(5, 3, 4), false,
		"The message is too large for the receiving mail server.",
		shrink,
		Hints{"The limit is the SIZE that the next host announces in its EHLO reply, unless the host has refused the message itself. " +
			"`postroadctl route explain ADDRESS` shows the limit of a smart host.",
			theirLimit},
		"The message is larger than the SIZE that the next host announces. " +
			"If that host is a smart host whose limit is known, the client gets the reply 552 instead of a bounce."},
	{code(5, 3, 5), true,
		"A mail server is set up incorrectly, and cannot deliver mail for this address.",
		askAdministrator,
		Hints{"The domain's MX host or the smart host is this server itself. If the domain is yours, add it to a RecipientPolicy. Otherwise " +
			"correct DNS or the connector.",
			theirFault},
		"This server is the domain's preferred MX host but is not configured for the domain, or the next host greets with this server's own name."},
}

var network = []Code{
	{code(5, 4, 0), true,
		"A mail server that is needed to deliver the message cannot be found or reached.",
		askAdministrator,
		Hints{"Correct the connector's smart host, or the DNS servers (`outbound.dnsServers`) that are used to look it up.",
			theirRoute},
		"Neither DNS nor `/etc/hosts` has the smart host. The mail waits with 4.4.0, and the bounce has 4.4.7 when it expires. " +
			"A recipient's domain that does not exist gets 5.1.2 instead."},
	{code(4, 4, 1), true,
		"A mail server that is needed to deliver the message is not responding.",
		askAdministrator,
		Hints{"Check that the next host is running and can be reached. `postroadctl route explain ADDRESS` names it.",
			theirRoute},
		"No host of the next hop answers. The code appears in delay warnings. When the message expires, " +
			"the bounce has 4.4.7 and names this as the last error."},
	{code(4, 4, 2), true,
		"The connection between two mail servers was interrupted.",
		retryThenAsk,
		both("Look for a firewall, a timeout or a size limit between the two servers."),
		"The connection was closed or timed out during the SMTP dialogue. The code appears in delay warnings. When the message expires, the bounce has 4.4.7."},
	{code(4, 4, 3), false,
		"The mail server cannot look up where to deliver mail for this address.",
		checkAddressThenAsk,
		Hints{"Test the node's DNS servers, and check at `/readyz` that the node has loaded its configuration.",
			theirRoute},
		"DNS does not answer, or the node cannot look the address up in its configuration."},
	{code(4, 4, 4), false,
		"The recipient's mail server cannot be reached, because a server or a network connection is down.",
		askAdministrator,
		Hints{"`postroadctl linkstate list` shows which servers and connectors are down, and since when. `route explain ADDRESS` shows why " +
			"each connector cannot be used.",
			theirRoute},
		"The route to the recipient is down, and there is no other. The message waits, and bounces when it expires."},
	{code(5, 4, 4), true,
		"No mail server was found for this address.",
		checkAddressThenAsk,
		Hints{"`postroadctl route explain ADDRESS` shows why each connector cannot be used.",
			theirRoute},
		"There are three cases. No connector has a matching address space, and either `connectorsOnly` is set or the address is not an SMTP address. " +
			"Or no MX host of the domain has an IP address. Or no connectors join the two routing groups; " +
			"such mail waits for a connector to be added, has 4.4.4 in delay warnings, and bounces when it expires."},
	{code(4, 4, 5), false,
		"A mail server is overloaded.",
		retryThenAsk,
		Hints{"Check the load of the next host. In `postroadctl queue list`, the column WAITING FOR names any connection limit that was " +
			"reached.",
			theirFault},
		"Postroad passes the code on when another host replies with it. It gives the code itself in a delay warning " +
			"if the message was never tried, because all connections were busy or other mail went first. When the message expires, the bounce has 4.4.7."},
	{code(4, 4, 6), true,
		"Mail servers keep passing the message back and forth, because of a mistake in their settings.",
		askAdministrator,
		Hints{"The list of hops in the bounce shows which server sent the message back. `postroadctl linkstate validate` names the nodes " +
			"that disagree about the routes.",
			theirLoop},
		"Nodes disagreed about which route works, and passed the message back and forth until it expired. A client's " +
			"message with too many Received headers is refused with `554 5.4.6` instead, because a code must have the same class as its reply (RFC 2034)."},
	{code(5, 4, 6), true,
		"Mail for this address is forwarded in a circle, so it never reaches a mailbox.",
		askAdministrator,
		Hints{"`postroadctl route explain ADDRESS` shows each redirection. Remove one forwarding address or target address of the loop. If " +
			"it shows none, the list of hops in the bounce names the servers.",
			theirLoop},
		"The forwarding addresses or target addresses of your recipients form a loop. Postroad also replies `554 " +
			"5.4.6` after the content if a message has more Received headers than `hopCount` (256 between nodes), or five from this server."},
	{code(4, 4, 7), true,
		"The message could not be delivered in the time allowed.",
		retryThenAsk,
		Hints{"The bounce names the last error. `retry.expiration` of the virtual server sets how long mail is retried.",
			theirRoute},
		"The message reached the virtual server's expiration time, and the last error was a host that did not answer or gave a temporary refusal. " +
			"The code is 5.4.7 if the sender's own deadline (DELIVERBY) has passed."},
	{code(5, 4, 8), true,
		"The part of this address after the @ is the name of a server, and not a mail domain.",
		correctDomain,
		Hints{"Find out where the sender got an address with a server's name as its domain, and correct it there. A RecipientPolicy cannot " +
			"be the source, because it cannot contain such a domain.",
			theirSettings},
		"The domain of the address is the FQDN of one of the organization's servers. Postroad refuses a RecipientPolicy with such a domain."},
}

var rules = []Code{
	{code(5, 5, 0), true,
		"Two mail servers could not communicate because of a technical error.",
		askAdministrator,
		both("The host has refused a command, such as EHLO and HELO. Its reply is in the bounce."),
		"The next host gives a permanent refusal to both EHLO and HELO."},
	{code(5, 5, 2), true,
		"The receiving mail server did not understand a request from the sending server.",
		askAdministrator,
		both("Read the SMTP dialogue in the protocol log of the receiving server."),
		"Postroad passes the code on when another host replies with it. A host that replies 500, 502 or 503 has lost " +
			"track of the dialogue, so Postroad retries the message (4.5.0). Postroad itself replies 503 5.5.1 to a client that sends commands out of order."},
	{code(5, 5, 3), true,
		"The message has too many recipients.",
		fewerRecipients,
		Hints{"The limit is `maxRecipients` of the Organization (5000 by default), or `restrictions.maxRecipients` of the sender. The " +
			"members of distribution groups count as recipients.",
			"The host limits the number of recipients of a message."},
		"The message has more recipients than the organization allows, after distribution groups are expanded. At RCPT the " +
			"reply is 452 4.5.3, and the client sends the remaining recipients in another transaction. Above the sender's own limit, the reply is 550 5.5.3."},
	{code(5, 6, 0), false,
		"A mail server does not accept the content or the format of the message.",
		changeFormat,
		both("Read the host's reply."),
		"Postroad refuses content that has a bare CR, a bare LF or a NUL (reply 554)."},
	{code(5, 6, 1), false,
		"A mail server does not accept the format of the message or of an attachment.",
		changeFormat,
		both("Read the host's reply."),
		"Postroad passes the code on when another host replies with it."},
	{code(5, 6, 3), false,
		"The receiving mail server does not support the format of the message, and the message cannot be converted.",
		changeFormat,
		both("The next host does not offer 8BITMIME, and the content is signed or has an unusual encoding."),
		"The next host does not offer 8BITMIME or BINARYMIME, and the content cannot be converted."},
	{code(5, 6, 7), false,
		"An address contains accented or non-Latin letters, which the receiving mail server does not support.",
		plainAddresses,
		both("The next host lacks SMTPUTF8."),
		"The next host lacks SMTPUTF8, and the address needs it."},
	{code(5, 6, 9), false,
		"An address or the subject contains accented or non-Latin letters in a form that the receiving mail server does not support.",
		plainAddresses,
		both("The next host lacks SMTPUTF8."),
		"The next host lacks SMTPUTF8, and the header needs it."},
	{code(5, 7, 0), false,
		"A security rule or a failed security check prevents the delivery.",
		askAdministrator,
		Hints{"Read the error, which names the requirement that is not met.",
			theirSettings},
		"The virtual server requires STARTTLS or authentication, and the client has not used it (reply 530). " +
			"Or a node presented a certificate that is not its own."},
	{code(5, 7, 1), true,
		"A rule on a mail server blocks the message. For example, the recipient may accept mail only from certain senders.",
		askForPermission,
		Hints{"Check the sender against relay, recipientFilter and senderPolicy of the virtual server, the restrictions of the recipient, " +
			"and acceptFrom and rejectFrom of the connectors (`postroadctl route explain ADDRESS --sender SENDER`).",
			theirSettings},
		"The client may not relay, the recipient accepts no mail from outside or from this sender, " +
			"the account may not use this sender address, or no connector accepts mail from this sender."},
	{code(5, 7, 5), false,
		"The identity of the recipient's mail server cannot be verified, so it is not safe to send the message there.",
		tellRecipient,
		both("`postroadctl route resolve DOMAIN` shows which check fails. To send without verification, add the domain to " +
			"`outbound.exemptDomains`."),
		"No host of the domain passes DANE or MTA-STS. The message is retried."},
	{code(5, 7, 8), false,
		"The sending mail server cannot sign in to its mail provider, so other mail is probably affected too. " +
			"The problem is the server's own password or key, and not that of the sender.",
		askAdministrator,
		both("Check the connector's credentials: the user and passwordFile, or the secret or certificate under oauth. `postroadctl doctor` " +
			"names the fix."),
		"The smart host rejects the connector's user name or password. The message is retried."},
	{code(5, 7, 10), false,
		"The message must be sent over an encrypted connection, and the two mail servers cannot set one up.",
		askAdministrator,
		both("Compare the connector's `tls` setting with what the host offers."),
		"The connector, DANE or MTA-STS requires TLS, and the host does not offer it. The message is retried."},
	{code(5, 7, 26), false,
		"The receiving mail server cannot verify that the message really comes from the sender's organization.",
		askAdministrator,
		both("Check SPF, DKIM and DMARC of the domain in From. Forwarding breaks SPF, and changes of the content break DKIM."),
		"The message fails DMARC, the policy of its domain is reject, and `senderAuthentication.onFailure` is refuse or omitted. " +
			"The reply comes at the end of the content."},
	{code(5, 7, 27), false,
		"The domain of the sender's address cannot receive email, so the receiving mail server does not accept mail from it.",
		correctSender,
		Hints{"The sender's domain has a null MX record, as `postroadctl route resolve DOMAIN` shows. `senderPolicy.refuseNullMx` of the " +
			"virtual server turns this check on.",
			"The sender's domain has a null MX record, as `postroadctl route resolve DOMAIN` shows."},
		"The sender's domain has a null MX record, and the virtual server refuses such senders at MAIL."},
	{code(5, 7, 30), false,
		"The message was sent with an option that requires verified encryption (REQUIRETLS), and a mail server does not support that " +
			"option.",
		dropRequireTLS,
		both("The next host does not offer STARTTLS or REQUIRETLS, or has no valid certificate for its name."),
		"The sender asked for REQUIRETLS, and the next host cannot meet that requirement."},
}
