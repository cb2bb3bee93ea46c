package examine

import (
	"context"
	"errors"
	"net"
	"os"
	"slices"
	"sync"

	"github.com/postroad/postroad/internal/container"
	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/store/directory"
)

// lookupsAtOnce spares the name server in a large organisation.
const lookupsAtOnce = 16

// names looks the servers up as a new host would, without the addresses that this node remembers.
// A name server that stays silent says nothing about a name, and has a check of its own.
func (n *Node) names(ctx context.Context) []doctor.Finding {
	conf := n.Stages.Catalog.Config()
	servers := conf.Servers()
	m := n.Operator.Topology()
	found := make([]doctor.Finding, len(servers))
	var lookups sync.WaitGroup
	slots := make(chan struct{}, lookupsAtOnce)
	for i, s := range servers {
		host, _, _ := net.SplitHostPort(directory.AdminAddress(s.Spec))
		forwarded := conf.Forwards() && s.Name != n.Host.Name && !doctor.HandsMailTo(m, n.Host.Name, s.Name) // Its neighbours look it up.
		if forwarded || net.ParseIP(host) != nil {
			continue
		}
		slots <- struct{}{}
		lookups.Go(func() {
			defer func() { <-slots }()
			if len(servers) == 1 && host == os.Getenv(container.OwnNameVariable) {
				return // a container reaches itself without DNS, and no other host looks for it
			}
			_, err := net.DefaultResolver.LookupHost(ctx, host)
			if failure, ok := errors.AsType[*net.DNSError](err); ok && !failure.IsTimeout && ctx.Err() == nil {
				found[i] = doctor.Unresolved(s.Name, host)
			} else if err != nil {
				found[i] = doctor.Finding{Code: doctor.NameUnresolved, Result: doctor.Skip, Undecided: true, Object: directory.KindServer + "/" + s.Name,
					Text: "DNS gave no answer in time."}
			}
		})
	}
	lookups.Wait()
	return slices.DeleteFunc(found, func(f doctor.Finding) bool { return f.Code == "" })
}

// oldCertificate leaves out a certificate that was issued by hand, whose names are the administrator's choice.
func (n *Node) oldCertificate() []doctor.Finding {
	self, known := n.Stages.Catalog.Config().Server(n.Host.Name)
	own := n.Stages.Identity.Chain()[0]
	if !known || n.Stages.Identity.SignedBy() == nil || len(own.DNSNames) == 0 || own.VerifyHostname(self.Spec.GetFqdn()) == nil {
		return nil
	}
	return []doctor.Finding{doctor.OldCertificate(self.Name, self.Spec.GetFqdn(), own.DNSNames)}
}
