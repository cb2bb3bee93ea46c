// Package simulate tells what a configuration would do with a message. It sends nothing.
//
// The decisions come from the code of a node. The SMTP engine and the session of a virtual server
// answer the client ([vserver.Rehearse]), the categorizer resolves the recipients, and the routing
// table of each server on the way chooses the next hop. Servers and connectors work unless [Options.Links] says otherwise.
// postroadctl does not link the queues, so rules.go goes through the rules for queued mail itself,
// with the filters and records that the node uses.
//
// A [Cluster] is not safe for concurrent use.
package simulate
