package issuer

import (
	"crypto/x509"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/postroad/postroad/node/authority/trust"
	"github.com/postroad/postroad/store/directory"
)

// Found makes the first host of an organisation its issuer, and gives its node and its member
// their keys and certificates. It writes the CA files only where they are missing. The caller puts
// the returned record into etcd. Found may be repeated, and then keeps all keys.
func Found(root *trust.Authority, server string, nodeHosts, memberHosts []string, at Place, now time.Time) (trust.Record, error) {
	return found(root, trust.Record{}, keyFile, server, nodeHosts, memberHosts, at, now)
}

// Refound is [Found] for an organisation that has lost its issuer, and whose record is known. The
// host's node may be running: it takes the key over when the returned record reaches it.
func Refound(root *trust.Authority, known trust.Record, server string, hosts []string, at Place, now time.Time) (trust.Record, error) {
	return found(root, known, nextKeyFile, server, hosts, hosts, at, now)
}

func found(root *trust.Authority, known trust.Record, keyName, server string, nodeHosts, memberHosts []string, at Place, now time.Time) (trust.Record, error) {
	folder := filepath.Join(at.NodeData, folderName)
	key, err := keyIn(filepath.Join(folder, keyName))
	if err != nil {
		return trust.Record{}, err
	}
	cert := foundedBefore(root, at)
	if cert == nil || !key.PublicKey.Equal(cert.PublicKey) {
		if cert, err = root.SignHostAuthority(server, key.Public(), now); err != nil {
			return trust.Record{}, err
		}
	}
	authority, err := trust.HostAuthority(cert, key)
	if err != nil {
		return trust.Record{}, err
	}
	name, err := trust.NameOf(cert)
	if err != nil {
		return trust.Record{}, err
	}
	record, _ := known.Merge(trust.Record{Authorities: [][]byte{cert.Raw}}) // the last authority is the issuer
	issued, err := readBook(folder)
	if err != nil {
		return trust.Record{}, err
	}
	for _, h := range []struct {
		role  trust.Role
		files trust.Files
		data  string
		hosts []string
	}{{trust.RoleServer, at.Node, at.NodeData, nodeHosts}, {trust.RoleMember, at.Member, at.MemberData, memberHosts}} {
		if h.files == (trust.Files{}) {
			continue
		}
		if _, err := os.Stat(h.files.CA); errors.Is(err, fs.ErrNotExist) {
			if err := write(h.files.CA, trust.EncodeCertificates(root.Certificate()), 0o644); err != nil {
				return trust.Record{}, err
			}
		}
		key, err := keyIn(h.files.Key)
		if err != nil {
			return trust.Record{}, err
		}
		name.Role = h.role
		leaf, err := authority.Sign(name, key.Public(), h.hosts, now, directory.DefaultCertificateLifetime)
		if err != nil {
			return trust.Record{}, err
		}
		issued.enter(leaf)
		if err := install(h.files, h.data, trust.EncodeCertificates(leaf, cert), record); err != nil {
			return trust.Record{}, err
		}
	}
	return record, issued.save(folder, now)
}

// foundedBefore returns the host authority that an earlier call has signed with this root, or nil.
func foundedBefore(root *trust.Authority, at Place) *x509.Certificate {
	text, _ := os.ReadFile(at.Node.Cert) // without the file there was no earlier call
	if chain := trust.ParseCertificates(text); len(chain) > 1 && chain[1].CheckSignatureFrom(root.Certificate()) == nil {
		return chain[1]
	}
	return nil
}
