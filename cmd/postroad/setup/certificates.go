package setup

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/postroad/postroad/node/authority/issuer"
	"github.com/postroad/postroad/node/authority/trust"
)

// place is where the keys and certificates of this host go.
func (h *Host) place(member bool) issuer.Place {
	at := issuer.Place{Node: h.identity("node"), NodeData: h.data()}
	if member {
		at.Member = h.identity("etcd")
		at.MemberData = h.etcdData()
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

func (h *Host) nodeIdentity() (*trust.Identity, error) {
	return trust.Open(h.identity("node"), trust.Folder(h.data()))
}

// checkWithdrawn refuses a host that was removed, because its keys are never accepted again.
func (h *Host) checkWithdrawn() error {
	if id, err := h.nodeIdentity(); err == nil && id.OwnWithdrawal() != nil {
		return fmt.Errorf("this host was removed from its organisation, and its keys are withdrawn. %s", h.anew())
	}
	return nil
}

// certifiedName returns the host's name in DNS as the node's certificate has it, or "".
func (h *Host) certifiedName() string {
	id, err := h.nodeIdentity()
	if err != nil {
		return ""
	}
	return cmp.Or(id.Certificate().Leaf.DNSNames...)
}
