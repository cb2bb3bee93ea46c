package steward

import (
	"bytes"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"sigs.k8s.io/yaml"

	"github.com/postroad/postroad/cmd/contexts"
	"github.com/postroad/postroad/internal/container"
	"github.com/postroad/postroad/node"
	"github.com/postroad/postroad/node/authority/trust"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/safefile"
)

const (
	caFolder = ownFolder + "/ca"
	// contextsFile is what the chart names in POSTROAD_CONFIG.
	contextsFile   = ownFolder + "/contexts.yaml"
	nodeConfigFile = nodeFolder + "/node.yaml"
	// administrator is the name under which stewards, and commands in their containers, change the organisation.
	administrator = "steward"

	certificateLife = directory.DefaultCertificateLifetime
)

// holder is the owner of one of the pod's three certificates.
type holder struct {
	name  trust.Name
	hosts []string
	files trust.Files
}

func filesIn(folder, name string) trust.Files {
	return trust.Files{CA: filepath.Join(folder, trust.AuthorityCert), Cert: filepath.Join(folder, name+".crt"), Key: filepath.Join(folder, name+".key")}
}

func nodeFiles() trust.Files          { return filesIn(nodeFolder, "node") }
func memberFiles() trust.Files        { return filesIn(ownFolder, "etcd") }
func administratorFiles() trust.Files { return filesIn(ownFolder, administrator) }

func (s *steward) holders() []holder {
	name := func(role trust.Role, name string) trust.Name {
		return trust.Name{Organization: s.charter.organization, Role: role, Name: name}
	}
	own := []string{s.host(s.self)}
	return []holder{
		{name(trust.RoleServer, s.pod(s.self)), slices.Concat(own, s.values.publicNames(), s.serviceNames(s.name), s.serviceNames(s.name+"-console")), nodeFiles()},
		{name(trust.RoleMember, s.pod(s.self)), own, memberFiles()},
		{name(trust.RoleAdmin, administrator), nil, administratorFiles()},
	}
}

// certificate returns nil if the holder has none yet.
func (h holder) certificate() *x509.Certificate {
	text, _ := os.ReadFile(h.files.Cert) // a file that cannot be read is written again
	if chain := trust.ParseCertificates(text); len(chain) > 0 {
		return chain[0]
	}
	return nil
}

// certify makes the holder's key and certificate, or renews the certificate if that is due.
func (h holder) certify(ca *trust.Authority, now time.Time) error {
	old := h.certificate()
	if old == nil {
		return h.rekey(ca, now)
	}
	fresh := !now.Before(old.NotBefore) && now.Sub(trust.IssuedAt(old)) < certificateLife/3
	if fresh && slices.Equal(old.DNSNames, h.hosts) && bytes.Equal(old.AuthorityKeyId, ca.Certificate().SubjectKeyId) {
		return nil
	}
	old.DNSNames = h.hosts
	renewed, err := ca.Renew(old, now, certificateLife) // a withdrawal of the holder outlasts a renewal
	if err != nil {
		return err
	}
	return safefile.Write(h.files.Cert, trust.EncodeCertificates(renewed), 0o644)
}

func (h holder) rekey(ca *trust.Authority, now time.Time) error {
	key, err := trust.NewKey()
	if err != nil {
		return err
	}
	cert, errCert := ca.Sign(h.name, key.Public(), h.hosts, now, certificateLife)
	text, errKey := trust.EncodeKey(key)
	if err := errors.Join(errCert, errKey); err != nil {
		return err
	}
	// The old certificate goes first, so that a crash never leaves it beside the new key.
	if err := os.RemoveAll(h.files.Cert); err != nil {
		return err
	}
	if err := safefile.Write(h.files.Key, text, 0o600); err != nil {
		return err
	}
	return safefile.Write(h.files.Cert, trust.EncodeCertificates(cert), 0o644)
}

// writeChanged leaves a file alone that has this content, so that its readers see no change.
func writeChanged(path string, content []byte) error {
	if old, err := os.ReadFile(path); err == nil && bytes.Equal(old, content) {
		return nil
	}
	if err := safefile.MakeFolder(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	return safefile.Write(path, content, 0o600)
}

// certify keeps the certificates of the pod and the context for postroadctl valid.
func (s *steward) certify() error {
	for _, name := range []string{trust.AuthorityCert, trust.AuthorityKey} {
		if err := writeChanged(filepath.Join(caFolder, name), s.charter.secret.Data[name]); err != nil {
			return err
		}
	}
	for _, h := range s.holders() {
		if err := writeChanged(h.files.CA, s.charter.roots()); err != nil {
			return err
		}
		if err := h.certify(s.charter.ca, time.Now()); err != nil {
			return fmt.Errorf("the certificate of the %s: %w", h.name.Role, err)
		}
	}
	return s.writeContext()
}

func (s *steward) writeContext() error {
	cert, errCert := os.ReadFile(administratorFiles().Cert)
	key, errKey := os.ReadFile(administratorFiles().Key)
	c := contexts.Context{Name: contexts.NameFor(trust.Name{Organization: s.charter.organization, Name: administrator}),
		Endpoints: []string{s.adminAddress(s.self)}, CA: string(s.charter.roots()), Cert: string(cert), Key: string(key), CADir: caFolder}
	text, err := (&contexts.File{Current: c.Name, Contexts: []contexts.Context{c}}).Encode()
	if err := errors.Join(errCert, errKey, err); err != nil {
		return err
	}
	return writeChanged(contextsFile, text)
}

// configureNode writes node.yaml, for which the other container waits. A running node would not read a change.
func (s *steward) configureNode() error {
	if _, err := os.Stat(nodeConfigFile); err == nil {
		return nil
	}
	text, err := yaml.Marshal(node.Config{
		Name: s.pod(s.self), Organization: s.charter.organization, Data: container.Data, AdminSocket: container.Packaged().Socket,
		TLS: nodeFiles(), Etcd: node.EtcdConfig{Endpoints: s.etcdURLs(s.charter.members())}, Metrics: ":" + strconv.Itoa(portMetrics),
		Console: node.ConsoleConfig{Enabled: true, Names: slices.Concat(s.values.ConsoleNames, s.serviceNames(s.name+"-console"))},
	})
	if err := errors.Join(err, writeChanged(filepath.Join(nodeFolder, departuresFile), []byte(strconv.Itoa(s.volume.Departures)))); err != nil {
		return err
	}
	return writeChanged(nodeConfigFile, text)
}
