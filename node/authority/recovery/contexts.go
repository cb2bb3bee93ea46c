package recovery

import (
	"crypto/x509"
	"slices"
	"time"

	"github.com/postroad/postroad/node/authority/trust"
)

// HostContext says that `postroad init` or `postroad recover` has saved an administrator's context on
// the host of a Server.
type HostContext struct {
	Server string `json:"server"`
	Admin  string `json:"admin"`
	// Issued is when the context got its first certificate. It may have been renewed since.
	Issued time.Time `json:"issued"`
}

// WithContext returns an escrow that also names a context, in place of an earlier one of that administrator on that host.
func (e *Escrow) WithContext(ca *trust.Authority, c HostContext) (*Escrow, error) {
	next := *e
	next.Serial++
	next.Contexts = slices.DeleteFunc(slices.Clone(e.Contexts), func(old HostContext) bool { return old.Server == c.Server && old.Admin == c.Admin })
	next.Contexts = append(next.Contexts, c)
	return &next, next.sign(ca)
}

// HostContexts returns the contexts on hosts that a record does not withdraw.
func (b *Backup) HostContexts(known trust.Record) []HostContext {
	all := slices.Concat(b.firstContext(), b.Escrow.Contexts)
	return slices.DeleteFunc(all, func(c HostContext) bool { return known.WithdrawsHolder(trust.RoleAdmin, c.Admin, c.Issued) })
}

// initTakes bounds the time in which `postroad init` signs the host authority and then the first administrator.
const initTakes = time.Minute

// firstContext finds the context of `postroad init` by the time of its certificate, for an escrow that
// an earlier version has written. It returns at most one.
func (b *Backup) firstContext() []HostContext {
	authorities := parseAll(b.Record.Authorities)
	admins := slices.DeleteFunc(parseAll(b.Escrow.Issued), func(c *x509.Certificate) bool {
		name, _ := trust.NameOf(c)
		return name.Role != trust.RoleAdmin
	})
	if len(authorities) == 0 || len(admins) == 0 {
		return nil
	}
	host, _ := trust.NameOf(authorities[0])
	named := slices.ContainsFunc(b.Escrow.Contexts, func(c HostContext) bool { return c.Server == host.Name })
	oldest := slices.MinFunc(admins, func(a, b *x509.Certificate) int { return a.NotBefore.Compare(b.NotBefore) })
	after := oldest.NotBefore.Sub(authorities[0].NotBefore)
	if named || host.Role != trust.RoleIssuer || after < 0 || after > initTakes {
		return nil
	}
	admin, _ := trust.NameOf(oldest)
	return []HostContext{{Server: host.Name, Admin: admin.Name, Issued: trust.IssuedAt(oldest)}}
}
