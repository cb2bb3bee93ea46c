package examine

import (
	"context"
	"os"
	"os/user"
	"path/filepath"

	"github.com/postroad/postroad/node/admin/doctor"
)

// memberKey tries to open the key of this host's member of etcd. A host without the member's user,
// such as a container, runs both services as one user on purpose.
func (h Host) memberKey(context.Context) []doctor.Finding {
	if _, err := user.Lookup("postroad-etcd"); err != nil || UserName() != "postroad" {
		return []doctor.Finding{doctor.Skipped(doctor.EtcdKeyShared, "The services of this host do not run as the users of the package.")}
	}
	path := filepath.Join(filepath.Dir(h.TLS.Key), "etcd.key")
	f, err := os.Open(path)
	if err != nil {
		return nil
	}
	f.Close()
	return []doctor.Finding{{Code: doctor.EtcdKeyShared, Result: doctor.Warn, Object: path,
		Text:  "The node can read the key of this host's member of etcd, so a compromised node could act as that member.",
		Cure:  "Restart the member, which gives its files to the user postroad-etcd. If the host has no member any more, delete the key.",
		Paste: "systemctl restart postroad-etcd"}}
}
