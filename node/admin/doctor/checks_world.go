package doctor

import (
	"time"

	"github.com/postroad/postroad/store/directory"
)

// Codes of the area World.
const (
	Resolver           = "resolver"
	ResolverDNSSEC     = "resolver-dnssec"
	HostAddress        = "host-address"
	HostPTR            = "host-ptr"
	MX                 = "mx"
	SPFRecord          = "spf-record"
	SPFAddress         = "spf-address"
	DKIM               = "dkim"
	DMARC              = "dmarc"
	TLSA               = "tlsa"
	MTASTS             = "mta-sts"
	BlockList          = "block-list"
	OutboundPort       = "outbound-port"
	SmartHostName      = "smart-host-name"
	SmartHost          = "smart-host"
	SmartHostTLS       = "smart-host-tls"
	SmartHostLogin     = "smart-host-login"
	OpenRelay          = directory.CodeOpenRelay
	ForwardedClients   = "forwarded-clients"
	WideNetworks       = directory.CodeWideNetworks
	SharedPort         = directory.CodeSharedPort
	OldDevices         = directory.CodeOldDevices
	CleartextPasswords = directory.CodeCleartextPasswords
	InternalCert       = directory.CodeInternalCert
	Backscatter        = "backscatter"
	UnsignedOrders     = directory.CodeUnsignedOrders
	RuleAddress        = directory.CodeRuleAddress
	PasswordEnding     = directory.CodePasswordEnding
	OutsideRecipients  = directory.CodeOutsideRecipients
	ProviderSenders    = directory.CodeProviderSenders
	LoginWithoutHost   = directory.CodeLoginWithoutHost
)

// Codes of the area FiltersAndStores.
const (
	Milter        = "milter"
	LMTP          = "lmtp"
	LMTPUser      = "lmtp-user"
	MailFolder    = "mail-folder"
	DovecotAuth   = "dovecot-auth"
	PolicyService = "policy-service"
	LDAP          = "ldap"
)

// answerLimit is how long another program may take to answer.
const answerLimit = 8 * time.Second

// RefusalLasts is how long a refused password is not tried again.
const RefusalLasts = 5 * time.Minute

const sureOnly = " A fault is a failure on a host that has a public address and delivers to MX hosts itself. " +
	"Behind NAT it is a warning, because the node can only assume that it has the address which DNS gives for its name."

