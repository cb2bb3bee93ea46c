// Package essential decides which servers an organisation cannot do without: the issuer of certificates, and the host of the
// only member of etcd. Deleting a Server locks its host out, so such a deletion may be impossible to undo.
// The store and `postroadctl node remove` both refuse by this rule.
package essential

import (
	"slices"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// Cluster holds the facts that the configuration lacks.
type Cluster struct {
	// Issuer is empty if certificates are issued by hand.
	Issuer  string
	Members []*directoryv1.Member
}

// Reasons says why a server must stay, each time with the fix. member is the element of Members on its host, or nil.
func (c Cluster) Reasons(server string, member *directoryv1.Member) (reasons []string) {
	if server == c.Issuer {
		reasons = append(reasons, "It issues the organisation's certificates. Choose another issuer with 'postroadctl ca issuer OTHER'.")
	}
	otherVoter := func(m *directoryv1.Member) bool { return m != member && votes(m) }
	if votes(member) && !slices.ContainsFunc(c.Members, otherVoter) {
		reasons = append(reasons, "It runs the only member of etcd. Add another with 'postroadctl node add NAME --etcd'.")
	}
	return reasons
}

// votes is false for a member without a name, which has never started.
func votes(m *directoryv1.Member) bool { return m.GetRole() != "learner" && m.GetName() != "" }
