// Package handover makes history outlive a host. It remembers the hosts that have left the organisation,
// copies the history of a leaving host to an heir, and decides which copy a report counts.
//
// Nothing of this is in etcd. Each node notes in its [Book] when a Server leaves its configuration, whichever
// command or version has deleted it. A report first asks all nodes for their books, and draws a [Survey]. The heir of
// a host is therefore a node that has the files now, and never one that once had them.
//
// A handover only copies. An interrupted, repeated or abandoned removal may leave several copies of a history, even
// beside its living host, and the survey counts exactly one of them. A history is identified by the host's name and a
// random ID of its data folder. The GUID of the Server would not do, because a pod gets the same one with a new volume.
//
// The heir fetches the files, so it knows their source by its certificate. Each source writes into folders of its
// own, and cannot replace the files of another. A server in the perimeter is believed only about its own history.
package handover
