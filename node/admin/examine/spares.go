package examine

import (
	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/node/mail"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
	"github.com/postroad/postroad/store/directory"
)

func (n *Node) spares(m *topologyv1.ShowResponse) []doctor.Finding {
	var spares []doctor.RefusingSpare
	for _, s := range n.Stages.Queues.RefusingSpares() {
		around, _ := n.Stages.Catalog.Config().ConnectorName(directory.GUID(s.Around))
		spares = append(spares, doctor.RefusingSpare{Connector: s.Connector, Around: around, LaterHost: s.Around.IsZero() || s.Around == mail.NoDetour(),
			NextHop: s.NextHop, Reply: s.Reply, At: s.At, Refused: s.Refused})
		if n.keepsOutsideSender(s.Connector, s.Sender) {
			spares[len(spares)-1].Sender = s.Sender.String()
		}
	}
	return doctor.RefusingSpares(n.Host.Name, spares, m)
}
