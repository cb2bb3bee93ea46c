package doctor

// Codes of the area Cluster.
const (
	NetworkPartition  = "network-partition"
	PathMTU           = "path-mtu"
	EtcdDown          = "etcd-down"
	EtcdForeignMember = "etcd-foreign-member"
	EtcdMemberDown    = "etcd-member-down"
	EtcdNoSpareVote   = "etcd-no-spare-vote"
	EtcdStorage       = "etcd-storage"
	EtcdSettings      = "etcd-settings"
	EtcdOutdated      = "etcd-outdated"
	EtcdUnreachable   = "etcd-unreachable"
	ServerUnknown     = "server-unknown"
	DirectoryRefused  = "directory-refused"
	NodeSilent        = "node-silent"
	NodeUnchecked     = "node-unchecked"
	NoIssuer          = "no-issuer"
	IssuerBroken      = "issuer-broken"
	RenewalOverdue    = "renewal-overdue"
	MailLost          = "mail-lost"
	LedgerUnbalanced  = "ledger-unbalanced"
	SecondCopy        = "second-copy"
	ObjectDegraded    = "object-degraded"
	NodeRefusesMail   = "node-refuses-mail"
	NodeTakesNoMail   = "node-takes-no-mail"
	OutboundDisabled  = "outbound-disabled"
	Drained           = "drained"
	GroupUnjoined     = "group-unjoined"
	LinkDown          = "link-down"
	ServerDown        = "server-down"
	GroupCutOff       = "group-cut-off"
	NoWayOut          = "no-way-out"
	NodesDisagree     = "nodes-disagree"
	LinkOneWay        = "link-one-way"
	ConnectorUnused   = "connector-unused"
	LoadUneven        = "load-uneven"
	ValidateOther     = "validate-other"
	MailQuarantined   = "mail-quarantined"
	MailFrozen        = "mail-frozen"
	ProviderHold      = "provider-hold"
	MailStalled       = "mail-stalled"
)

