package trust

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/postroad/postroad/internal/phrase"
	"github.com/postroad/postroad/store/safefile"
)

// Folder returns where a node or an etcd member with this data folder keeps its record and its
// renewed certificate.
func Folder(data string) string { return filepath.Join(data, "trust") }

// renewedFile has the latest chain from the issuer. The configured file is never written, because
// it belongs to root or to a configuration management system.
const renewedFile = "renewed.crt"

// Renew signs a certificate with the key, the role and the names of old.
func (a *Authority) Renew(old *x509.Certificate, now time.Time, life time.Duration) (*x509.Certificate, error) {
	name, err := NameOf(old)
	if err != nil {
		return nil, err
	}
	return a.sign(&x509.Certificate{
		Subject:  pkix.Name{CommonName: name.Name, Organization: []string{a.organization}, SerialNumber: FirstIssuedAt(old).UTC().Format(time.RFC3339)},
		NotAfter: now.Add(life), KeyUsage: old.KeyUsage, ExtKeyUsage: old.ExtKeyUsage, DNSNames: old.DNSNames, IPAddresses: old.IPAddresses,
	}, name, old.PublicKey, now)
}

// FirstIssuedAt returns when the first certificate in a line of renewals was issued. Renewals carry
// that time in their subject. So a holder cannot escape a withdrawal by renewing at an issuer that
// has not heard of it yet.
func FirstIssuedAt(c *x509.Certificate) time.Time {
	if first, err := time.Parse(time.RFC3339, c.Subject.SerialNumber); err == nil && first.Before(IssuedAt(c)) {
		return first
	}
	return IssuedAt(c)
}

// WithdrawsHolder reports whether the record withdraws the certificates that a holder got at that time.
func (r Record) WithdrawsHolder(role Role, name string, issued time.Time) bool {
	return slices.ContainsFunc(r.Withdrawn, func(w Withdrawal) bool {
		return w.subject() == subject{role: role, name: name} && !issued.After(w.At)
	})
}

// Chain returns the holder's present certificates, its own first.
func (id *Identity) Chain() []*x509.Certificate { return id.now.Load().chain }

// SignedBy returns the host authority that has signed the holder's certificate, or nil if the root has.
func (id *Identity) SignedBy() *x509.Certificate { return hostAuthorityIn(id.Chain()) }

func hostAuthorityIn(chain []*x509.Certificate) *x509.Certificate {
	if signer := signerOf(chain[0], chain); signer != nil && roleOf(signer) == RoleIssuer {
		return signer
	}
	return nil
}

// ChainOf returns what the holder of leaf is to show. The successors in it let a client with the
// file of an earlier root verify it.
func (id *Identity) ChainOf(leaf, authority *x509.Certificate) []*x509.Certificate {
	chain := []*x509.Certificate{leaf, authority}
	for _, c := range slices.Backward(parseAll(id.Record().Authorities)) {
		if roleOf(c) == RoleAuthority && len(chain) < maxChain {
			chain = append(chain, c)
		}
	}
	return chain
}

// nearestValid returns the time at which a certificate is valid that is closest to now. current says that this is now.
func nearestValid(c *x509.Certificate, now time.Time) (at time.Time, current bool) {
	switch {
	case now.After(c.NotAfter):
		return c.NotAfter, false
	case now.Before(c.NotBefore):
		return c.NotBefore, false
	}
	return now, true
}

// VerifyLapsed is [Identity.Verify] for a chain whose first certificate may have expired, or may be
// dated in the future because a clock was wrong. Only a renewal may rely on it.
func (id *Identity) VerifyLapsed(chain []*x509.Certificate) (Name, error) {
	if len(chain) == 0 {
		return id.Verify(chain)
	}
	now := time.Now()
	at, current := nearestValid(chain[0], now)
	if !current {
		if _, err := id.now.Load().anchors.verifyLapsed(chain, "peer", now); err != nil {
			return Name{}, err
		}
	}
	return id.VerifyAt(chain, at)
}

// verifyLapsed judges a certificate at the nearest time at which it is valid, and its authority now.
func (a *anchors) verifyLapsed(chain []*x509.Certificate, whose string, now time.Time) (authorityEnds time.Time, err error) {
	at, _ := nearestValid(chain[0], now)
	authorityEnds, err = a.verify(chain, whose, at)
	signer := signerOf(chain[0], slices.Concat(chain, a.roots, a.hosts))
	signerIsEarly := signer != nil && now.Before(signer.NotBefore)
	if err == nil && (now.After(authorityEnds) || signerIsEarly) {
		return a.verify(chain, whose, now)
	}
	return authorityEnds, err
}

// verifyOwn checks a holder's own chain. A host that can renew may start with one that is not valid now.
func (a *anchors) verifyOwn(chain []*x509.Certificate, renews bool) (authorityEnds time.Time, err error) {
	now := time.Now()
	_, current := nearestValid(chain[0], now)
	lapsedHost := renews && !current && roleOf(chain[0]).IsHost()
	if lapsedHost && a.knowsHostAuthority(chain) {
		return a.verifyLapsed(chain, "own", now)
	}
	return a.verify(chain, "own", now)
}

