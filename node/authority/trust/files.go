package trust

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

// Files names the three PEM files of an identity.
type Files struct {
	// The PEM file with the certificate of the organisation's certificate authority (CA).
	// Required. Example: ca.crt.
	CA string `json:"ca"`
	// The PEM file with the certificate that `postroad ca issue` created.
	// Required. Example: node.crt.
	Cert string `json:"cert"`
	// The PEM file with the private key of that certificate.
	// Required. Example: node.key.
	Key string `json:"key"`
}

// stamp tells one content of a file from another.
type stamp struct {
	modified time.Time
	size     int64
}

func (f Files) stamps() (all [3]stamp, err error) {
	for i, path := range []string{f.CA, f.Cert, f.Key} {
		if path == "" {
			continue
		}
		st, err := os.Stat(path)
		if err != nil {
			return all, err
		}
		all[i] = stamp{st.ModTime(), st.Size()}
	}
	return all, nil
}

// material is what the files held when they were read.
type material struct {
	stamps        [3]stamp
	cert          tls.Certificate
	chain         []*x509.Certificate // of an Identity: cert, parsed
	certFile      string              // of an Identity: where the chain is stored
	pool          *x509.CertPool      // of a Client
	anchors       *anchors            // of an Identity
	authorityEnds time.Time
}

// followed keeps the last usable content of files that may be renewed.
type followed struct {
	files Files
	now   atomic.Pointer[material]

	mu    sync.Mutex // held while the files are read
	fault error      // of the last reload

	changed atomic.Pointer[chan struct{}]
}

// publish puts m to use, and wakes those who wait for a change.
func (f *followed) publish(m *material) {
	f.now.Store(m)
	next := make(chan struct{})
	if last := f.changed.Swap(&next); last != nil {
		close(*last)
	}
}

// Changed returns a channel that is closed when the certificates or the record next change. Take
// the channel before looking at them, so that no change is missed.
func (f *followed) Changed() <-chan struct{} { return *f.changed.Load() }

// reload calls read if the files have changed. After an error the material stays as it was.
func (f *followed) reload(read func() (*material, error)) (changed bool, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	defer func() { f.fault = err }()
	stamps, err := f.files.stamps()
	if err != nil || stamps == f.now.Load().stamps {
		return false, err
	}
	m, err := read()
	if err != nil {
		return false, err
	}
	f.publish(m)
	return true, nil
}

// InUse describes the certificates that were last read from a set of files.
type InUse struct {
	Files Files
	// CertEnds and AuthorityEnds are when the two certificates expire; zero if there is no such file.
	CertEnds, AuthorityEnds time.Time
	// Fault says why the present content of the files is not used; nil if it is.
	Fault error
}

// InUse describes the certificates that new connections use.
func (f *followed) InUse() InUse {
	f.mu.Lock()
	defer f.mu.Unlock()
	m := f.now.Load()
	u := InUse{Files: f.files, AuthorityEnds: m.authorityEnds, Fault: f.fault}
	u.Files.Cert = cmp.Or(m.certFile, u.Files.Cert)
	if m.cert.Leaf != nil {
		u.CertEnds = m.cert.Leaf.NotAfter
	}
	return u
}
