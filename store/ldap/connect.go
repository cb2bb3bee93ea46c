package ldap

import (
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"time"

	goldap "github.com/go-ldap/ldap/v3"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/secretfile"
)

// access is how the servers of a source are entered. Its files are read anew for each reading.
type access struct {
	user, password string
	doubt          string              // see [secretfile.Password]
	roots          *x509.CertPool      // nil: the host's
	pins           [][sha256.Size]byte // if there are any, they count instead of roots
	plaintext      bool
	timeout        time.Duration
	maxAnswer      int64
}

func newAccess(spec *directoryv1.DirectorySource) (access, error) {
	a := access{plaintext: spec.GetPlaintext(), timeout: directory.SourceTiming(spec).Timeout, maxAnswer: maxImportAnswer}
	for _, text := range spec.GetPinnedCertificates() {
		sum, err := directory.ParseFingerprint(text)
		if err != nil {
			return a, fmt.Errorf("pinnedCertificates: %w", err)
		}
		a.pins = append(a.pins, sum)
	}
	var err error
	if file := spec.GetCaFile(); file != "" {
		if a.roots, err = secretfile.Pool(file); err != nil {
			return a, fileError("caFile", err)
		}
	}
	if cr := spec.GetCredentials(); cr != nil {
		a.user = cr.GetUser()
		// An empty password is an error, because it would bind anonymously (RFC 4513 section 5.1.2).
		if a.password, a.doubt, err = secretfile.BindPassword(cr.GetPasswordFile()); err != nil {
			return a, fileError("passwordFile", err)
		}
	}
	return a, nil
}

func fileError(field string, err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%s: %w; each server that uses the source needs the file, so for an import name those that have it in servers", field, err)
	}
	return fmt.Errorf("%s: %w", field, err)
}

// conn is a connection that has signed in.
type conn struct {
	ldap    *goldap.Conn
	raw     net.Conn
	answers *boundedConn // nil until LDAP begins
	timeout time.Duration
	release func() bool
	// pageSize is the largest that the server has not refused.
	pageSize int
	// referrals are where searches said that there is more.
	referrals map[string]bool
	root      *goldap.Entry // see [conn.rootDSE]
}

// connect gives a connection that ends with ctx at the latest.
func (a access) connect(ctx context.Context, url string) (*conn, error) {
	address, ldaps, err := directory.SourceAddress(url)
	if err != nil {
		return nil, err
	}
	raw, err := (&net.Dialer{Timeout: a.timeout}).DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, dialError(err)
	}
	c := &conn{raw: raw, timeout: a.timeout, pageSize: pageSize, referrals: map[string]bool{}, release: context.AfterFunc(ctx, func() { raw.Close() })}
	host, _, _ := net.SplitHostPort(address)
	var distrust error
	config := &tls.Config{ServerName: host, InsecureSkipVerify: true, VerifyConnection: func(s tls.ConnectionState) error {
		distrust = a.verify(host, s.PeerCertificates)
		return distrust
	}}
	err = c.timed(func() error { return c.start(config, ldaps, a) })
	err = cmp.Or(distrust, err)
	if err == nil && a.password != "" {
		err = c.bind(a)
	}
	if err != nil {
		c.close()
		return nil, err
	}
	return c, nil
}

// bind signs in with the credentials of the source.
func (c *conn) bind(a access) error {
	return c.timed(func() error { return a.bindError(c.simpleBind(a.user, a.password)) })
}

// simpleBind asks for the password policy's verdict, without which OpenLDAP does not tell an expired
// password from a wrong one.
func (c *conn) simpleBind(name, password string) (*goldap.SimpleBindResult, error) {
	return c.ldap.SimpleBind(goldap.NewSimpleBindRequest(name, password, []goldap.Control{goldap.NewControlBeheraPasswordPolicy()}))
}

func (c *conn) start(config *tls.Config, ldaps bool, a access) error {
	wire := c.raw
	encrypted := ldaps || !a.plaintext
	if encrypted && !ldaps {
		if err := requestTLS(wire); err != nil {
			return tlsError(err)
		}
	}
	if encrypted {
		secure := tls.Client(wire, config)
		if err := secure.Handshake(); err != nil {
			return tlsError(err)
		}
		wire = secure
	}
	c.answers = newBoundedConn(wire, a.maxAnswer)
	c.ldap = goldap.NewConn(c.answers, encrypted)
	c.ldap.Start()
	return nil
}

// timed bounds one exchange at the socket: the library's timeout covers neither writes nor handshakes.
func (c *conn) timed(exchange func() error) error {
	if c.answers != nil {
		c.answers.kept.Store(0)
	}
	timer := time.AfterFunc(c.timeout, func() { c.raw.Close() })
	err := exchange()
	if !timer.Stop() {
		return fmt.Errorf("no answer within %v; look at the server and the way to it, or raise timeout", c.timeout)
	}
	return cmp.Or(c.answers.err(), err)
}

func (c *conn) close() {
	c.release()
	if c.ldap != nil {
		_ = c.timed(func() error { return errors.Join(c.ldap.Unbind(), c.ldap.Close()) })
	}
	c.raw.Close()
}
