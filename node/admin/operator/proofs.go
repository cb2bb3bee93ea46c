package operator

import (
	"context"
	"strings"
	"time"

	"github.com/postroad/postroad/node/border/dane"
	"github.com/postroad/postroad/node/inbound/vserver"
	"github.com/postroad/postroad/node/mail"
	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

// inspect adds which proof each host needs and has. It takes two thirds of the caller's time at
// most, so that a silent host does not cost the answer about the others.
func (tp *topology) inspect(ctx context.Context, m *topologyv1.ResolveResponse, by mail.GUID, hosts []mail.Host) {
	within := time.Minute
	if end, ok := ctx.Deadline(); ok {
		within = time.Until(end) / 3 * 2
	}
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	found, warning := tp.stages.Proofs.Inspect(ctx, tp.stages.Agent, by, m.GetDomain(), hosts)
	m.Warning = warning
	for _, in := range found {
		proof := &topologyv1.HostProof{Address: in.Address, Needs: in.Needs, Has: in.Has, Detail: in.Detail}
		if !in.Status.IsZero() {
			proof.Status = in.Status.String()
		}
		for _, h := range m.GetHosts() {
			if h.GetName() == in.Host {
				h.Proofs = append(h.Proofs, proof)
				break
			}
		}
	}
}

// addTLS adds to the status of a virtual server what it shows to strangers, and whether DANE
// can work for what it sends.
func (op *Operator) addTLS(s *nodev1.ObjectStatus) {
	fqdn, list := op.stages.Servers.Presented(s.GetName())
	s.Fqdn = fqdn
	for _, c := range list {
		s.Certificates = append(s.Certificates, &nodev1.Certificate{File: c.File, Names: c.Leaf.DNSNames, Tlsa: dane.RecordFor(c.Leaf).String(), Acme: c.ACME})
	}
	conf := op.stages.Catalog.Config()
	v, _ := conf.VirtualServerOn(s.GetNode(), s.GetName())
	for _, name := range conf.ACMENames(v.Spec) {
		if c, _ := op.stages.ACME.Certificate(name); c == nil {
			s.AwaitedCertificates = append(s.AwaitedCertificates, name)
		}
	}
	if fault := op.stages.Proofs.Fault(s.GetName()); fault != "" {
		s.Reason = strings.TrimPrefix(s.GetReason()+"; "+fault, "; ")
		if s.GetState() == vserver.StateRunning {
			s.State = vserver.StateDegraded
		}
	}
}
