package trust

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"

	"github.com/postroad/postroad/store/secretfile"
)

// Client holds the certificates for a service outside the organisation's authority, such as
// an etcd with certificates of its own. Such a service is known by its host name, as usual.
// A Client is safe for many goroutines.
type Client struct{ followed }

// LoadClient reads the files. Without f.CA the system's authorities are trusted, and without
// f.Cert the client shows no certificate.
func LoadClient(f Files) (*Client, error) {
	c := &Client{followed{files: f}}
	m, err := c.read()
	if err != nil {
		return nil, err
	}
	c.publish(m)
	return c, nil
}

// Reload reads the files again if they have changed. After an error the earlier certificates
// stay in use.
func (c *Client) Reload() (changed bool, err error) { return c.reload(c.read) }

// Certificate returns the certificate that was read last.
func (c *Client) Certificate() *tls.Certificate { return &c.now.Load().cert }

// TLS is for one connection: crypto/tls cannot change the authorities of a configuration.
func (c *Client) TLS() *tls.Config {
	m := c.now.Load()
	return &tls.Config{
		MinVersion: tls.VersionTLS12, RootCAs: m.pool,
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &m.cert, nil },
	}
}

func (c *Client) read() (*material, error) {
	f := c.files
	m := new(material)
	m.stamps, _ = f.stamps() // first, so that a file that changes meanwhile is read again
	if f.Cert != "" {
		pair, err := secretfile.KeyPair(f.Cert, f.Key)
		if err != nil {
			return nil, fmt.Errorf("cert %s with key %s: %w", f.Cert, f.Key, err)
		}
		m.cert = *pair
	}
	if f.CA == "" {
		return m, nil
	}
	ca, err := secretfile.Authorities(f.CA)
	if err != nil {
		return nil, fmt.Errorf("ca: %w", err)
	}
	m.pool = x509.NewCertPool()
	// The files do not tell which authority the service uses, so the last one to expire counts.
	for _, cert := range ca {
		m.pool.AddCert(cert)
		if cert.NotAfter.After(m.authorityEnds) {
			m.authorityEnds = cert.NotAfter
		}
	}
	return m, nil
}
