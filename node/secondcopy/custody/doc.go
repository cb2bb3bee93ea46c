// Package custody decides which node holds the second copy of a message, and when the copy is dropped or taken
// over. It has no I/O, locks or clock: package secondcopy reports events to it and carries out its decisions.
// Most methods are therefore named after the event that they record, such as Connected or Finished.
//
// # Terms
//
// The owner of a message is the node that accepted it and delivers it. A keeper is another node, which stores a copy
// and does not deliver it. In a takeover the keeper turns the copy into a message of its own, and the owner later
// relinquishes (deletes) the original. Every node plays both roles: it has one [Owner], and one [Keeper] for each node
// whose copies it stores.
//
// The progress of a message is its delivery state, and a digest is a hash of the progress. [News] tells a keeper to
// update, drop or take over a copy, or that the original was relinquished.
//
// A [Mark] is a position in the write history of the owner's spool, and is stored with each copy. The spool has passed
// a mark if it contains the writes up to that position, which a new or rolled-back spool does not.
//
// A step in delivering a message may create other messages, its children, such as bounces and mail to lists. The
// keeper is not told of that step until the children have copies, so a takeover repeats the step and loses no child.
//
// # The list
//
// The owner opens a stream to each keeper, and the keeper begins by listing its copies and takeovers. The list
// settles every difference, so requests that are lost with a stream or a process need no record:
//
//	the keeper has    the owner's spool                                result
//	a copy            has the message                                  the copy stays and is updated
//	a copy            lacks it, and has passed the copy's mark         the message was finished: the copy is dropped
//	a copy            lacks it, and has not passed the mark            the disk is new or was rolled back: takeover
//	taken it over     has the message                                  the owner relinquishes the message
//	nothing           has the message                                  the message is copied
//
// # Reasons
//
//   - A record of each finished message would cost a write, and would miss a disk that was rolled back. Marks do neither.
//   - Copies are read from the owner's spool, so that new mail, bounces and late copies share one path.
//   - Copies have their own spool, which keeps them out of the ledger and the queues. A copy is verified when it is needed.
//   - An owner uses one keeper at a time, so that simultaneous copies share a request and a sync.
//   - A takeover needs no vote, because mail must flow without etcd, and a duplicate is better than a loss.
//   - Copies are on by default, so a keeper that cannot be reached pauses delivery only until the first attempt has failed.
//
// # Files
//
//	owner.go     the owner's messages: which need a copy, and which keeper holds each copy
//	partner.go   the owner's record of each keeper: its stream, its speed, and the choice among the keepers
//	children.go  the rule that news of a message waits until its children have copies
//	news.go      the batches of news that the owner sends
//	handover.go  the takeover that an owner asks for when it leaves
//	receipts.go  the detection of an owner that was rolled back together with its memory
//	keeper.go    the keeper's side: its copies, and when it takes them over
//	fifo.go      a queue of message IDs
//	gate.go      a queue of message IDs that holds back the parents of uncopied children
package custody
