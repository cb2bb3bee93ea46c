// Package route tells the queues where mail goes next. Package routing makes that decision in terms of servers and
// connectors. This package holds the current routing table, and turns each decision into a [mail.Hop], which has the
// hosts, ports and options that delivery needs.
//
// # Terms
//
// A routing group is a set of servers that reach each other directly. A connector is a one-way route out of a routing
// group: a routing group connector leads to another group, an SMTP connector to the Internet or to smart hosts, and a
// foreign connector to a gateway. The bridgeheads of a connector are the servers that send over it, and the other servers
// hand its mail to a bridgehead. An address space is a pattern for the outside addresses that a connector takes.
//
// A virtual server is an SMTP listener, and also holds the settings with which its server sends. Mail that needs no
// connector leaves by those settings. The directory is the cluster's configuration. Link state is the nodes' shared
// knowledge of which servers and connectors work. The topology combines the two, and the routing table is built from it.
//
// # Snapshots
//
// [Route.Update] replaces the table, the topology and the configuration together, as one immutable snapshot, so lookups
// need no lock. An update touches no message. Subscribers are notified, and the queues then ask for their hops again.
//
// # Files
//
//	route.go       Route, its snapshot, and the main lookup [Route.Hop]
//	permit.go      the exits that mail may take
//	hop.go         the translation of a decision into a hop, and the hops for probes
//	outbound.go    the options of a hop, from the virtual server and the connector
//	gate.go        the schedules of connectors
//	drain.go       mail that the drain of a connector leaves without a route
//	handover.go    mail that a smart host refuses from one bridgehead and may accept from another
//	inside.go      the next server for a server that has only hashes of the recipients
//	unresolved.go  the hop for recipients that the directory does not know
//	via.go         the hop to a host that an administrator or a rule has named
//	turn.go        the fetching of mail from a provider
//
// The remaining files serve administrators and do not affect delivery:
//
//	explain.go     the reasons for a decision
//	show.go        the topology by names
//	exits.go       the ways by which mail leaves this server
//	sending.go     the settings with which any server would send
//	space.go       the address space under which a destination is counted
//	outlook*.go    the routes of a failing connector's mail, and the default route
//	suppose.go     hypothetical changes of the topology
//	history.go     the effect of each new table
//	triggers.go    the causes of each new table
//
// Package live, in the folder below, calls [Route.Update] in a running node.
package route