// clusterChecks are the rows of the area Cluster.
var clusterChecks = []Check{
	hostHiddenCheck,
	{Code: NetworkPartition, Area: Cluster, OfCluster: true, Limit: LongestLimit, NodeWide: true, Passed: "No host is cut off.",
		Impact: Hurts, Title: "the host does not answer",
		Explanation: "Neither the admin port nor the SMTP port of some hosts answers the node that you are connected to, not even with a refusal. " +
			"A host that is down looks the same as one that is [cut off](../troubleshooting.md#the-network-is-split), so the finding has this " +
			"code in both cases. If several hosts are silent, it lists the two sides."},
	{Code: PathMTU, Area: Cluster, OfCluster: true, Limit: LongestLimit, NodeWide: true, Passed: "Large packets reach every node.",
		Impact: Hurts, Title: "large packets do not reach the host",
		Explanation: "A node reacts to small packets, but a TLS handshake with it stalls. The path from the node that you are connected to " +
			"[drops large packets](../troubleshooting.md#data-stalls-on-the-way-to-a-host), as a VPN does if a firewall blocks ICMP."},
	{Code: EtcdForeignMember, Area: Cluster, OfCluster: true, Limit: LongestLimit, Passed: "All members belong to the same etcd.",
		Impact: Endangers, Title: "a member of etcd has lost its data",
		Explanation: "A member of another etcd answers at the address of a member, as after a start with an empty disk. " +
			"Nodes do not use it while one of their own members answers."},
	{Code: EtcdDown, Area: Cluster, OfCluster: true, Limit: LongestLimit,
		Causes: []string{HostHidden, CertExpired, CertWithdrawn, EtcdForeignMember, NetworkPartition, PathMTU},
		Passed: "etcd accepts changes.",
		Impact: Endangers, Title: "etcd has lost its quorum",
		Consequence: "As seen from this side, etcd has lost its quorum. The nodes that run still accept and deliver mail, " +
			"but the configuration cannot be changed.",
		Explanation: "The node that you are connected to does not reach a quorum of etcd's members. Mail still flows, because each " +
			"node has its own copy of the configuration, but the configuration cannot be changed. If the members that would make a " +
			"quorum are only late, for example because of a slow disk, the result is unknown and the check is skipped. " +
			"If packet loss on a WAN link keeps the members from electing a leader, the finding can name the link's connector."},
	{Code: EtcdMemberDown, Area: Cluster, OfCluster: true, Limit: LongestLimit,
		Causes: []string{HostHidden, CertExpired, NetworkPartition, PathMTU, DiskSlow, NodeSilent},
		Passed: "Every member of etcd answers.",
		Impact: Endangers, Title: "a member of etcd does not work",
		Explanation: "A member of etcd does not answer, or cannot accept changes. The other members still have a quorum. " +
			"If the member has no leader and the WAN link to the leader's routing group loses packets, the finding can name the link's connector."},
	{Code: EtcdNoSpareVote, Area: Cluster, OfCluster: true, Limit: LongestLimit, Causes: []string{EtcdMemberDown, EtcdForeignMember},
		Passed: "etcd can lose a member.",
		Impact: Endangers, OfWarning: Advice, Title: "etcd cannot afford to lose a member",
		Explanation: "If one more member of etcd stops, the configuration cannot be changed. Three members can lose one, and five can " +
			"lose two. The check is skipped if the whole installation is on one host."},
	etcdMembersApartCheck,
	{Code: EtcdStorage, Area: Cluster, Limit: LongestLimit, Passed: "etcd has space, and the same data everywhere.",
		Impact: Endangers, Title: "a member of etcd is short of space or has other data",
		Explanation: "A member of etcd has used over 80 % of its quota, or has other data than the rest."},
	{Code: EtcdSettings, Area: Cluster, Limit: LongestLimit, Passed: "The flags and files of etcd are in force.",
		Impact: Advice, Title: "a member of etcd cannot use a setting",
		Explanation: "A member that runs as `postroad etcd` reports a flag or a file that it cannot use."},
	{Code: EtcdOutdated, Area: Cluster, OfCluster: true, Limit: LongestLimit, Passed: "No member of etcd is older than this node.",
		Impact: Endangers, Title: "a member of etcd runs an older version",
		Explanation: "A member that runs as `postroad etcd` knows fewer settings than the node that you are connected to. " +
			"The package [does not restart the member](../upgrade.md#upgrade-the-package), so it runs the old program until you do."},
	{Code: NotStrict, Area: Cluster, OfCluster: true, Limit: LongestLimit, Passed: "The organisation is strict.",
		Impact: Advice, Title: "the organisation is not strict",
		Explanation: "The Organization lacks `security: strict`, which protects it against a compromised node. " +
			"[One step](../security.md#strict-mode) sets it while mail flows. The check is skipped in a demo."},
	{Code: StrictIgnored, Area: Cluster, OfCluster: true, Limit: LongestLimit, Passed: "All nodes and members of etcd enforce `security: strict`.",
		Impact: Endangers, Title: "strict security is not enforced",
		Explanation: "The organisation is strict, but a member of etcd ignores the setting. Only `postroad etcd` can enforce it."},
	{Code: FilterIgnored, Area: Cluster, OfCluster: true, Limit: LongestLimit, Passed: "Every node knows the settings that concern it.",
		Impact: Endangers, Title: "the node ignores some settings",
		Explanation: "The version of a node does not know a kind, a field, a value or a filter field that the configuration uses, so that " +
			"setting [does not work there](../upgrade.md#mixed-versions). Despite its code, the check covers all settings but those of recipients. " +
			"It gives a field's number if the node that you are connected to does not know the field either."},
	{Code: EtcdUnreachable, Area: Cluster, Limit: localLimit, Cheap: true,
		Causes: []string{EtcdDown, CertExpired, CertWithdrawn, DiskSlow}, Passed: "The nodes are connected to etcd.",
		Impact: Endangers, Title: "the node does not reach etcd",
		Explanation: "A node has not heard from etcd for 15 seconds. It goes on with its own copy of the configuration and receives no " +
			"changes. A node that has never reached etcd cannot finish its start."},
	{Code: ServerUnknown, Area: Cluster, Limit: LongestLimit, Passed: "The configuration in etcd has this node's Server.",
		Impact: Hurts, OfWarning: Endangers, Title: "the configuration lacks the node's Server",
		Explanation: "etcd has no Server with the name in `node.yaml`, so the node waits instead of finishing its start. Only " +
			"`postroad doctor` makes this check."},
	{Code: DirectoryRefused, Area: Cluster, Limit: localLimit, Cheap: true, Passed: "The nodes follow the configuration in etcd.",
		Impact: Endangers, Title: "the node refuses the configuration in etcd",
		Explanation: "etcd has no configuration, a different one or an older one, for example after a restore. The node keeps its last " +
			"good configuration until you restore a backup or accept what etcd has."},
	{Code: TrustRecord, Area: Cluster, Limit: localLimit, Cheap: true, Causes: []string{DiskFull, CertWithdrawn, EtcdUnreachable},
		Passed: "The nodes and etcd have stored all revocations.",
		Impact: Endangers, Title: "revoked certificates are not stored",
		Explanation: "A node cannot store the list of authorities and revoked certificates on its disk, or etcd lacks a part of that list. " +
			"A revoked certificate could then be accepted again: by the node after a restart without etcd, or by a new host."},
	{Code: OldAuthority, Area: Cluster, Limit: localLimit, Cheap: true, Passed: "No replaced authority is still trusted.",
		Impact: Advice, Title: "a replaced authority is still trusted",
		Explanation: "A root or a host authority was [replaced](../security.md#replace-the-root-ca), but not retired. Its key can " +
			"still sign certificates that the nodes accept."},
	{Code: NameUnresolved, Area: Cluster, Limit: localLimit, Causes: []string{HostAddress}, Passed: "The names of all servers resolve.",
		Impact: Endangers, Title: "the name of a server does not resolve",
		Explanation: "A node cannot look up the name of a server. Nodes remember addresses, so mail flows, but a host that joins later " +
			"cannot reach that server. The usual cause is a host that was [renamed](../cluster.md#rename-a-host) only in DNS."},
	{Code: RenameLeft, Area: Cluster, OfCluster: true, Limit: localLimit, Causes: []string{RenameLeft},
		Passed: "No certificate or member of etcd has an old name of its host.",
		Impact: Advice, Title: "an old name of the host is still in use",
		Explanation: "The `fqdn` of a Server has changed, but the node's certificate or the host's member of etcd still has the old name. " +
			"[One join](../cluster.md#rename-a-host) changes both."},
	{Code: NodeCloned, Area: Cluster, Limit: localLimit, Cheap: true, NodeWide: true, Passed: "No server runs on two hosts.",
		Impact: Hurts, Title: "two hosts run as the same server",
		Explanation: "Two hosts run as the same server, usually because a virtual machine was [cloned](../troubleshooting.md#two-hosts-run-as-one-node). " +
			"The neighbours of the server notice it within a minute. A restart or a new address does not cause this finding."},
	nodeKilledCheck,
	{Code: NodeSilent, Area: Cluster, OfCluster: true, Limit: LongestLimit, NodeWide: true,
		Causes: []string{HostHidden, CertExpired, ClockWrong, NetworkPartition, PathMTU, DiskSlow, NodeSilent},
		Passed: "Every node answers.",
		Impact: Hurts, Title: "the node does not answer",
		Explanation: "A node does not answer on its admin port, so its own checks did not run. The fix is to start the node only if its host " +
			"refuses the connection. If the node does not start, run `postroad doctor` on its host. If the host accepts " +
			"connections but the node times out, the check probes for packet loss with 16 simultaneous connections. " +
			"A firewall that limits the connection rate can be mistaken for packet loss."},
	nodeNotReachedCheck,
	nodeNotJoinedCheck,
	{Code: NodeUnchecked, Area: Cluster, OfCluster: true, Limit: LongestLimit, Causes: []string{DiskSlow},
		Passed: "Every node that answers has run its checks.",
		Impact: Endangers, Title: "the node did not run its checks",
		Explanation: "A node answers, but did not run its checks. Its version is too old, it took too long, or you are connected to a " +
			"server with `hashedRecipients`, which may not ask other nodes for details."},
	{Code: NoIssuer, Area: Cluster, OfCluster: true, Limit: LongestLimit, Passed: "The organisation has an issuer.",
		Impact: Advice, Title: "no node renews the certificates",
		Explanation: "No node is the issuer, so the certificates of nodes and etcd members do not renew themselves, and no host can join " +
			"with a token. If you renew them with a certificate authority of your own, you can ignore the warning. The check is skipped in a demo."},
	{Code: IssuerBroken, Area: Cluster, Limit: localLimit, Cheap: true, Passed: "No issuer lacks its key.",
		Impact: Endangers, Title: "the issuer cannot use its key",
		Explanation: "The issuer cannot use the key of its host authority, for example because its data folder was replaced. Mail " +
			"flows until the present certificates expire."},
	{Code: RenewalOverdue, Area: Cluster, Limit: localLimit, Cheap: true, Causes: []string{NodeSilent, IssuerBroken, ClockWrong},
		Passed: "No renewal of a certificate is overdue.",
		Impact: Endangers, Title: "the renewal of a certificate is overdue",
		Explanation: "A third of the life of a certificate is over, and the issuer has not renewed it. The node or etcd member keeps " +
			"trying. With the default lifetime, 60 days are left when the warning first appears."},
	{Code: MailLost, Area: Cluster, Limit: localLimit, Cheap: true, Passed: "No node has lost its spool.",
		Impact: Hurts, Title: "queued mail is missing",
		Explanation: "A node runs on another spool than the one in which mail was queued. Its disk is not mounted, or was replaced. " +
			"The check also fails if the spool was put back to an older state, such as a snapshot."},
	{Code: LedgerUnbalanced, Area: Cluster, Limit: localLimit, Cheap: true, Passed: "Every ledger balances.",
		Impact: Hurts, Title: "the spool does not match its ledger",
		Explanation: "The spool of a node holds other mail than its ledger says, so mail was lost or the spool is damaged."},
	{Code: SecondCopy, Area: Cluster, Limit: localLimit, Cheap: true, Causes: []string{HostHidden, NodeSilent, PortClosed, DiskFull, DiskSlow},
		Passed: "No queued mail lacks a second copy that it should have.",
		Impact: Hurts, OfWarning: Endangers, Title: "mail lacks its second copy",
		Explanation: "Mail that should have a [second copy](../second-copy.md) has none, or a node keeps copies for a node that is away. " +
			"The check fails if a node refuses mail for that reason."},
	addressUnassignedCheck,
	{Code: ObjectDegraded, Area: Cluster, Limit: localLimit, Cheap: true,
		Causes: []string{PortTaken, CertUnreadable, CertExpired, DiskFull, Milter, ResolverDNSSEC}, Passed: "All virtual servers run as configured.",
		Impact: Hurts, OfWarning: Endangers, Title: "a virtual server does not run as configured",
		Explanation: "A virtual server does not run as configured. The check warns if a part of it does not work, and fails if it does not listen at all."},
	{Code: NodeRefusesMail, Area: Cluster, Limit: localLimit, Cheap: true,
		Causes: []string{DiskFull, DiskSlow, Overloaded, SecondCopy, ObjectDegraded}, Passed: "No node refuses mail.",
		Impact: Hurts, Title: "the node refuses mail",
		Explanation: "A node has told the others that it accepts no mail, for example because its disk hangs or its virtual server is " +
			"paused. Mail fails over to other nodes where it can, and mail for its mailboxes is queued."},
	{Code: NodeTakesNoMail, Area: Cluster, Limit: LongestLimit, Causes: []string{HostHidden, PortClosed, CertExpired, ClockWrong, NodeRefusesMail},
		Passed: "Every node accepts mail from the others.",
		Impact: Hurts, Title: "other nodes cannot hand mail to the node",
		Explanation: "A node runs, but other nodes have failed to hand it mail for half a minute."},
	{Code: OutboundDisabled, Area: Cluster, Limit: localLimit, Cheap: true, Passed: "Outbound mail is enabled.",
		Impact: Hurts, Title: "outbound mail is disabled",
		Explanation: "An administrator has stopped the outbound mail of a node with `postroadctl node outbound disable`. " +
			"The check fails when that has kept a message for a day."},
	{Code: Drained, Area: Cluster, Limit: localLimit, Cheap: true, Passed: "No node or connector is drained.",
		Impact: Endangers, Title: "a drain keeps new mail away",
		Explanation: "A node, routing group or connector is drained, so new mail is routed away from it. The warning reminds you to end the drain. " +
			"For a routing group, its alert is repeated daily."},
	{Code: GroupUnjoined, Area: Cluster, Limit: LongestLimit, Passed: "Every routing group has connectors to others.",
		Impact: Hurts, Title: "no connector joins two routing groups",
		Explanation: "No chain of connectors joins two routing groups that have servers. Their nodes may run, but they exchange neither mail " +
			"nor link state. `postroadctl group connect` joins the groups."},
	{Code: LinkOneWay, Area: Cluster, Limit: LongestLimit, Passed: "Every connector between routing groups has one back.",
		Impact: Hurts, OfWarning: Advice, Title: "a connector has none that leads back",
		Explanation: "A connector leads from one routing group to another, and none leads back. Replies and bounces need another route, " +
			"and the check fails if there is none."},
	{Code: LinkDown, Area: Cluster, Limit: LongestLimit, Causes: []string{HostHidden, SmartHostRecovered, NodeSilent, PortClosed, NodeRefusesMail,
		NodeNotJoined, PathMTU, NodeTakesNoMail, CertExpired, PasswordFile, SecretExpired,
		SmartHostName, SmartHost, SmartHostTLS, SmartHostLogin, LMTP}, Passed: "Every link is up.",
		Impact: Hurts, Title: "a connector is down",
		Explanation: "A bridgehead cannot send over a connector. Mail fails over to another route if there is one. The bridgehead keeps " +
			"probing the link, and uses it again when it recovers."},
	{Code: ServerDown, Area: Cluster, Limit: LongestLimit, Causes: []string{HostHidden, PathMTU, NodeSilent, PortClosed, CertExpired, GroupUnjoined, LinkDown},
		Passed: "Every server is up in link state.",
		Impact: Hurts, Title: "the other nodes see the server as down",
		Explanation: "According to link state, a server is down or has never been heard of. No mail is routed through it."},
	{Code: GroupCutOff, Area: Cluster, Limit: LongestLimit, Causes: []string{HostHidden, NodeSilent, GroupUnjoined, LinkOneWay, LinkDown, ServerDown, Drained},
		Passed: "Every routing group reaches every other.",
		Impact: Hurts, Title: "a routing group is cut off",
		Explanation: "No working route leads from one routing group to another, so the mail between them is queued. " +
			"The check only warns if ending the drain of a connector would restore the route."},
	{Code: NoWayOut, Area: Cluster, Limit: LongestLimit,
		Causes: []string{HostHidden, SmartHostRecovered, NodeSilent, GroupUnjoined, LinkDown, ServerDown, GroupCutOff, Drained},
		Passed: "Every routing group has a route to the Internet.",
		Impact: Hurts, OfWarning: Advice, Title: "no route leads to the Internet",
		Explanation: "A routing group reaches no working connector for the address space `*`. If the organisation has no such " +
			"connector at all, as may be intended for an inside relay, this is only a warning. " +
			"The same holds if ending the drain of a connector would restore the route."},
	{Code: NodesDisagree, Area: Cluster, Limit: LongestLimit, Causes: []string{HostHidden, EtcdUnreachable, DirectoryRefused, NodeSilent, PortClosed,
		PathMTU, LinkDown, ServerDown, GroupUnjoined, DiskSlow}, Passed: "All nodes have the same link state and configuration.",
		Impact: Endangers, Title: "the nodes disagree about routes or the configuration",
		Explanation: "The nodes have had different link state or different revisions of the configuration for several seconds, " +
			"so they may choose different routes."},
	{Code: ConnectorUnused, Area: Cluster, Limit: LongestLimit, Passed: "Every connector can be used.",
		Impact: Advice, Title: "no mail can use a connector",
		Explanation: "No mail can use a connector, because it is disabled, has no bridgehead or leads nowhere, " +
			"or because a routing group at one of its ends has no server."},
	{Code: LoadUneven, Area: Cluster, Limit: LongestLimit, Passed: "Connectors of equal cost share the load.",
		Impact: Advice, Title: "connectors do not share the load",
		Explanation: "One of several connectors of equal cost has carried less than a quarter of its share in the last day."},
	{Code: ValidateOther, Area: Cluster, OfCluster: true, Limit: LongestLimit, Passed: "The other checks of `linkstate validate` pass.",
		Impact: Endangers, Title: "a check of link state fails",
		Explanation: "A check of `postroadctl linkstate validate` fails that has no code of its own."},
	{Code: MailQuarantined, Area: Cluster, Limit: localLimit, Cheap: true, Passed: "No mail is in quarantine.",
		Impact: Hurts, Title: "mail is in quarantine",
		Explanation: "Messages cannot be read or have caused a crash. They stay on the node until an administrator releases or deletes them."},
	{Code: MailFrozen, Area: Cluster, Limit: localLimit, Cheap: true, Passed: "No queue with mail is frozen.",
		Impact: Hurts, Title: "mail is frozen",
		Explanation: "An administrator or a mail rule has frozen mail. Frozen mail does not expire, so the check fails " +
			"when the freeze of a whole queue has kept a message for a day."},
	{Code: ProviderHold, Area: Cluster, Limit: localLimit, Cheap: true,
		Causes: []string{SmartHostRecovered, PasswordFile, SecretExpired, SmartHostName, SmartHost, SmartHostLogin},
		Passed: "No mail is deferred for an account at a provider.",
		Impact: Hurts, Title: "mail for the smart host is deferred",
		Explanation: "A smart host refuses mail because of your account or its quota, refuses one message after another, " +
			"or has deferred all mail for half an hour. Accepted mail of trusted clients does not hide the refusals of other mail. " +
			"The mail is deferred instead of bounced. If authentication fails or a permission is missing, mail fails over " +
			"to a backup connector if there is one, and the finding names it. The check " +
			"only warns if a daily limit in the connector's `limits` defers the mail, or if another bridgehead has taken the mail over. " +
			"It passes while spam can explain the refusals: the host has refused only the content of mail from untrusted clients, " +
			"for less than 16 hours, and at most 100 messages are deferred."},
	linkDegradedCheck,
	spareRefusesCheck,
	busyClientCheck,
	mailFailingCheck,
	{Code: MailStalled, Area: Cluster, Limit: localLimit, Cheap: true, Passed: "No mail has stalled.",
		Causes: []string{HostHidden, SmartHostRecovered, DiskFull, PasswordFile, PortClosed, NodeSilent, NodeRefusesMail, NodeTakesNoMail, Drained,
			LinkDown, ServerDown, GroupCutOff, NoWayOut, Resolver, OutboundPort, SmartHostName, SmartHost, SmartHostTLS, SmartHostLogin, Milter, LMTP,
			MailFolder, NodeNotJoined, ProviderHold, DiskSlow, LinkDegraded, BusyClient},
		Impact: Hurts, Title: "mail has stalled",
		Explanation: "Mail stays queued, and the finding gives the last error of its queue. For your own nodes, mailbox stores and smart hosts, the " +
			"check warns after a minute and fails after 15 minutes. These times also apply to mail that a drained connector keeps queued. " +
			"For other people's mail hosts it warns after an hour and never fails, " +
			"because greylisting and dead domains are normal. The same holds for single messages that a healthy smart host defers. " +
			"A transfer that stalls on large packets (MTU) fails at once. The check " +
			"also warns, after the same times, if nothing has failed but mail is waiting for a reply, a connection or its turn. A transfer " +
			"that moves does not count, and neither does mail that waits for a schedule or for a limit that you have set."},

	{Code: StopEtcd, Area: Cluster, Limit: LongestLimit, Passed: "etcd keeps its quorum without this host.",
		Impact: Endangers, Title: "a stop would cost etcd its quorum",
		Explanation: "With `--may-stop`: etcd loses its quorum if the member on the node's host stops too, " +
			"because the others are too few or do not reach each other. A member is on that host if it " +
			"has the node's name or address. Stopping only the service `postroad` does not affect etcd."},
	{Code: StopRoutes, Area: Cluster, Limit: LongestLimit, Passed: "All other mail keeps a route.",
		Impact: Endangers, Title: "a stop would leave mail without a route",
		Explanation: "With `--may-stop`: the check fails if other nodes would lose their last route to a routing group or an address " +
			"space, or if no other node is up. It warns if the node is the only bridgehead of a connector. " +
			"Another bridgehead counts only if the nodes that would use it can connect to its SMTP port. The check warns if that is unknown."},
	{Code: StopCopies, Area: Cluster, Limit: LongestLimit, Passed: "No other node depends on the second copies that the node keeps.",
		Impact: Endangers, Title: "a stop would leave mail without second copies",
		Explanation: "With `--may-stop`: the check fails if the node keeps the only copies of a node that is away, or is the only keeper " +
			"for a node that requires second copies. It warns if that node only prefers them."},
	{Code: StopMail, Area: Cluster, Limit: LongestLimit, Passed: "No mail is queued on the node without a second copy.",
		Impact: Endangers, Title: "a stop would leave mail queued on the node",
		Explanation: "With `--may-stop`: mail is queued on the node without a second copy. It is safe on the disk, but does not move until the " +
			"node runs again. The check fails until the node is drained, and then warns of the mail that is left."},
	{Code: StopMailboxes, Area: Cluster, Limit: LongestLimit, Passed: "The node has no mailboxes.",
		Impact: Endangers, Title: "a stop would delay the mail for its mailboxes",
		Explanation: "With `--may-stop`: the node is the home server of mailboxes. Their mail is queued on other nodes until it runs again."},
}
