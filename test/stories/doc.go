// Package stories records what a relay does when its smart hosts are slow or fail. It has only tests. They run the real pipeline in
// simulated time against SMTP hosts in memory, and see only what those hosts and an administrator can see.
//
// A story is a file in testdata. Its indented lines are the transcript, which `go test ./test/stories -update` writes. A transcript
// records faults too, so read each difference against the comment at the top of its story.
//
// A story begins with its settings. FIELDS are YAML, in which $password and $oauth stand for valid credentials.
//
//	organization FIELDS
//	node NAME                another node in the routing group of the first one, "relay"
//	site NAME                a node in another routing group, which also gets the connector of this name
//	mx HOST...               the MX hosts of all domains
//	dns NAME HOST...         the hosts behind a name; otherwise gw.example leads to the host gw
//	diagnosis                the nodes also run their admin API and their checks, and send alerts to a channel
//	reviews                  each later change is reviewed, and the transcript has the warnings about queued mail
//
// These settings may also change later. Several on one line, joined by &, are one change.
//
//	connector NAME FIELDS    an SMTP connector. By default it serves all domains, and costs more than those before it.
//	rule NAME FIELDS         a mail rule
//	delete connector NAME | delete rule NAME
//	drain CONNECTOR | undrain CONNECTOR
//	drain the office | undrain the office    the routing group of the first node
//	virtual-server FIELDS    more settings for the virtual server of each node
//	relay.only on | off
//
// Then things happen:
//
//	mail [N every TIME] [from ADDRESS] [to ADDRESS,...] [at NODE] [large] [urgent]
//	                         the messages are m1, m2 and so on, by default to m1@example.net and so on
//	reports                  later messages ask for bounces and delay notices
//	client N                 further mail comes from the address 198.51.100.N
//	wait [up to] TIME        "up to" ends early when all mail has arrived or bounced
//	host HOST at STAGE [for TEXT] [once | every N] waits TIME | hangs | [accepts and] disconnects | replies REPLY
//	host HOST stops          it closes its connections and refuses new ones
//	host HOST recovers       it forgets its rules and sends the replies that hang
//	host HOST offers no TLS | an untrusted certificate | a good certificate
//	                         to new connections. The transcript then says which TLS each accepted message had.
//	graph replies STATUS CODE [and sends] [retry-after SECONDS] [always]    by default for one call
//	graph denies | permits | recovers
//	stop NODE
//	restart [NODE]           by default the first node. It also starts a stopped node.
//	secret expires | works
//	password WORD            is written into the password file
//	status [in full]         prints the level, the headline and the findings of `postroadctl status`; it needs diagnosis
//	queue retry              this and the next four act on all running nodes
//	queue redirect connector:NAME | HOST:PORT | auto [FILTER]
//	queue freeze | thaw      the queues that have mail now
//	message freeze [FILTER] | message thaw
//	message resend           all failed mail
//	fixes                    prints the advice for held mail
//
// The stages are connect, greeting, EHLO, AUTH, MAIL, RCPT and dot. A rule with "for" applies if the node's name, the password, the
// sender or a recipient contains the text. The last rule that applies wins. By default, hosts offer STARTTLS and AUTH
// only on port 587.
//
// Lines with "* alert" are alarms of the queues. Lines with "channel:" are the alerts that an administrator gets. Diagnosis leaves out
// the checks of the machine, of DNS, of etcd and of backups: see isSimulated. Its transcripts have only the replies about mail.
//
// Times in a transcript are seconds since the start. Events of one kind share a line until the next command or change of state.
// The connections have no TCP_INFO, so all that is written counts as acknowledged, and packet loss cannot be told here.
//
// TestHealthyHostsKeepTheirMail draws hosts and traffic at random on the same rig. The flags -seeds and -days make it longer.
// TestMailTriesItsExitsInOrder draws stories, and compares them with a model of the failover rule. Its flag is -scenarios.
// TestReportsTellEachSenderTheTruth draws recipients, NOTIFY, limits, long replies, two tenants and crashes, and reads the reports that
// the hosts get. Its flag is -mailings.
// TestContentArrivesAsItWasWritten draws line ends, long lines and MIME parts for every entrance. Its flag is -letters.
// TestStatusAndAlertsAgreeWithTheMail draws longer incidents, and judges `status` and the alerts by what the hosts have seen. Its flags
// are -incidents and -first-incident. A failure prints the incident as a story.
// TestMailTakesOnlyPermittedExits draws episodes with outages, backlogs, changes of connectors and rules, drains, an administrator's
// commands, restarts and two sites. By the hosts' own logs, mail takes only permitted exits, has the TLS that is demanded, and arrives
// once such an exit works, and the review has announced the queued mail that a change moves. Its flags are -episodes and
// -first-episode. A failure prints the episode as a story, which -shrink=KIND cuts down to one kind of breach.
// TestScreensAgreeWithTheMail plays such episodes with diagnosis, and then a workday with few or many recipients, dead addresses or
// untrusted mail. It compares `status`, the console and the alerts with each other and with the hosts' logs. Its flags are -screens and
// -first-episode.
// TestPredictionsComeTrue draws recipients, groups, rules, rewriting, checks and connectors for three nodes, and compares `route explain`
// and package simulate with what the nodes do. Its flag is -organisations.
// TestTrafficReportsEqualTheHostsRecords draws failover, deferrals, restarts and takeovers, and compares the tables of `top` with the
// hosts' logs. Its flag is -audits.
package stories
