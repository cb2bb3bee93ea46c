// Package vserver runs the virtual servers of a node. A virtual server is an SMTP listener with its own rules: which
// clients may connect, under which names they may send, to whom, and how much. Package smtpd, called the engine here,
// speaks the protocol and knows no rule, and this package is its backend. The two are one stage of the pipeline.
//
// # Terms
//
//   - A node is a server of this cluster. As a client it signs in by AUTH EXTERNAL with its certificate. Only a node
//     may send a passport (XPOSTROAD), which has the facts that travel with a message inside the organisation.
//   - A user has signed in with a password, Kerberos or NTLM. An Account of the configuration, Dovecot, an LDAP
//     directory or a Windows domain vouches for the user.
//   - A stranger is a client that is neither a node nor a user.
//   - A trusted client may relay because of its address or host name. It can still be a stranger.
//   - A scanner is a content scanner of the organisation, which hands back mail that was sent to it.
//   - A turned connection is one that this node opened to fetch mail, and on which the provider is now the client.
//   - The directory is the node's copy of the organisation's configuration and recipients.
//   - The precheck tells during the dialogue whether mail for a recipient could only bounce.
//   - A denial is a refusal as a Go error. The functions whose names begin with deny build one.
//   - A rehearsal is a simulated dialogue, which the real engine and session answer.
//
// # The way of a message
//
// [Set] owns the listening sockets, because several virtual servers can share one, and picks the virtual server for
// each connection by the client's address. The engine then calls a session for each command. The session decides by an
// ordered list of settings, in which the first refusal gives the reply and names its setting. At last the content
// streams to the [Submitter], unless a content step, such as a milter, needs the whole message first.
//
// No entry of a list can accept a command, and administrators cannot change the order, so no setting after relay
// control can open the relay.
//
// A change of the configuration makes new rules, which apply to open connections from their next command on. A change
// of bindings leaves the other sockets open.
//
// # Which recipients are accepted
//
//   - In a domain that is the organisation's alone, the recipients in the directory and postmaster are accepted
//     (RFC 5321 section 4.5.1). By default, others get 550 5.1.1.
//   - In a domain that is shared with another mail system, all addresses are accepted.
//   - In any other domain, addresses are accepted from clients that may relay. Other clients get 550 5.7.1, unless the
//     address belongs to one of the organisation's mailboxes or groups.
//
// A failed lookup in the directory gives 451 4.4.3, and never a permanent refusal.
//
// # Files
//
// Begin with order.go, which has the lists, and session.go.
//
//   - Running: set.go, virtual.go, deps.go, rules.go, status.go, readiness.go, main_listener.go and certificates.go.
//   - Connections: bind.go, socket.go, api.go, turned.go, connectionlimit.go and clientlimit.go.
//   - The dialogue: list.go, at_connect.go, at_mail.go, at_rcpt.go, at_data.go, envelope.go, extended.go,
//     contentsteps.go, batch.go, memory.go and oversize.go.
//   - Other commands: verify.go, trigger.go and linkstate.go.
//   - Signing in: auth.go, password_cache.go, dovecot.go, ldap.go, windows.go and revoked.go.
//   - Clients: clients.go, host.go, relay.go, blocklist.go, blocklist_health.go, ratelimits.go, offenders.go and
//     olddevices.go.
//   - Senders and recipients: sender.go, authors.go, authenticate.go (SPF, DKIM and DMARC), messagefilter.go,
//     recipient.go, senderrouting.go and addressset.go.
//   - The setting checks: checks.go, checkrun.go, checks_*.go, defects.go, hostname.go, policy.go and pregreet.go.
//   - Rules and milters: mailrules.go, rewriting.go, milter.go and milter_local.go.
//   - Header fields: headeredit.go, names.go, primary.go and message_id.go.
//   - Replies and records: replies.go, refusals.go, settingnames.go, metrics.go, devices.go, protocollog.go and
//     outboundlog.go.
//   - Answers without a connection: rehearsal.go, inquiry.go, inquiry_precheck.go, mockclient.go, suppositions.go,
//     strangers.go and entrances.go.
package vserver
