// Package trusttest issues real certificates for tests.
package trusttest

import (
	"context"
	"path/filepath"
	"testing"
	"time"

	"google.golang.org/grpc/metadata"

	"github.com/postroad/postroad/node/authority/trust"
)

// Authority is the certificate authority of one organisation, in a folder of the test.
type Authority struct {
	t                 testing.TB
	dir, organization string
	ca                *trust.Authority
}

func New(t testing.TB, organization string) *Authority {
	t.Helper()
	dir := t.TempDir()
	ca, err := trust.OpenAuthority(dir, organization, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	return &Authority{t, dir, organization, ca}
}

// Files issues a certificate that is also valid for 127.0.0.1.
func (a *Authority) Files(role trust.Role, name string) trust.Files {
	a.t.Helper()
	base := filepath.Join(a.t.TempDir(), name)
	f := trust.Files{CA: filepath.Join(a.dir, trust.AuthorityCert), Cert: base + ".crt", Key: base + ".key"}
	if err := a.ca.Issue(trust.Name{Organization: a.organization, Role: role, Name: name}, []string{"127.0.0.1"}, f.Cert, f.Key, time.Now()); err != nil {
		a.t.Fatal(err)
	}
	return f
}

// Identity issues a certificate and loads it.
func (a *Authority) Identity(role trust.Role, name string) *trust.Identity {
	a.t.Helper()
	id, err := trust.Load(a.Files(role, name))
	if err != nil {
		a.t.Fatal(err)
	}
	return id
}

// Signed returns a context in which the server carries a new administrator's permission to call a method.
func (a *Authority) Signed(server, method string) context.Context {
	a.t.Helper()
	node := trust.Name{Organization: a.organization, Role: trust.RoleServer, Name: server}
	permission, err := a.Identity(trust.RoleAdmin, "ada").Delegate(node, method, time.Now())
	if err != nil {
		a.t.Fatal(err)
	}
	return metadata.AppendToOutgoingContext(a.t.Context(), trust.DelegationKey, string(permission))
}