// worldChecks are the rows of the area World.
var worldChecks = []Check{
	{Code: Resolver, Area: World, Limit: LongestLimit, NodeWide: true, Causes: []string{Resolver}, Passed: "The name servers answer.",
		Impact: Hurts, OfWarning: Endangers, Title: "a name server does not answer",
		Explanation: "Each name server in `outbound.dnsServers` or `/etc/resolv.conf` must answer a query for " +
			"one of your own names or for the root zone. " +
			"Without DNS, mail for other domains stays queued. The check also warns if DNS does not answer for the names of the other nodes. " +
			"A node that needs no DNS for its mail otherwise skips the check. " +
			"While no name server answers, the checks of DNS records are skipped."},
	{Code: ResolverDNSSEC, Area: World, Limit: LongestLimit, Passed: "The name servers that DANE relies on validate DNSSEC.",
		Impact: Endangers, OfWarning: Advice, Title: "DANE has no name server that validates",
		Explanation: "With `outbound.dane`, the name servers must validate DNSSEC, and must be on a loopback address " +
			"unless `outbound.trustDnsServers` is set. " +
			"Otherwise every domain looks unsigned, and DANE protects nothing."},
	{Code: HostAddress, Area: World, Limit: LongestLimit, Passed: "The host names lead to the addresses of their hosts.",
		Impact: Hurts, OfWarning: Advice, Title: "the host's name does not lead to its address",
		Explanation: "The name that a host with a public address uses in EHLO and in its greeting needs an A record, " +
			"and an AAAA record if the host sends over IPv6. " +
			"The check is skipped if the name server gives a private address for the name (split DNS)."},
	{Code: HostPTR, Area: World, Limit: LongestLimit, Causes: []string{HostAddress}, Passed: "The sending addresses have matching PTR records.",
		Impact: Hurts, OfWarning: Advice, Title: "the sending address has no matching PTR record",
		Explanation: "Each address from which a node delivers to MX hosts needs a PTR record whose name leads back to the address. " +
			"Large providers refuse mail without it. " +
			"A node that sends through a smart host skips the check." + sureOnly},
	{Code: MX, Area: World, Limit: LongestLimit, Causes: []string{HostAddress}, Passed: "The MX records lead to your servers.",
		Impact: Hurts, OfWarning: Advice, Title: "the MX records of a domain are wrong or missing",
		Explanation: "A node that accepts mail from the Internet on port 25 checks that each of your domains has an " +
			"MX record that leads to one of your servers. " +
			"A node that delivers to MX hosts also warns if an MX record leads to its own address and it accepts no such mail. " +
			"Shared domains and internal names such as `corp.internal` are left out. If a gateway or a provider receives your mail first, " +
			"admit only that gateway with `connectionControl`; the check is then skipped. " +
			"The checks of domains start with your main domains: those of the postmaster, of `masqueradeDomain` and of a DKIM key. " +
			"Faults of other domains are warnings. " +
			"If there is not enough time for all domains, a SKIP says how many were left out, and the next run takes them in another order."},
	{Code: SPFRecord, Area: World, Limit: LongestLimit, Passed: "The domains have valid SPF records.",
		Impact: Hurts, OfWarning: Advice, Title: "a domain has no valid SPF record",
		Explanation: "Each domain for which a node delivers to MX hosts needs exactly one SPF record, " +
			"without errors and with at most ten terms that ask DNS. " +
			"A node that sends through a smart host skips the check, because receivers see the smart host's address."},
	{Code: SPFAddress, Area: World, Limit: LongestLimit, Causes: []string{MX, HostAddress}, Passed: "The SPF records allow the sending addresses.",
		Impact: Hurts, OfWarning: Advice, Title: "SPF does not allow the sending address",
		Explanation: "The node evaluates each domain's SPF record for its own addresses, as a receiver does. " +
			"The check is skipped if the result depends on this host's name and the name server gives an inside address for it, " +
			"such as `127.0.1.1` from `/etc/hosts`. " +
			"The record `v=spf1 -all` declares that a domain sends no mail, and is accepted for all but the main domains." + sureOnly},
	{Code: DKIM, Area: World, Limit: LongestLimit, Passed: "DNS has the DKIM keys that sign.",
		Impact: Hurts, OfWarning: Advice, Title: "a DKIM key is missing or not in DNS",
		Explanation: "DNS must have the public key of each DKIM key that signs. Otherwise receivers treat the signature as broken. " +
			"A host that delivers to MX hosts also warns if a main domain has no key and no milter could sign for it. " +
			"`postroadctl dkim list` shows the keys that do not sign yet."},
	{Code: DMARC, Area: World, Limit: LongestLimit, Passed: "The domains have DMARC records.",
		Impact: Advice, Title: "a domain has no valid DMARC record",
		Explanation: "Each domain, or a domain above it, should have one valid DMARC record. " +
			"Large providers demand it of bulk senders, and the policy `p=none` is enough for them."},
	{Code: TLSA, Area: World, Limit: LongestLimit, Causes: []string{CertUnreadable}, Passed: "No TLSA record contradicts a certificate.",
		Impact: Hurts, OfWarning: Endangers, Title: "the TLSA records do not fit the certificate",
		Explanation: "If one of your mail hosts has TLSA records, one of them must match the certificate that the host shows. " +
			"Otherwise senders that use DANE defer their mail."},
	{Code: MTASTS, Area: World, Limit: LongestLimit, Causes: []string{CertUnreadable, CertExpired, CertWrongName},
		Passed: "No MTA-STS policy contradicts the mail hosts.",
		Impact: Hurts, OfWarning: Endangers, Title: "an MTA-STS policy does not fit the mail hosts",
		Explanation: "If one of your domains announces an MTA-STS policy, the node fetches it from `mta-sts.DOMAIN`. " +
			"The policy must list the MX hosts that lead to this node, " +
			"and their certificates must come from a public authority. A fault is a failure in the mode `enforce`."},
	{Code: BlockList, Area: World, Limit: LongestLimit, Causes: []string{Resolver}, Passed: "The DNS block lists answer correctly for their test addresses.",
		Impact: Endangers, Title: "a DNS block list does not work",
		Explanation: "A DNS block list must list 127.0.0.2, and must not list 127.0.0.1 (RFC 5782). A list that has closed down often lists every address. " +
			"That is a failure, and the node ignores such a list. The check warns if a list lacks 127.0.0.2 or does not answer."},
	{Code: OutboundPort, Area: World, Limit: localLimit, Cheap: true, Passed: "MX hosts accept connections.",
		Impact: Hurts, Title: "outbound connections to MX hosts fail",
		Explanation: "Many providers block outbound port 25. The check opens no connection. It judges the connections that " +
			"the node has attempted for real mail in the last two hours. " +
			"It fails if the MX hosts of three domains accepted no connection and none has succeeded since. " +
			"It is skipped until the node has tried to send mail."},
	{Code: SmartHostName, Area: World, Limit: answerLimit, Causes: []string{Resolver, SmartHostName}, Passed: "The names of the smart hosts lead to addresses.",
		Impact: Hurts, OfWarning: Endangers, Title: "a smart host cannot be found",
		Explanation: "The name of each smart host must lead to an address: in DNS, in `/etc/hosts`, or with the search list of `/etc/resolv.conf`."},
	{Code: SmartHost, Area: World, Limit: answerLimit, Causes: []string{SmartHost}, Passed: "The smart hosts answer.",
		Impact: Hurts, OfWarning: Endangers, Title: "a smart host does not work",
		Explanation: "Each bridgehead connects to each of its smart hosts, and disconnects before `MAIL FROM`. " +
			"The check fails if no smart host of a connector works, and warns if only some do. " +
			"The session has the timeouts of mail. If a host is slow, the check says that it has no answer yet, and a later run shows the result. " +
			"A temporary error does not count while the host accepts mail. " +
			"Connectors that have a schedule or wait for ETRN are left out."},
	{Code: SmartHostTLS, Area: World, Limit: answerLimit, Causes: []string{CertUnreadable, CertExpired, ACMEFailing, SmartHostTLS},
		Passed: "The smart hosts meet the TLS settings.",
		Impact: Hurts, OfWarning: Endangers, Title: "TLS with a smart host fails",
		Explanation: "Each smart host must meet the `tls` setting of its connector or virtual server. " +
			"A smart host with credentials must offer TLS in any case."},
	{Code: SmartHostLogin, Area: World, Limit: answerLimit, Causes: []string{PasswordFile, SecretExpired, SmartHostLogin},
		Passed: "No smart host refuses its credentials. Only a sent message shows that the account may send.",
		Impact: Hurts, OfWarning: Endangers, Title: "authentication at a smart host fails",
		Explanation: "Each bridgehead authenticates once, at the first smart host that answers. To keep the account from being locked, " +
			"a refused password is not tried again for five minutes, even after a restart, unless the password file or the connector changes, " +
			"or a new connection for mail authenticates with it. " +
			"Each node also authenticates by itself at its start and after such a change. " +
			"With OAuth, the check requests a new token, " +
			"so it finds an expired secret while the token in use still works."},
	smartHostRecoveredCheck,
	smartHostSizeCheck,
	smallSizeLimitCheck,
	{Code: OpenRelay, Area: World, Limit: localLimit, Cheap: true, Passed: "No virtual server relays for untrusted clients.",
		Impact: Hurts, OfWarning: Endangers, Title: "untrusted clients may relay",
		Explanation: "The node applies its relay rules to addresses from all over the Internet, without opening a connection. " +
			"It tries a foreign domain, and sender-specified routing with `%`, `!` and a quoted `@` at your own, shared and relayed domains. " +
			"More public addresses than a /8 of IPv4 or a /16 of IPv6 make an open relay. " +
			"So does a connector with `allowRelay` for `*`, or for a wildcard over a public suffix, such as `*.com` or `*.co.uk`. " +
			"An open relay is a failure on a public address. On a private address it is a warning, because a firewall may protect it. " +
			"On a perimeter server, the check warns of private networks that may relay, because NAT or a load balancer can put Internet clients there. " +
			"In a container, the check also warns if the [default gateway](../containers.md#avoid-an-open-relay) may relay. " +
			"It warns too if clients have come from the [container's own address](../containers.md#avoid-an-open-relay) " +
			"in the last seven days, and a network lets that address relay."},
	{Code: ForwardedClients, Area: World, Limit: localLimit, Cheap: true, Passed: "No client was refused at a container's own address since the node started.",
		Impact: Hurts, Title: "a forwarder hides the addresses of clients",
		Explanation: "[Rootless Podman](../containers.md#avoid-an-open-relay) forwards all clients of a published port from the container's " +
			"own address, so relay networks and devices cannot match them. The check warns for seven days after such a client was refused, " +
			"or until the node restarts."},
	{Code: WideNetworks, Area: World, Limit: localLimit, Cheap: true, Causes: []string{OpenRelay}, Passed: "Only narrow or private networks are trusted.",
		Impact: Advice, Title: "a wide network is trusted",
		Explanation: "Clients in `relay.networks` may relay, and clients in `protocol.proxyNetworks` and `protocol.xclientNetworks` may claim any address. " +
			"The check warns of public networks that are wider than /16, or /32 for IPv6. " +
			"In a container, it also warns of the other lists of trusted clients that hold the default gateway, or an own address from which clients have come."},
	{Code: SharedPort, Area: World, Limit: 5 * time.Second, Passed: "No list of clients keeps another node from delivering.",
		Impact: Endangers, Title: "another node cannot deliver to a shared port",
		Explanation: "Virtual servers that share a port are chosen by the client's address, and that holds for your other nodes too. " +
			"The check looks up the address of each node, and warns if that address leads to no virtual server, or to one where nodes cannot authenticate."},
	{Code: OldDevices, Area: World, Limit: localLimit, Cheap: true, Passed: "No allowance for old devices reaches further than needed.",
		Impact: Advice, Title: "an allowance for old devices reaches too far",
		Explanation: "The check warns of `oldDevices` on a virtual server that is open to the Internet, " +
			"and of a key file that serves both old TLS and a virtual server without it."},
	{Code: CleartextPasswords, Area: World, Limit: localLimit, Cheap: true, Passed: "No password crosses the network unencrypted.",
		Impact: Advice, Title: "passwords cross the network unencrypted",
		Explanation: "The check warns of `authentication.basicInClear` on a virtual server, and of `plaintext` on " +
			"an LDAP source that has credentials or checks the passwords of users. Loopback addresses are exempt."},
	{Code: LoginWithoutHost, Area: World, Limit: localLimit, Cheap: true, Passed: "No connector has credentials for untrusted hosts.",
		Impact: Hurts, Title: "a connector has credentials but no smart host",
		Explanation: "A connector has `credentials`, no smart host, and an address space with domains of many owners, such as `*` or `*.com`. " +
			"Its mail is queued, because the MX host of any recipient would get the password."},
	{Code: InternalCert, Area: World, Limit: localLimit, Cheap: true, Passed: "No mail program or Internet host is shown the node's internal certificate.",
		Impact: Advice, Title: "clients are shown the internal certificate",
		Explanation: "Without `tls.acme` or `tls.certificateFile`, a virtual server shows the certificate from your private CA. " +
			"The check warns of this on submission ports at which clients can authenticate, and on port 25 of a public address."},
	{Code: Backscatter, Area: World, Limit: localLimit, Cheap: true, Passed: "No public virtual server accepts unknown recipients.",
		Impact: Advice, Title: "unknown recipients are accepted",
		Explanation: "With `recipientFilter.acceptUnknown`, spam to unknown recipients bounces to its forged senders, " +
			"which puts a public address on block lists."},
	{Code: UnsignedOrders, Area: World, Limit: localLimit, Cheap: true, Passed: "No exposed node can delete mail on other nodes.",
		Impact: Advice, Title: "an exposed node could delete mail on other nodes",
		Explanation: "Without `security: strict`, a compromised node can stop, redirect or delete mail on all other nodes. " +
			"The check warns if there are several servers and one of them accepts mail on a public address or has `hashedRecipients`."},
	{Code: RuleAddress, Area: World, Limit: localLimit, Cheap: true, Passed: "No mail rule redirects to an address that cannot get mail.",
		Impact: Endangers, Title: "a mail rule does not work as intended",
		Explanation: "The node looks up each address to which a MailRule redirects. If nobody has the address, " +
			"or no route leads to it, the redirected mail bounces to its senders. " +
			"The check also warns of a rule that has no effect, because it redirects to a RoutingGroupConnector " +
			"or to a connector's name without `connector:`. " +
			"It warns too if a rule's mail can only wait: its connector is disabled or has no address space, " +
			"or no connector can satisfy a require rule. " +
			"Further warnings concern a redirect of senders or recipients that the connector does not serve, a condition that contradicts itself, " +
			"and a rewrite rule that the connector's sender policy overrides."},
	{Code: APIKeyDead, Area: World, Limit: localLimit, Cheap: true, Passed: "Every listed API key works.",
		Impact: Endangers, Title: "an API key is listed but does not work",
		Explanation: "An Account lists an API key that has lost its hash, or that was revoked but not removed. This happened when a member of etcd " +
			"of version 0.5.0 changed the Account for a node of 0.6.0. A lost hash cannot be made again, so the application needs a new key."},
	{Code: PasswordEnding, Area: World, Limit: localLimit, Cheap: true, Passed: "Nothing authenticates to a mailbox of Microsoft 365 with a password.",
		Impact: Endangers, Title: "Microsoft 365 is ending passwords for SMTP",
		Explanation: "A connector or a virtual server authenticates to a mailbox of Microsoft 365 with a password. " +
			"[Such passwords are off by default](../microsoft-365.md#if-you-still-use-a-password) from the end of December 2026, " +
			"and Microsoft will later remove them. The check goes by the preset or by the name of the smart host."},
	{Code: OutsideRecipients, Area: World, Limit: localLimit, Cheap: true, Passed: "No connector hands mail for every domain to High Volume Email.",
		Impact: Endangers, Title: "High Volume Email would get outside recipients",
		Explanation: "Microsoft's [High Volume Email](../microsoft-365.md#microsofts-high-volume-email) accepts only recipients inside your tenant. " +
			"The check warns if its connector has the address space `*`, because mail for other domains would be refused."},
	{Code: ProviderSenders, Area: World, Limit: localLimit, Cheap: true, Passed: "The configuration shows no sender that a provider would refuse.",
		Impact: Endangers, Title: "a provider would get senders that it does not accept",
		Explanation: "The check warns if your usual route replaces senders, and another provider's connector has neither a " +
			"[sender policy](../providers.md#sender-addresses) nor a rewrite rule. It also warns if a whole domain sends through one mailbox " +
			"without either, if a policy for High Volume Email permits further senders, or if the rule `one-sender-postmaster` applies to a mailbox. " +
			"It cannot see the permissions at the provider, so send a test message too."},
}