// knowsHostAuthority reports whether there is a host authority among the anchors or in the chain.
func (a *anchors) knowsHostAuthority(chain []*x509.Certificate) bool {
	return len(a.hosts) > 0 || hostAuthorityIn(chain) != nil
}

// VerifyBy checks a chain against one root, for a host that has no identity yet.
func VerifyBy(root *x509.Certificate, chain []*x509.Certificate) (Name, error) {
	if _, err := newAnchors([]*x509.Certificate{root}, Record{}).verify(chain, "peer", time.Now()); err != nil {
		return Name{}, err
	}
	return NameOf(chain[0])
}

// withChain returns cert with another chain for the same key and holder.
func withChain(cert tls.Certificate, chain []*x509.Certificate) (tls.Certificate, error) {
	if len(chain) == 0 {
		return cert, errors.New("holds no certificate")
	}
	was, _ := NameOf(cert.Leaf)
	if is, _ := NameOf(chain[0]); is != was || KeyOf(chain[0]) != KeyOf(cert.Leaf) {
		return cert, errors.New("is for another key or holder")
	}
	cert.Leaf = chain[0]
	cert.Certificate = nil
	for _, c := range chain {
		cert.Certificate = append(cert.Certificate, c.Raw)
	}
	return cert, nil
}

// renewedIn returns the renewal of a configured certificate. There is none after somebody has put
// a new key or a certificate of another line in place.
func renewedIn(folder string, configured tls.Certificate) (cert tls.Certificate, path string, ok bool) {
	if folder == "" {
		return cert, "", false
	}
	path = filepath.Join(folder, renewedFile)
	text, _ := os.ReadFile(path) // without the file the configured certificate is renewed again
	cert, err := withChain(configured, ParseCertificates(text))
	return cert, path, err == nil && !IssuedAt(cert.Leaf).Before(IssuedAt(configured.Leaf))
}

// Renewed puts a chain from the issuer to use, and stores it for the next start. The chain is in
// use even if it could not be stored.
func (id *Identity) Renewed(chain []*x509.Certificate) error {
	id.mu.Lock()
	defer id.mu.Unlock()
	m := *id.now.Load()
	present := m.cert.Leaf
	var err error
	if m.cert, err = withChain(m.cert, chain); err != nil {
		return fmt.Errorf("the issuer's answer %w", err)
	}
	if _, current := nearestValid(present, time.Now()); current && chain[0].NotBefore.Before(present.NotBefore.Add(-time.Hour)) {
		return fmt.Errorf("the issuer's %s back: its answer is dated %s, before the certificate in use",
			phrase.ClockJumped, IssuedAt(chain[0]).UTC().Format(time.RFC3339))
	}
	if m.authorityEnds, err = m.anchors.verify(chain, "own", time.Now()); err != nil {
		return fmt.Errorf("the issuer's answer: %w", err)
	}
	m.chain = chain
	m.certFile = filepath.Join(id.folder, renewedFile)
	if err = safefile.MakeFolder(id.folder, 0o700); err == nil {
		err = safefile.Write(m.certFile, EncodeCertificates(chain...), 0o644)
	}
	id.publish(&m)
	return err
}

// attested keeps a signature over a key from being one of anything else: the holder's key is for TLS too.
func attested(publicKey []byte) []byte {
	sum := sha256.Sum256(append([]byte("postroad host authority key\x00"), publicKey...))
	return sum[:]
}

// Attest signs that this holder has made a key, and returns the chain that proves the signature.
func (id *Identity) Attest(publicKey []byte) (signature []byte, chain [][]byte, err error) {
	own := id.Certificate()
	key, ok := own.PrivateKey.(*ecdsa.PrivateKey)
	if !ok {
		return nil, nil, fmt.Errorf("%s: the issuer needs an ECDSA key; issue its certificate with `postroad ca issue`", id.files.Key)
	}
	signature, err = key.Sign(rand.Reader, attested(publicKey), crypto.SHA256)
	return signature, own.Certificate, err
}

// Attested returns the key from [Identity.Attest] if that server has signed it.
func (id *Identity) Attested(server string, publicKey, signature []byte, chain [][]byte) (crypto.PublicKey, error) {
	certs := parseAll(chain)
	name, err := id.Verify(certs)
	if err != nil {
		return nil, err
	}
	key, ok := certs[0].PublicKey.(*ecdsa.PublicKey)
	if !ok || name.Role != RoleServer || name.Name != server || !ecdsa.VerifyASN1(key, attested(publicKey), signature) {
		return nil, fmt.Errorf("the key does not come from %s; connect to that node itself with --endpoint", server)
	}
	return x509.ParsePKIXPublicKey(publicKey)
}
