package ldap

import (
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"time"

	goldap "github.com/go-ldap/ldap/v3"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/textfile"
)

// access is how the servers of a source are entered. Its files are read anew for each reading.
type access struct {
	user, password string
	doubt          string              // see [textfile.Password]
	roots          *x509.CertPool      // nil: the host's
	pins           [][sha256.Size]byte // if there are any, they count instead of roots
	plaintext      bool
	timeout        time.Duration
	maxAnswer      int64
}

const (
	maxPasswordFile = 1 << 10
	maxCAFile       = 4 << 20
)

func newAccess(spec *directoryv1.DirectorySource) (access, error) {
	a := access{plaintext: spec.GetPlaintext(), timeout: directory.SourceTiming(spec).Timeout, maxAnswer: maxImportAnswer}
	for _, text := range spec.GetPinnedCertificates() {
		sum, err := directory.ParseFingerprint(text)
		if err != nil {
			return a, fmt.Errorf("pinnedCertificates: %w", err)
		}
		a.pins = append(a.pins, sum)
	}
	if file := spec.GetCaFile(); file != "" {
		b, err := readFile("caFile", file, maxCAFile)
		if err != nil {
			return a, err
		}
		a.roots = x509.NewCertPool()
		if c, err := x509.ParseCertificate(b); err == nil { // DER, as Windows exports it
			a.roots.AddCert(c)
		} else if !a.roots.AppendCertsFromPEM(textfile.Unmark(b)) {
			return a, fmt.Errorf("caFile %s has no certificate; put that of the directory's authority there, as PEM or DER", file)
		}
	}
	if cr := spec.GetCredentials(); cr != nil {
		b, err := readFile("passwordFile", cr.GetPasswordFile(), maxPasswordFile)
		if err != nil {
			return a, err
		}
		a.user = cr.GetUser()
		a.password, a.doubt = textfile.Password(b)
		// An empty one binds anonymously (RFC 4513 section 5.1.2); several lines are some other file, such as a key.
		if a.password == "" || strings.ContainsAny(a.password, "\n\x00") {
			return a, fmt.Errorf("passwordFile %s must have one line, which is not empty; write the password of %s into it", cr.GetPasswordFile(), a.user)
		}
	}
	return a, nil
}

func readFile(field, name string, limit int64) ([]byte, error) {
	if info, err := os.Stat(name); err == nil && (!info.Mode().IsRegular() || info.Size() > limit) {
		return nil, fmt.Errorf("%s %s must be a regular file of at most %d bytes; correct the path", field, name, limit)
	}
	b, err := os.ReadFile(name)
	if err != nil {
		return nil, fmt.Errorf("%s: %w; put it on each server that uses the source, for the node's user, or for an import name those that have it in servers",
			field, err)
	}
	return b, nil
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
