package setup

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/postroad/postroad/node/cluster/issuer"
)

// place is where the keys and certificates of this host go.
func (h *Host) place(member bool) issuer.Place {
	at := issuer.Place{Node: h.identity("node"), NodeData: h.data()}
	if member {
		at.Member, at.MemberData = h.identity("etcd"), h.etcdData()
	}
	return at
}

// handOverCertificates lets the services read their keys, and write the folders in which they renew them.
func (h *Host) handOverCertificates(member bool) error {
	at := h.place(member)
	err := errors.Join(h.share(at.Node.CA, at.Node.Cert, at.Node.Key), h.handOver(h.data(), "trust"))
	if exists(filepath.Join(h.data(), "issuer")) {
		err = errors.Join(err, h.handOver(h.data(), "issuer"))
	}
	if member {
		err = errors.Join(err, h.share(at.Member.Cert), h.handOver(h.etcdData(), "trust"))
		if os.Geteuid() == 0 {
			err = errors.Join(err, h.giveMemberKey(h.userOf(h.etcdData()).gid))
		}
	}
	return err
}
