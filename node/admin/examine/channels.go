package examine

import (
	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/store/directory"
)

func (n *Node) channels() []doctor.Finding {
	conf := n.Stages.Catalog.Config()
	self, _ := conf.Server(n.Host.Name)
	return append(doctor.HasChannel(conf, directory.IsLoopback(directory.SMTPAddress(self.Spec))), doctor.Channels(n.Stages.Channels.Results())...)
}
