package trust

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"github.com/postroad/postroad/internal/phrase"
)

// Identity is a holder's own certificate with the authority it trusts. It is
// safe for many goroutines. Its files may be renewed: the TLS configurations
// that it gave out use what [Identity.Reload] read last.
type Identity struct {
	Name Name
	followed
	folder  string // where the record is kept; empty: nowhere
	unsaved bool   // the folder lacks part of the record; guarded by mu

	told atomic.Pointer[toldWithdrawal]
}

// Load reads an identity and checks that the authority really signed it.
func Load(f Files) (*Identity, error) { return Open(f, "") }

// Open is [Load] for a holder that keeps its [Record] and its renewed certificate in a folder.
// The folder need not exist.
func Open(f Files, folder string) (*Identity, error) {
	record, err := readRecord(folder)
	if err != nil {
		return nil, err
	}
	id := &Identity{followed: followed{files: f}, folder: folder}
	m, name, err := read(f, folder, record)
	if err != nil {
		return nil, err
	}
	id.Name = name
	id.told.Store(readToldWithdrawal(folder))
	id.publish(m)
	return id, nil
}

func read(f Files, folder string, record Record) (*material, Name, error) {
	// Stamps first: what changes while it is read is read again.
	stamps, _ := f.stamps()
	cert, err := tls.LoadX509KeyPair(f.Cert, f.Key)
	if err != nil {
		return nil, Name{}, fmt.Errorf("certificate %s with key %s: %w", f.Cert, f.Key, err)
	}
	ca, err := os.ReadFile(f.CA)
	if err != nil {
		return nil, Name{}, fmt.Errorf("cluster CA: %w", err)
	}
	m, name, err := assemble(f, cert, ca, record, folder != "")
	if renewed, path, ok := renewedIn(folder, cert); ok {
		// The configured certificate may still count when the renewed one does not, and the reverse.
		r, n, failed := assemble(f, renewed, ca, record, true)
		misdated := time.Now().Before(renewed.Leaf.NotBefore)
		if failed == nil && (err != nil || !misdated) {
			m = r
			name = n
			err = nil
			m.certFile = path
		}
	}
	if err == nil {
		m.stamps = stamps
	}
	return m, name, err
}

// Parse is [Load] for PEM texts that are not in files of their own. source names them in errors.
// The identity cannot be reloaded.
func Parse(source string, ca, cert, key []byte) (*Identity, error) {
	pair, err := tls.X509KeyPair(cert, key)
	if err != nil {
		return nil, fmt.Errorf("certificate %s: %w", source, err)
	}
	id := &Identity{followed: followed{files: Files{source, source, source}}}
	m, name, err := assemble(id.files, pair, ca, Record{}, false)
	if err != nil {
		return nil, err
	}
	id.Name = name
	id.publish(m)
	return id, nil
}

// assemble checks the holder's own certificate against the CA file's text and the record. renews
// says that the holder has a folder for renewals.
func assemble(f Files, cert tls.Certificate, ca []byte, record Record, renews bool) (*material, Name, error) {
	roots := ParseCertificates(ca)
	if len(roots) == 0 {
		return nil, Name{}, fmt.Errorf("cluster CA %s: holds no certificate in PEM form", f.CA)
	}
	anchors := newAnchors(roots, record)
	chain := parseAll(cert.Certificate)
	authorityEnds, err := anchors.verifyOwn(chain, renews)
	var name Name
	if err == nil {
		name, err = NameOf(cert.Leaf)
	}
	if err != nil {
		return nil, Name{}, fmt.Errorf("certificate %s: %w; %s", f.Cert, err, cure(err, f))
	}
	return &material{cert: cert, chain: chain, anchors: anchors, authorityEnds: authorityEnds}, name, nil
}

// cure is what to do about a certificate of one's own that was refused.
func cure(err error, f Files) string {
	if _, withdrawn := errors.AsType[*WithdrawnError](err); withdrawn {
		return WithdrawnCure("FOLDER")
	}
	invalid, ok := errors.AsType[*validityError](err)
	switch {
	case !ok:
		return fmt.Sprintf("issue it with postroad ca issue of the authority that made %s", f.CA)
	case invalid.cert.IsCA:
		return fmt.Sprintf(
			"if this host's clock is right, make a new authority with postroad ca init, issue all certificates again and copy %s, %s and %s here",
			f.CA, f.Cert, f.Key)
	}
	return fmt.Sprintf("if this host's clock is right, issue it again with postroad ca issue and copy %s and %s here", f.Cert, f.Key)
}

// Reload reads the files again if they have changed since they were read. A
// certificate for somebody else, or one that the authority did not sign, is an
// error; then, and while a renewal is only half written, what was read before
// stays, and the next call tries again.
func (id *Identity) Reload() (changed bool, err error) {
	return id.reload(func() (*material, error) {
		m, name, err := read(id.files, id.folder, id.Record())
		if err == nil && name != id.Name {
			return nil, fmt.Errorf("%s: is for %s; this is %s", id.files.Cert, name, id.Name)
		}
		return m, err
	})
}

// Certificate returns the holder's present chain with its key. The caller must not change it.
func (id *Identity) Certificate() *tls.Certificate { return &id.now.Load().cert }

