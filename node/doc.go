// Package node is one node: New reads what it was given, Run boots it in a fixed
// order of named events, runs until it is told to stop, and takes everything
// down in the opposite order, so that nothing that still works loses what it
// works with.
//
// The boot, each event only after the ones before:
//
//	spool          the folder is opened and locked; a crash is repaired
//	catalog        yesterday's configuration can be read
//	tracking       events can be kept
//	directory      etcd is followed, whether it answers or not
//	configuration  the catalog knows this server, and has had a moment to catch up
//	link state     yesterday's table is restored
//	routing        the first table is built
//	queues         what the spool holds moves on
//	admin          the admin API and the console have their ports
//	smtp           virtual servers listen
//	ready
//
// Before the event smtp, only the port for metrics and health answers. Link state, the admin API, the
// console, doctor and notices all begin with that event, so nobody meets a node that is half made.
//
// A fault of node.yaml or of the data folder ends the boot. A fault of a stored object never does, because only a
// running node can correct it. The faulty part stays closed and is retried, and doctor reports it.
//
// Everything a stage does for a message is wired in package pipeline.
package node
