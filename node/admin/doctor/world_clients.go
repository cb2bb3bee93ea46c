package doctor

import (
	"fmt"
	"net/netip"

	"github.com/postroad/postroad/store/directory"
)

// NodeAddress is an IP address of another node.
type NodeAddress struct {
	Node string
	IP   netip.Addr
}

// JudgeSharedPort finds the nodes that the lists of clients keep from delivering to a server.
func JudgeSharedPort(conf *directory.Configuration, self directory.Server, nodes []NodeAddress) (found []Finding) {
	all := conf.VirtualServersOf(self.Name)
	chooser, local := directory.NewChooser(all), directory.NodeBinding(self.Spec)
	listening := -1
	for i := range all {
		if chooser.Listens(i, local) {
			listening = i
		}
	}
	for _, n := range nodes {
		f := Finding{Code: SharedPort, Result: Warn}
		switch i, entry := chooser.Choose(local, n.IP); {
		case i < 0 && listening >= 0:
			f.Object = Listener{VirtualServer: all[listening]}.Object()
			f.Text = fmt.Sprintf("%s cannot deliver here from %s, because no virtual server on port %d has that address among its clients.",
				n.Node, n.IP, local.Port())
			f.Cure = "Add a virtual server without clients on that port, or add the address to clients."
		case entry != "" && !directory.TakesNodes(all[i].Spec):
			f.Object = Listener{VirtualServer: all[i]}.Object()
			f.Text = fmt.Sprintf("%s cannot deliver here from %s. The entry %s of clients leads it to this virtual server, where nodes cannot sign in.",
				n.Node, n.IP, entry)
			f.Cure = "Leave the addresses of your nodes out of clients, or let this virtual server offer STARTTLS and AUTH to nodes."
		default:
			continue
		}
		found = append(found, f)
	}
	return found
}