// NotAfter is when the certificate expires.
func (id *Identity) NotAfter() time.Time { return id.now.Load().cert.Leaf.NotAfter }

// Verify checks that a chain, leaf first, was signed by the cluster's authority
// and returns whom it names.
func (id *Identity) Verify(chain []*x509.Certificate) (Name, error) {
	return id.VerifyAt(chain, time.Now())
}

// VerifyAt is [Identity.Verify] with the certificates' dates compared to the given time.
// Withdrawals count whenever they were made.
func (id *Identity) VerifyAt(chain []*x509.Certificate, at time.Time) (Name, error) {
	if len(chain) == 0 {
		return Name{}, errors.New("the peer showed no certificate")
	}
	if _, err := id.now.Load().anchors.verify(chain, "peer", at); err != nil {
		return Name{}, err
	}
	n, err := NameOf(chain[0])
	if err != nil {
		return Name{}, err
	}
	if n.Organization != id.Name.Organization {
		return Name{}, fmt.Errorf("certificate of organization %q, this is %q", n.Organization, id.Name.Organization)
	}
	return n, nil
}

// PeerServer is the name of the node at the other end of a TLS connection, ""
// and false if the peer is not a node of this organisation.
func (id *Identity) PeerServer(s tls.ConnectionState) (string, bool) {
	n, err := id.Verify(s.PeerCertificates)
	return n.Name, err == nil && n.Role == RoleServer
}

func (id *Identity) serverCertificate(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	return &id.now.Load().cert, nil
}

// clientCertificate ends the handshake if the own certificate has expired. The peer would only
// answer "bad certificate", and would then look like the one at fault.
func (id *Identity) clientCertificate(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
	cert := &id.now.Load().cert
	if now := time.Now(); now.After(cert.Leaf.NotAfter) {
		return nil, &validityError{holderOf(cert.Leaf), "own", cert.Leaf, now}
	}
	return cert, nil
}

// ServerTLS is for gossip, admin and etcd listeners: only holders of a
// certificate of this organisation may connect. crypto/tls asks for any
// certificate and VerifyConnection, which resumed sessions meet too, judges it by the
// authority of the moment.
func (id *Identity) ServerTLS() *tls.Config {
	return &tls.Config{
		MinVersion:     tls.VersionTLS13,
		GetCertificate: id.serverCertificate,
		ClientAuth:     tls.RequireAnyClientCert,
		VerifyConnection: func(s tls.ConnectionState) error {
			_, err := id.Verify(s.PeerCertificates)
			return err
		},
	}
}

// MailTLS is for SMTP listeners: strangers may use STARTTLS with or without a
// certificate of their own; whether a client is a node is asked of
// [Identity.PeerServer] later. RFC 8996 rules out TLS below 1.2.
func (id *Identity) MailTLS() *tls.Config {
	return &tls.Config{
		MinVersion:     tls.VersionTLS12,
		GetCertificate: id.serverCertificate,
		ClientAuth:     tls.RequestClientCert,
	}
}

// nodeProtocol is the ALPN name (RFC 7301) by which a node asks a mail listener
// for the certificate of the cluster: the listener may have others, for hosts.
const nodeProtocol = "postroad"

// AsksForNode says whether the client of a mail listener is a node that wants
// to see this one's certificate.
func AsksForNode(hello *tls.ClientHelloInfo) bool {
	return slices.Contains(hello.SupportedProtos, nodeProtocol)
}

// MailClientTLS is [Identity.ClientTLS] for a mail listener. The listener need
// not know the ALPN name: then it has the cluster's certificate alone.
func (id *Identity) MailClientTLS(server string) *tls.Config {
	c := id.ClientTLS(server)
	c.NextProtos = []string{nodeProtocol}
	return c
}

// ClientTLS is for connections to the node called server; any node of the
// organisation will do when server is empty.
func (id *Identity) ClientTLS(server string) *tls.Config {
	return id.clientTLS(func(n Name) error {
		switch {
		case n.Role != RoleServer:
			return fmt.Errorf(string(phrase.PeerIs)+"%s, not a node", n)
		case server != "" && n.Name != server:
			return fmt.Errorf(string(phrase.PeerIs)+"node %q, expected %q", n.Name, server)
		}
		return nil
	})
}

// EtcdTLS is for connections to `postroad etcd`. A member whose certificate was issued by hand has
// the role of a node.
func (id *Identity) EtcdTLS() *tls.Config {
	return id.clientTLS(func(n Name) error {
		if !n.Role.IsHost() {
			return fmt.Errorf(string(phrase.PeerIs)+"%s, not an etcd member", n)
		}
		return nil
	})
}

func (id *Identity) clientTLS(expected func(Name) error) *tls.Config {
	return &tls.Config{
		MinVersion:           tls.VersionTLS13,
		GetClientCertificate: id.clientCertificate,
		// The chain and the identity are checked below; host names are not (see
		// the package comment).
		InsecureSkipVerify: true,
		VerifyConnection: func(s tls.ConnectionState) error {
			n, err := id.Verify(s.PeerCertificates)
			if err != nil {
				return err
			}
			return expected(n)
		},
	}
}
