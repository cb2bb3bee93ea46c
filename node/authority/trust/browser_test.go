package trust

import (
	"crypto/x509"
	"path/filepath"
	"testing"
	"time"
)

func TestCertificateForABrowserOpensNoOtherEtcd(t *testing.T) {
	dir := t.TempDir()
	now := time.Now()
	ca, err := OpenAuthority(dir, "example", now)
	if err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AddCert(ca.Certificate())
	files := Files{CA: filepath.Join(dir, AuthorityCert), Cert: filepath.Join(dir, "ada.crt"), Key: filepath.Join(dir, "ada.key")}
	for _, role := range []Role{RoleViewer, RoleOperator, RoleAdmin} {
		name := Name{"example", role, "ada"}
		if err := ca.IssueForBrowser(name, files.Cert, files.Key, now); err != nil {
			t.Fatal(err)
		}
		id, err := Load(files)
		if err != nil || id.Name != name {
			t.Fatalf("%s: the organisation does not accept the certificate: %v", role, err)
		}
		// crypto/tls makes this check for an etcd with --client-cert-auth.
		_, err = id.Certificate().Leaf.Verify(x509.VerifyOptions{Roots: roots, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}})
		if (err == nil) != (role == RoleAdmin) {
			t.Errorf("%s: the verdict of an etcd that knows no roles is %v", role, err)
		}
	}
	if ca.IssueForBrowser(Name{"example", RoleServer, "paris-1"}, files.Cert, files.Key, now) == nil {
		t.Error("a node got a certificate for a browser")
	}
}
