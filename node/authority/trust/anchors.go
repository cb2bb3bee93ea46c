package trust

import (
	"bytes"
	"crypto/x509"
	"fmt"
	"slices"
	"time"

	"github.com/postroad/postroad/internal/phrase"
)

// anchors are the authorities that a holder trusts, made from its CA file and its record. They
// never change, so they need no lock.
//
// Host authorities and successors are anchors of their own, and this file checks the root's
// signature on them. crypto/x509 would refuse it, because older roots have a path length of 0.
type anchors struct {
	configured []*x509.Certificate // the CA file
	record     Record

	roots     []*x509.Certificate // the CA file and its successors, also if withdrawn
	hosts     []*x509.Certificate // host authorities, the oldest first, also if withdrawn
	withdrawn map[subject]Withdrawal
	retired   map[string]Withdrawal // by the subject key ID of an authority
}

func newAnchors(configured []*x509.Certificate, r Record) *anchors {
	a := &anchors{configured: configured, record: r, roots: slices.Clone(configured),
		withdrawn: make(map[subject]Withdrawal, len(r.Withdrawn)), retired: map[string]Withdrawal{}}
	for _, w := range r.Withdrawn {
		a.withdrawn[w.subject()] = w
	}
	// A successor that the holder has once accepted outlives the root that signed it.
	successors, hosts := signedBy(configured, parseAll(r.Authorities))
	a.roots = append(a.roots, successors...)
	a.hosts = hosts
	for _, c := range slices.Concat(a.roots, a.hosts) {
		w, gone := a.withdrawn[subject{key: KeyOf(c)}]
		if !gone && roleOf(c) == RoleIssuer {
			w, gone = a.retired[string(c.AuthorityKeyId)]
		}
		if gone && len(c.SubjectKeyId) > 0 {
			a.retired[string(c.SubjectKeyId)] = w
		}
	}
	return a
}

func parseAll(ders [][]byte) (certs []*x509.Certificate) {
	for _, der := range ders {
		if c, err := x509.ParseCertificate(der); err == nil {
			certs = append(certs, c)
		}
	}
	return certs
}

// roleOf returns the role in a certificate, or "" if it has none.
func roleOf(c *x509.Certificate) Role {
	n, _ := NameOf(c)
	return n.Role
}

// signedBy picks the successors and the host authorities that one of the roots has signed, or a
// successor of theirs.
func signedBy(roots, candidates []*x509.Certificate) (successors, hosts []*x509.Certificate) {
	signed := func(c *x509.Certificate) bool {
		return slices.ContainsFunc(slices.Concat(roots, successors), func(root *x509.Certificate) bool {
			return roleOf(root) != RoleIssuer && c.CheckSignatureFrom(root) == nil
		})
	}
	for again := true; again; {
		again = false
		for _, c := range candidates {
			if roleOf(c) == RoleAuthority && !slices.Contains(successors, c) && signed(c) {
				successors = append(successors, c)
				again = true
			}
		}
	}
	for _, c := range candidates {
		if roleOf(c) == RoleIssuer && signed(c) {
			hosts = append(hosts, c)
		}
	}
	return successors, hosts
}

// live returns the authorities that are not withdrawn.
func (a *anchors) live(authorities []*x509.Certificate) []*x509.Certificate {
	return slices.DeleteFunc(slices.Clone(authorities), func(c *x509.Certificate) bool {
		_, gone := a.withdrawn[subject{key: KeyOf(c)}]
		_, retired := a.retired[string(c.SubjectKeyId)]
		return gone || retired
	})
}

// introduced returns the authorities among the candidates that a root has signed which is neither
// withdrawn nor expired.
func (a *anchors) introduced(candidates []*x509.Certificate, now time.Time) []*x509.Certificate {
	roots := slices.DeleteFunc(a.live(a.roots), func(c *x509.Certificate) bool { return now.After(c.NotAfter) })
	return slices.Concat(signedBy(roots, a.live(candidates)))
}

// vouchedFor is introduced for authorities in DER form.
func (a *anchors) vouchedFor(ders [][]byte, now time.Time) (vouched [][]byte) {
	for _, c := range a.introduced(parseAll(ders), now) {
		vouched = append(vouched, c.Raw)
	}
	return vouched
}

// maxChain bounds the signatures that a stranger can make us check.
const maxChain = 8

// verify checks a chain, leaf first, and returns when the authority behind it expires. whose is
// "own" or "peer", for the error.
func (a *anchors) verify(chain []*x509.Certificate, whose string, now time.Time) (authorityEnds time.Time, err error) {
	chain = chain[:min(len(chain), maxChain)]
	known := slices.Concat(a.roots, a.hosts)
	shown := slices.DeleteFunc(slices.Clone(chain[1:]), func(c *x509.Certificate) bool { return slices.ContainsFunc(known, c.Equal) })
	pool := x509.NewCertPool()
	for _, c := range slices.Concat(known, a.introduced(shown, now)) {
		pool.AddCert(c)
	}
	paths, err := verifyChain(pool, chain, whose, now)
	if err != nil {
		return time.Time{}, err
	}
	for _, path := range paths {
		if why := a.refuse(path, whose); why != nil {
			err = why
		} else if ends := path[len(path)-1].NotAfter; ends.After(authorityEnds) {
			authorityEnds = ends
		}
	}
	if authorityEnds.IsZero() {
		return time.Time{}, err
	}
	return authorityEnds, nil
}

