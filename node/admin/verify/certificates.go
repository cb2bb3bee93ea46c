package verify

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/postroad/postroad/internal/phrase"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
)

// Uses of a certificate, as in nodev1.CertificateInUse.
const (
	UseNode          = "node"
	UseAuthority     = "authority"
	UseEtcdClient    = "etcd client"
	UseEtcdAuthority = "etcd authority"
)

// How long before its end a certificate is warned of. An authority takes longer to replace,
// because every host needs new files twice.
const (
	WarnOfCertificate = 30 * day
	WarnOfAuthority   = 90 * day

	day = 24 * time.Hour
)

const (
	renewCure  = "issue it again with `postroad ca issue` and copy the certificate and its key over the old files; no restart is needed"
	memberCure = "issue it again for the same host (`postroad ca issue --host`, unless etcd has an authority of " +
		"its own) and copy the certificate and its key over the old files; no restart is needed"
	authorityCure = "replace it with `postroadctl ca replace` before it expires; " +
		"after that, make a new authority with `postroad ca init`, add it to the CA file on every host, then issue all certificates again"
	etcdFilesCure = "get a new one from the authority of etcd and copy it over the old file; no restart is needed"
)

// Certificates checks the certificates of nodes, of their authority and of etcd. It fails for
// those that have expired, and warns of those that will soon. A node or member that does not
// answer counts if the reason is its expired certificate.
func Certificates(nodes []*nodev1.StatusResponse, missing map[string]string, members []*directoryv1.Member, now time.Time) Check {
	var e expiries
	adopted := hasIssuer(nodes)
	for _, n := range nodes {
		for _, c := range n.GetCertificates() {
			e.ofNode(n.GetName(), c, n.GetRenewal(), now)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(missing)) {
		e.ofSilent(name, missing[name], cureOf(adopted, renewCure))
	}
	for _, m := range members {
		name := memberName(m)
		ends := m.GetCertificateExpiresUnixMs()
		e.ofSilent(name, m.GetError(), cureOf(adopted, memberCure))
		e.ofDate(name, "its certificate", ends, WarnAhead(m.GetRenewal(), time.UnixMilli(ends)), cureOf(m.GetRenewal().GetIssuer() != "", memberCure), now)
	}
	return Check{Name: CertificatesValid, Failures: details(e.expired.lines()), Warnings: details(e.soon.lines())}
}

// expiries collects what is wrong with certificates today, and what will be.
type expiries struct{ expired, soon findings }

func (e *expiries) ofNode(node string, c *nodev1.CertificateInUse, r *directoryv1.Renewal, now time.Time) {
	what := "its certificate"
	ahead := WarnOfCertificate
	cure := renewCure
	switch c.GetUse() {
	case UseNode:
		ahead = WarnAhead(r, time.UnixMilli(c.GetExpiresUnixMs()))
		cure = cureOf(r.GetIssuer() != "", cure)
	case UseAuthority:
		what = "the certificate of the cluster's authority"
		ahead = WarnOfAuthority
		cure = authorityCure
	case UseEtcdClient:
		what = "its certificate for etcd"
		cure = etcdFilesCure
	case UseEtcdAuthority:
		what = "the certificate of etcd's authority"
		ahead = WarnOfAuthority
		cure = etcdFilesCure
	}
	e.ofDate(node, what+" ("+c.GetFile()+")", c.GetExpiresUnixMs(), ahead, cure, now)
	if why := c.GetFault(); why != "" {
		e.soon.add(node, "cannot use its new files and keeps the earlier certificates until it stops: "+why)
	}
}

func (e *expiries) ofDate(holder, what string, unixMs int64, ahead time.Duration, cure string, now time.Time) {
	ends := time.UnixMilli(unixMs)
	date := ends.UTC().Format("2006-01-02 at 15:04 UTC")
	switch {
	case unixMs == 0:
	case now.After(ends):
		e.expired.add(holder, fmt.Sprintf("%s expired on %s, so new connections fail; %s", what, date, cure))
	case ends.Sub(now) < ahead:
		e.soon.add(holder, fmt.Sprintf("%s expires on %s; %s", what, date, cure))
	}
}

func (e *expiries) ofSilent(holder, reason, cure string) {
	if phrase.FaultOf(reason) == phrase.FaultPeerExpired {
		e.expired.add(holder, reason+"; "+cure)
	}
}

// findings joins the holders of which the same is said, as all nodes have the same authority.
type findings []finding

type finding struct {
	holders []string
	text    string
}

func (f *findings) add(holder, text string) {
	i := slices.IndexFunc(*f, func(o finding) bool { return o.text == text })
	if i < 0 {
		i = len(*f)
		*f = append(*f, finding{text: text})
	}
	(*f)[i].holders = append((*f)[i].holders, holder)
}

func (f findings) lines() (all []string) {
	for _, o := range f {
		all = append(all, strings.Join(o.holders, ", ")+": "+o.text)
	}
	return all
}
