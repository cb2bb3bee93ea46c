package directory

import (
	"fmt"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// Restraint says what a server may not do without a person's signature. `security: strict` and a
// Server's `perimeter` set it. `signedOrders` and two flags of the members are spellings of its parts.
type Restraint struct {
	// Changes says why the server may change nothing in the directory, apart from its duties. It is
	// empty if the server may.
	Changes string
	// Actions forbids actions on the mail of other nodes.
	Actions bool
	// Perimeter withholds the password hashes.
	Perimeter bool
}

// MemberFlags are the flags of `postroad etcd` that apply to one server. Only a member knows them.
type MemberFlags struct{ NodesReadOnly, Perimeter bool }

// RestraintOf derives the restraint of the named server. The organisation and the server may be nil.
func RestraintOf(organization *directoryv1.Organization, name string, server *directoryv1.Server, flags MemberFlags) Restraint {
	strict := organization.GetSecurity() == directoryv1.Security_SECURITY_STRICT
	r := Restraint{Actions: strict || organization.GetSignedOrders(), Perimeter: server.GetPerimeter() || flags.Perimeter}
	switch {
	case strict:
		r.Changes = "the organisation has `security: strict`, so nodes may only read the directory"
	case flags.NodesReadOnly:
		r.Changes = "nodes may only read the directory here (--nodes-read-only)"
	case r.Perimeter:
		r.Changes = fmt.Sprintf("Server/%s is in the perimeter, where nodes may only read the directory", name)
	}
	return r
}

// SignsActions reports whether every action on the mail of another node needs a signature.
func SignsActions(organization *directoryv1.Organization) bool {
	return RestraintOf(organization, "", nil, MemberFlags{}).Actions
}
