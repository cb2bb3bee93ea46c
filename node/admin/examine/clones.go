package examine

import (
	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/store/directory"
)

func (n *Node) clones() (found []doctor.Finding) {
	for _, c := range n.Stages.Links.Clones() {
		if s, ok := n.Stages.Catalog.Config().ServerByGUID(directory.GUID(c.Server)); ok {
			found = append(found, doctor.Cloned(s.Name, c.Older.String(), c.Newer.String()))
		}
	}
	return found
}
