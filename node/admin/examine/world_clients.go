package examine

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"sync/atomic"

	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/store/directory"
)

// sharedPort asks for the addresses of the other nodes only if a virtual server has clients.
func (w *world) sharedPort(ctx context.Context) []doctor.Finding {
	if !w.conf.ListsClients(w.self.Name) {
		return nil
	}
	others := slices.DeleteFunc(slices.Clone(w.conf.Servers()), func(s directory.Server) bool { return s.Name == w.self.Name })
	nodes := make([][]directory.NodeAddress, len(others))
	var unanswered atomic.Bool
	each(others, func(i int, s directory.Server) {
		host, _, _ := net.SplitHostPort(directory.SMTPAddress(s.Spec))
		addresses, err := w.lookUp(ctx, host)
		if e, ok := errors.AsType[*net.DNSError](err); ok && !e.IsNotFound { // other checks report a name without an address
			unanswered.Store(true)
		}
		for _, a := range addresses {
			if ip, err := netip.ParseAddr(a); err == nil {
				nodes[i] = append(nodes[i], directory.NodeAddress{Node: s.Name, IP: ip})
			}
		}
	})
	found := doctor.JudgeSharedPort(w.conf, w.self, slices.Concat(nodes...))
	if unanswered.Load() {
		found = append(found, doctor.Undecided(doctor.SharedPort, "DNS gave no answer about the addresses of the other nodes."))
	}
	return found
}
