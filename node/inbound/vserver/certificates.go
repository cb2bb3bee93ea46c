package vserver

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"

	"github.com/postroad/postroad/store/safefile"
)

type certificateFiles struct{ cert, key string }

func filesOf(s *directoryv1.ServerTLS) []certificateFiles {
	var all []certificateFiles
	if s.GetCertificateFile() != "" {
		all = append(all, certificateFiles{s.GetCertificateFile(), s.GetKeyFile()})
	}
	for _, f := range s.GetCertificates() {
		all = append(all, certificateFiles{f.GetCertificateFile(), f.GetKeyFile()})
	}
	return all
}

// certificates are a virtual server's own, in the order in which they are
// written. They are read again when their files change.
type certificates struct {
	files []certificateFiles

	mu     sync.Mutex // of reading
	stamps []fileStamp
	loaded atomic.Pointer[[]tls.Certificate]
}

// fileStamp tells one content of a pair of files from another.
type fileStamp struct {
	certTime, keyTime time.Time
	certSize, keySize int64
}

func loadCertificates(files []certificateFiles) (*certificates, error) {
	c := &certificates{files: files}
	_, err := c.reload()
	if c.loaded.Load() == nil {
		return nil, err
	}
	return c, err
}

func stampOf(f certificateFiles) (fileStamp, error) {
	cert, err := os.Stat(f.cert)
	if err != nil {
		return fileStamp{}, err
	}
	key, err := os.Stat(f.key)
	if err != nil {
		return fileStamp{}, err
	}
	return fileStamp{cert.ModTime(), key.ModTime(), cert.Size(), key.Size()}, nil
}

// reload reads the files if they have changed since they were read. On an
// error, also that of a pair of which only one half is new yet, the certificates
// stay as they are, and the next call tries again.
func (c *certificates) reload() (changed bool, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	stamps := make([]fileStamp, len(c.files))
	for i, f := range c.files {
		if stamps[i], err = stampOf(f); err != nil {
			return false, fmt.Errorf("tls: certificate %s with key %s: %w", f.cert, f.key, err)
		}
	}
	if c.loaded.Load() != nil && slices.Equal(stamps, c.stamps) {
		return false, nil
	}
	all := make([]tls.Certificate, len(c.files))
	for i, f := range c.files {
		if all[i], err = loadKeyPair(f.cert, f.key); err != nil {
			return false, fmt.Errorf("tls: certificate %s with key %s: %w", f.cert, f.key, err)
		}
	}
	c.stamps = stamps
	c.loaded.Store(&all)
	return true, nil
}

// validityError names the first certificate that is not valid now.
func (c *certificates) validityError(now time.Time) error {
	for i, cert := range *c.loaded.Load() {
		if cert.Leaf != nil && now.Before(cert.Leaf.NotBefore) {
			return fmt.Errorf("tls: certificate %s is not valid before %s; look at the clock, or get another one",
				c.files[i].cert, cert.Leaf.NotBefore.UTC().Format(time.DateTime))
		}
		if cert.Leaf != nil && now.After(cert.Leaf.NotAfter) {
			return fmt.Errorf("tls: certificate %s expired on %s; renew it", c.files[i].cert, cert.Leaf.NotAfter.UTC().Format(time.DateTime))
		}
	}
	return nil
}

// publicCertificate is a certificate of the virtual server's own.
type publicCertificate struct {
	*tls.Certificate
	file string
	acme bool
}

// ownCertificates lists the certificates that have arrived by ACME, and then those of the files.
func (v *virtual) ownCertificates(own *certificates, acme []string) (all []publicCertificate) {
	for _, name := range acme {
		if c, file := v.deps.ACME(name); c != nil {
			all = append(all, publicCertificate{c, file, true})
		}
	}
	if own != nil {
		loaded := *own.loaded.Load()
		for i := range loaded {
			all = append(all, publicCertificate{&loaded[i], own.files[i].cert, false})
		}
	}
	return all
}

// chooseCertificate is the first certificate that is for the host the client names and
// that it can verify; else the first at all (RFC 6066 section 3 lets a server go on
// with a name it does not know).
func chooseCertificate(all []publicCertificate, hello *tls.ClientHelloInfo) *tls.Certificate {
	if len(all) == 0 {
		return nil
	}
	if hello.ServerName != "" {
		for _, c := range all {
			if hello.SupportsCertificate(c.Certificate) == nil {
				return c.Certificate
			}
		}
	}
	return all[0].Certificate
}

// Presented is a certificate that strangers are shown.
type Presented struct {
	Leaf *x509.Certificate
	File string // "": it is the node's
	// Chain has the leaf and its issuers in DER.
	Chain [][]byte
	ACME  bool
}

// Presented gives the name of a running virtual server and the certificates that it has loaded
// for STARTTLS. The first is shown for names that none of them has.
func (s *Set) Presented(name string) (fqdn string, list []Presented) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, v := range s.running {
		if r := v.rules.Load(); v.name == name && r != nil {
			if v.startTLS {
				list = v.presented()
			}
			return r.fqdn, list
		}
	}
	return "", nil
}

func (v *virtual) presented() (list []Presented) {
	for _, c := range v.ownCertificates(v.certs, v.acme) {
		list = append(list, Presented{c.Leaf, c.file, c.Certificate.Certificate, c.acme})
	}
	if node := v.deps.TLS; len(list) == 0 && node != nil && node.GetCertificate != nil {
		if c, err := node.GetCertificate(&tls.ClientHelloInfo{}); err == nil {
			list = append(list, Presented{Leaf: c.Leaf, Chain: c.Certificate})
		}
	}
	return list
}

// loadKeyPair is tls.LoadX509KeyPair with a bound on the size of the files.
func loadKeyPair(certFile, keyFile string) (tls.Certificate, error) {
	cert, err := safefile.ReadFile(certFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	key, err := safefile.ReadFile(keyFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	return tls.X509KeyPair(cert, key)
}
