// Package secondcopy keeps copies of queued messages on a second node, which delivers them if the first node is lost.
// The settings say, by virtual server, which mail gets a copy. Package custody makes the decisions; this package adds
// the gRPC streams, disks and clocks.
//
// The owner accepted a message, and a keeper stores its copy; every node has both roles. In a takeover the keeper turns
// the copy into its own message, and the owner later relinquishes (deletes) the original. The core of each role is its
// state machine from package custody. Orders are the administrator's standing actions on queues (the spool's control
// record), which keepers store too. A note is a key-value record in a spool, here of a takeover.
//
// A keeper begins each stream with a list of its copies and takeovers. Progress is a message's delivery state. News
// tells a keeper what has become of copied messages. A child is a message, such as a bounce, that delivering another
// creates. A mark is a position in the write history of the owner's spool. If that spool has passed (contains) a copy's
// mark but lacks the message, the message was finished, not lost.
//
//	both    runner.go is the entry point, status.go reports the state, wire.go has the gRPC settings and conversions,
//	        moving.go tells a slow line from a silent peer
//	owner   store.go intercepts writes to the spool, settings.go reads the settings, owner.go tracks the keepers,
//	        call.go keeps a stream open to each keeper, request.go builds the requests,
//	        handover.go gives the mail of a node that leaves to its keepers, and failed.go its failed mail
//	keeper  serve.go answers requests, keeper.go stores the copies in a separate copy spool,
//	        takeover.go turns copies into messages, orphans.go finds mail of absent owners for administrators
//
// # Crash recovery
//
//	crash of  between                            leaves                    recovery
//	owner     storing and copying                no copy, and no 250       no keeper lists the message, so it is copied
//	owner     finishing and telling the keeper   a stale copy              the list shows a finished message: the copy is dropped
//	keeper    storing and answering              possibly two copies       both are listed, and one is dropped
//	keeper    taking over and deleting the copy  message, copy and a note  startup deletes copies that have a takeover note
//	owner     relinquishing and confirming it    the keeper's note         the takeover is listed and confirmed again
//
// # Locks
//
// An ownerState is a keeper's record of one owner. owner.mu is independent of the other locks, which are taken in this
// order: ownerState.stream, ownerState.disk, keeper.mu. No code waits for the disk while it holds owner.mu or
// keeper.mu.
package secondcopy
