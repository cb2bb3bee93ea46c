package node

// Waiting returns the number of messages in the spool, also after the node has stopped. known is false
// until the spool has been opened and counted.
func (n *Node) Waiting() (messages int64, known bool) {
	if s := n.spool.Load(); s != nil {
		return s.Count()
	}
	return 0, false
}
