package doctor

import "github.com/postroad/postroad/store/directory"

// JudgeSharedPort finds the nodes that the lists of clients keep from delivering to a server. Unlike
// `postroadctl check`, it also has the addresses that DNS gives for nodes.
func JudgeSharedPort(conf *directory.Configuration, self directory.Server, nodes []directory.NodeAddress) []Finding {
	return fromDirectory(conf.ShutOutNodes(self, nodes))
}
