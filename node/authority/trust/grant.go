package trust

import (
	"cmp"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"time"
)

// A grant is a permit that a member of etcd signs for a person who has no key. See package grants.

// GrantCheck says why the holder of a chain may not sign grants for the node of that name.
type GrantCheck func(signer Name, chain []*x509.Certificate, node string) error

// Grant signs a permit of a console session in a person's name. It ends at the given time.
func (id *Identity) Grant(p Permit, person Name, until time.Time) ([]byte, error) {
	p.For = &person
	p.Session = true
	return id.Sign(p, until.Add(-delegationLife))
}

// IsGrant reports whether a delegation claims to be a grant. It verifies nothing.
func IsGrant(written []byte) bool {
	signer, err := Signer(written)
	return err == nil && roleOf(signer).IsHost()
}

// GroundsOf returns the grounds in a ticket. It verifies nothing.
func GroundsOf(ticket []byte) ([]byte, error) {
	var d delegation
	var p Permit
	err := json.Unmarshal(ticket, &d)
	err = cmp.Or(err, json.Unmarshal(d.Order, &p))
	return p.Grounds, err
}

// grantee returns the person for whom a host has signed a permit.
func (p Permit) grantee(signer Name, chain []*x509.Certificate, node string, check GrantCheck) (Name, error) {
	switch {
	case check == nil || p.For == nil:
		return Name{}, fmt.Errorf("%s is no administrator", signer)
	case !p.For.Role.IsPerson() || p.For.Organization != signer.Organization || !p.Session:
		return Name{}, errors.New("a member of etcd may sign only for a person's session of the web console")
	}
	return *p.For, check(signer, chain, node)
}