// storeChecks are the rows of the area FiltersAndStores.
var storeChecks = []Check{
	{Code: Milter, Area: FiltersAndStores, Limit: answerLimit, Causes: []string{Milter}, Passed: "The milters answer.",
		Impact: Hurts, OfWarning: Endangers, Title: "a milter does not work",
		Explanation: "The node connects to each milter of its server, virtual servers and connectors, and negotiates the protocol. The milter sees no message. " +
			"A milter that does not answer is a failure, or a warning with `onFailure: accept`."},
	{Code: PolicyService, Area: FiltersAndStores, Limit: answerLimit, Causes: []string{PolicyService}, Passed: "The policy services answer.",
		Impact: Hurts, OfWarning: Endangers, Title: "a policy service does not work",
		Explanation: "The node sends each policy service of its virtual servers one request without a sender or a recipient. " +
			"A service that does not answer is a failure, or a warning if mail passes without it."},
	{Code: LMTP, Area: FiltersAndStores, Limit: answerLimit, Causes: []string{LMTP}, Passed: "The LMTP servers answer.",
		Impact: Hurts, Title: "an LMTP server does not work",
		Explanation: "The node connects to its mailbox store, such as Dovecot, and to each LMTP gateway, and disconnects after `LHLO`."},
	{Code: LMTPUser, Area: FiltersAndStores, Limit: LongestLimit, Causes: []string{LMTP}, Passed: "The mailbox store knows the users.",
		Impact: Hurts, OfWarning: Endangers, Title: "the mailbox store does not know some users",
		Explanation: "The node names the primary address of each of its mailboxes to its mailbox store, such as Dovecot, in `RCPT TO`, and sends no message. " +
			"Mail for a user whom the store does not know is accepted and then bounces. " +
			"One run asks for up to 1,000 mailboxes, chosen at random, and a SKIP says how many were left out."},
	{Code: MailFolder, Area: FiltersAndStores, Limit: answerLimit, Cheap: true, Causes: []string{DataFolder, DiskFull},
		Passed: "The maildir and drop folders can be written.",
		Impact: Hurts, Title: "a mail folder cannot be written",
		Explanation: "The node must be able to write to the folder of its maildirs, each drop directory and each `badmailDirectory`, or to create them. " +
			"Under systemd, a folder outside the data folder must also be listed in `ReadWritePaths`."},
	{Code: DovecotAuth, Area: FiltersAndStores, Limit: answerLimit, Causes: []string{DovecotAuth}, Passed: "Dovecot's authentication sockets answer.",
		Impact: Hurts, Title: "Dovecot cannot check passwords",
		Explanation: "The node connects to each `authentication.dovecotSocket` and checks that Dovecot offers PLAIN. It tries no password."},
	{Code: LDAP, Area: FiltersAndStores, Limit: answerLimit, Causes: []string{PasswordFile, SecretExpired, Resolver},
		Passed: "The LDAP servers answer and accept the credentials.",
		Impact: Endangers, Title: "an LDAP source cannot be imported as configured",
		Explanation: "The node that reads an LDAP source connects to each of its servers, binds to the first that answers, " +
			"and looks for the search bases. " +
			"A refused password is not tried again for five minutes, unless the password file or the source changes. Paused sources are left out. " +
			"The check also warns if the last import is held, or if etcd accepts its changes only from an administrator. " +
			"It fails if `skipDisabled` or the filter needs the state of users, and Active Directory hides that state."},
	{Code: LDAPAuth, Area: FiltersAndStores, Limit: answerLimit, Causes: []string{PasswordFile, SecretExpired, Resolver, LDAP},
		Passed: "The LDAP directories that check passwords answer, and have users.",
		Impact: Hurts, OfWarning: Endangers, Title: "an LDAP directory cannot check passwords",
		Explanation: "Each node with `authentication.ldap` on a virtual server connects to the servers of that source, " +
			"binds with the source's credentials, " +
			"and searches for one user who matches the filter. It tries no user's password. It fails if Active Directory hides the state of users."},
	{Code: WindowsAuth, Area: FiltersAndStores, Limit: answerLimit, Passed: "The keytabs have AES keys, and NTLM can be checked where it is offered.",
		Impact: Hurts, OfWarning: Endangers, Title: "Windows authentication has a fault",
		Explanation: "Each node with `authentication.windows` reads its keytab, and looks for AES keys and the service name SMTPSVC. " +
			"It cannot tell whether the domain still has the same keys. With `ntlm`, it lets `ntlm_auth` ask the domain about the user " +
			"`postroad-doctor`, who should not exist, so the domain controller logs a failed logon."},
	{Code: ConsoleSignIn, Area: FiltersAndStores, Limit: LongestLimit, Causes: []string{SecretExpired, Resolver, EtcdDown, EtcdUnreachable},
		Passed: "People can sign in to the web console.",
		Impact: Endangers, OfWarning: Advice, Title: "the sign-in to the console has a fault",
		Explanation: "A server with `signIn` needs a console that is switched on. For OpenID Connect, the node reads " +
			"the client secret's file, and both the node and one member of etcd fetch the provider's signing keys. For LDAP, that member binds " +
			"with the source's credentials and looks for the groups. No person's password is tried, and only a sign-in shows whether the client secret " +
			"is right. The check fails if Active Directory hides the state of users. See [signing in](../users.md#if-sign-in-fails)."},
}
