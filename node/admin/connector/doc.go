// Package connector decides the state of each connector. `status`, the console and the maps only put it into words.
//
// It works in two steps. [Flows] runs on the node that is asked, which has the routing table and the recent deliveries of all nodes. It
// writes into doctor's findings where the mail of a failing connector goes, which the alerts quote too.
// [States] runs in the front end, and combines those findings with link state and the queues by one ordered table, which is in causes.go.
//
// The package does no I/O, and reads no clock.
package connector
