package trust_test

import (
	"crypto/x509"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/node/authority/trust"
	"github.com/postroad/postroad/node/authority/trust/trusttest"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

func TestGrants(t *testing.T) {
	ca := trusttest.New(t, "example")
	now := time.Now()
	member := ca.Identity(trust.RoleMember, "hub")
	paris := ca.Identity(trust.RoleServer, "paris")
	oslo := ca.Identity(trust.RoleServer, "oslo")
	agrees := func(trust.Name, []*x509.Certificate, string) error { return nil }
	objects := func(trust.Name, []*x509.Certificate, string) error { return errors.New("the check objects") }
	for name, c := range map[string]struct {
		signer, bearer *trust.Identity
		role           trust.Role
		check          trust.GrantCheck
		after          time.Duration
		refusal        string
	}{
		"a good grant":                    {member, paris, trust.RoleAdmin, agrees, 0, ""},
		"a reader that expects no grants": {member, paris, trust.RoleAdmin, nil, 0, "no administrator"},
		"a check that fails":              {member, paris, trust.RoleAdmin, objects, 0, "the check objects"},
		"another node":                    {member, oslo, trust.RoleAdmin, agrees, 0, "not for"},
		"a role that is too weak":         {member, paris, trust.RoleOperator, agrees, 0, "no administrator"},
		"a host as the person":            {member, paris, trust.RoleServer, agrees, 0, "only for a person"},
		"a grant that has ended":          {member, paris, trust.RoleAdmin, agrees, 2 * time.Minute, "ended at"},
		"a viewer who signs for an admin": {ca.Identity(trust.RoleViewer, "vera"), paris, trust.RoleAdmin, agrees, 0, "no administrator"},
	} {
		person := trust.Name{Organization: "example", Role: c.role, Name: "ada"}
		permit := trust.Permit{Node: paris.Name.String(), Method: directoryv1.DirectoryService_Apply_FullMethodName}
		written, err := c.signer.Grant(permit, person, now.Add(time.Minute))
		if err != nil {
			t.Fatal(err)
		}
		p, err := oslo.PermitOrGrant(written, c.bearer.Certificate().Leaf, now.Add(c.after), c.check)
		switch {
		case c.refusal == "" && (err != nil || p.By != person || p.Member != "hub" || !p.Session):
			t.Errorf("%s: got %+v, %v", name, p, err)
		case c.refusal != "" && (err == nil || !strings.Contains(err.Error(), c.refusal)):
			t.Errorf("%s: got the error %v, want %q", name, err, c.refusal)
		}
	}
}
