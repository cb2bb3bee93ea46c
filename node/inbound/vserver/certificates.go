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

	"github.com/postroad/postroad/store/secretfile"
)

// This file loads a virtual server's own TLS certificates, which come from files or by ACME, and chooses one for each
// client. A virtual server without any uses the node's certificate, which the cluster has issued.

// certificateFiles has the paths of a certificate and of its key.
type certificateFiles struct{ cert, key string }

// filesOf lists the certificate files of the setting tls, with tls.certificateFile first.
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

// certificates holds the certificates from a virtual server's files, in the configured order. Handshakes can read them
// while they are reloaded.
type certificates struct {
	files []certificateFiles

	// mu is held during a reload, and guards stamps.
	mu     sync.Mutex
	stamps []fileStamp
	loaded atomic.Pointer[[]tls.Certificate]
}

// fileStamp has the times and sizes of a certificate file and its key file. Another stamp means that the files have
// changed.
type fileStamp struct {
	certTime, keyTime time.Time
	certSize, keySize int64
}

// loadCertificates reads the files for the first time. It returns nil and an error unless all of them can be loaded.
func loadCertificates(files []certificateFiles) (*certificates, error) {
	c := &certificates{files: files}
	_, err := c.reload()
	if c.loaded.Load() == nil {
		return nil, err
	}
	return c, err
}

// stampOf returns the present stamp of a pair of files. It is zero if one is out of reach, so that the next reload says why.
func stampOf(f certificateFiles) fileStamp {
	cert, certErr := os.Stat(f.cert)
	key, keyErr := os.Stat(f.key)
	if certErr != nil || keyErr != nil {
		return fileStamp{}
	}
	return fileStamp{cert.ModTime(), key.ModTime(), cert.Size(), key.Size()}
}

// reload reads all files again if one has changed. After an error the old certificates stay in use, and the next call
// tries again. That also covers the moment at which a renewal has replaced only one file of a pair.
func (c *certificates) reload() (changed bool, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	stamps := make([]fileStamp, len(c.files))
	for i, f := range c.files {
		stamps[i] = stampOf(f)
	}
	if c.loaded.Load() != nil && slices.Equal(stamps, c.stamps) {
		return false, nil
	}
	all := make([]tls.Certificate, len(c.files))
	for i, f := range c.files {
		pair, err := secretfile.KeyPair(f.cert, f.key)
		if err != nil {
			return false, fmt.Errorf("tls: certificate %s with key %s: %w", f.cert, f.key, err)
		}
		all[i] = *pair
	}
	c.stamps = stamps
	c.loaded.Store(&all)
	return true, nil
}

// validityError returns an error for the first certificate that has expired or is not valid yet, or nil.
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

// publicCertificate is one of a virtual server's own certificates, with the file that holds it.
type publicCertificate struct {
	*tls.Certificate
	file string
	// acme is true if the certificate was obtained by ACME.
	acme bool
}

// ownCertificates lists the certificates that have arrived for the host names in acme, and then those from the files in
// own, which may be nil.
func (v *virtual) ownCertificates(own *certificates, acme []string) (all []publicCertificate) {
	for _, name := range acme {
		if c, file := v.deps.ACME(name); c != nil {
			all = append(all, publicCertificate{Certificate: c, file: file, acme: true})
		}
	}
	if own != nil {
		loaded := *own.loaded.Load()
		for i := range loaded {
			all = append(all, publicCertificate{Certificate: &loaded[i], file: own.files[i].cert})
		}
	}
	return all
}

// chooseCertificate returns the first certificate that fits the host name (SNI) and the algorithms of the client. If
// none fits or the client names no host, it returns the first of all, as RFC 6066 section 3 allows. It returns nil for
// an empty list.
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

// Presented is a certificate that a virtual server shows to clients other than nodes.
type Presented struct {
	Leaf *x509.Certificate
	// File is empty for the node's certificate.
	File string
	// Chain has the leaf and its issuers in DER.
	Chain [][]byte
	ACME  bool
}

// Presented returns the host name of a running virtual server and the certificates that it has loaded for STARTTLS. The
// first is shown for names that none of them has. The list is empty if STARTTLS is not offered.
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

// presented lists the virtual server's own certificates, or the node's if it has none.
func (v *virtual) presented() (list []Presented) {
	for _, c := range v.ownCertificates(v.certs, v.acme) {
		list = append(list, Presented{Leaf: c.Leaf, File: c.file, Chain: c.Certificate.Certificate, ACME: c.acme})
	}
	if node := v.deps.TLS; len(list) == 0 && node != nil && node.GetCertificate != nil {
		if c, err := node.GetCertificate(&tls.ClientHelloInfo{}); err == nil {
			list = append(list, Presented{Leaf: c.Leaf, Chain: c.Certificate})
		}
	}
	return list
}
