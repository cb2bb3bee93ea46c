package examine

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/postroad/postroad/node/admin/doctor"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

func (n *Node) caKey(m *topologyv1.ShowResponse) []doctor.Finding {
	self, _ := n.Stages.Catalog.Config().Server(n.Host.Name)
	at := findCAKey(n.Host.TLS.CA, func(path string) error { _, err := os.Stat(path); return err })
	at.Host = self.Spec.GetFqdn()
	return doctor.CAKey(at, m)
}

// findCAKey looks where `postroad init` and `postroad ca` put the key. The folder of init is closed
// to the node's user, so its presence has to stand for the key.
func findCAKey(caFile string, stat func(path string) error) doctor.CAKeyPlace {
	beside, err := filepath.Abs(filepath.Dir(caFile))
	if err != nil {
		return doctor.CAKeyPlace{}
	}
	folder := filepath.Join(beside, "ca")
	switch err := stat(filepath.Join(folder, "ca.key")); {
	case err == nil:
		return doctor.CAKeyPlace{Path: folder}
	case errors.Is(err, fs.ErrPermission) && stat(folder) == nil:
		return doctor.CAKeyPlace{Path: folder, Closed: true}
	}
	if key := filepath.Join(beside, "ca.key"); stat(key) == nil {
		return doctor.CAKeyPlace{Path: key}
	}
	return doctor.CAKeyPlace{}
}