// refuse says why a path from a leaf to an anchor does not count, although its signatures are right.
func (a *anchors) refuse(path []*x509.Certificate, whose string) error {
	leaf := path[0]
	role := roleOf(path[0])
	if role.signs() {
		return fmt.Errorf("%s: an authority's certificate names no holder", holderOf(leaf))
	}
	for _, c := range path[1:] {
		if roleOf(c) == RoleIssuer && !role.IsHost() {
			return fmt.Errorf("%s: signed by the host authority, which may sign only for nodes and etcd members", holderOf(leaf))
		}
	}
	return a.withdrawal(path, whose)
}

// withdrawal returns a *WithdrawnError if a certificate of the chain, or its signer, is withdrawn.
func (a *anchors) withdrawal(chain []*x509.Certificate, whose string) error {
	if len(a.withdrawn) == 0 || len(chain) == 0 {
		return nil
	}
	leaf := chain[0]
	if n, err := NameOf(leaf); err == nil {
		if w, gone := a.withdrawn[subject{role: n.Role, name: n.Name}]; gone && !FirstIssuedAt(leaf).After(w.At) {
			return &WithdrawnError{w, holderOf(leaf), whose}
		}
	}
	// Only the leaf's line of signers counts. A holder may also show successors of retired roots.
	for c, steps := leaf, 0; c != nil && steps < maxChain; c, steps = signerOf(c, chain), steps+1 {
		w, gone := a.withdrawn[subject{key: KeyOf(c)}]
		if !gone && roleOf(c) != RoleAuthority {
			w, gone = a.retired[string(c.AuthorityKeyId)]
		}
		if gone {
			return &WithdrawnError{w, holderOf(leaf), whose}
		}
		if roleOf(c) == RoleAuthority && slices.ContainsFunc(a.roots, func(root *x509.Certificate) bool { return KeyOf(root) == KeyOf(c) }) {
			break
		}
	}
	return nil
}

// signerOf returns the certificate of the chain that c names as its signer, or nil.
func signerOf(c *x509.Certificate, chain []*x509.Certificate) *x509.Certificate {
	for _, signer := range chain[1:] {
		if signer != c && bytes.Equal(signer.RawSubject, c.RawIssuer) && bytes.Equal(signer.SubjectKeyId, c.AuthorityKeyId) {
			return signer
		}
	}
	return nil
}

// WithdrawnError says that a certificate, or the authority that signed it, was withdrawn. Like
// that of an expired certificate, its text ends with a clause that can stand alone.
type WithdrawnError struct {
	Withdrawal    Withdrawal
	holder, whose string
}

func (e *WithdrawnError) Error() string {
	return phrase.Withdrawn(e.holder, e.Withdrawal.At.UTC().Format(time.RFC3339), e.whose)
}

// Withdrawn returns a *WithdrawnError if a peer's chain, which [Identity.Verify] once accepted, has
// been withdrawn since. It checks no signature, so it is cheap enough for every request.
func (id *Identity) Withdrawn(chain []*x509.Certificate) error {
	return id.now.Load().anchors.withdrawal(chain, "peer")
}

// Roots returns the roots and their successors that are not withdrawn.
func (id *Identity) Roots() []*x509.Certificate {
	a := id.now.Load().anchors
	return a.live(a.roots)
}

// Anchors returns the roots, successors and host authorities that are not withdrawn, for a program
// that checks chains with crypto/x509 alone. Such a program must not believe the role in a
// certificate before [Identity.Verify] has accepted it.
func (id *Identity) Anchors() []*x509.Certificate {
	m := id.now.Load()
	all := m.anchors.live(slices.Concat(m.anchors.roots, m.anchors.hosts))
	// A host that has just joined may know the host authority only from its own chain.
	for _, c := range m.anchors.introduced(parseAll(m.cert.Certificate[1:]), time.Now()) {
		if !slices.ContainsFunc(all, c.Equal) {
			all = append(all, c)
		}
	}
	return all
}

// Issuer returns the newest host authority that is not withdrawn, and the server that has its key.
// It returns nil if the organisation has none.
func (id *Identity) Issuer() (authority *x509.Certificate, server string) {
	return id.now.Load().anchors.issuer()
}

// IssuerAfter returns the server that Issuer would name once the holder has learned a record.
func (id *Identity) IssuerAfter(r Record) string {
	a := id.now.Load().anchors
	r.Authorities = a.vouchedFor(r.Authorities, time.Now())
	merged, _ := a.record.Merge(r)
	_, server := newAnchors(a.configured, merged).issuer()
	return server
}

func (a *anchors) issuer() (authority *x509.Certificate, server string) {
	hosts := a.live(a.hosts)
	if len(hosts) == 0 {
		return nil, ""
	}
	authority = hosts[len(hosts)-1]
	name, _ := NameOf(authority) // signedBy has read it
	return authority, name.Name
}
