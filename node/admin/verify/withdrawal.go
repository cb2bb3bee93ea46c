package verify

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	trustv1 "github.com/postroad/postroad/proto/postroad/trust/v1"
)

// The roles of authorities in a trustv1.Certificate.
const (
	RoleRoot   = "root"
	RoleIssuer = "issuer"
)

// IsAuthority reports whether the certificate signs others.
func IsAuthority(c *trustv1.Certificate) bool {
	return c.GetRole() == RoleRoot || c.GetRole() == RoleIssuer
}

// Holder names the holder of a certificate as commands take it, such as "server/paris-1".
func Holder(c *trustv1.Certificate) string {
	if c.GetName() == "" {
		return c.GetRole()
	}
	return c.GetRole() + "/" + c.GetName()
}

// Withdrawal is the effect that a withdrawal would have.
type Withdrawal struct {
	// Lost are the certificates that are valid now and would be refused.
	Lost []*trustv1.Certificate
	// Kept are the certificates that would still be valid.
	Kept []*trustv1.Certificate
	// Caller says that the caller's own certificate would be refused.
	Caller bool
	// Node is the name of the asked node, if its certificate would be refused.
	Node string
	// Members is the size of etcd, and MembersLost the number of members that would be refused.
	Members, MembersLost int
	// Silent are the nodes and members whose certificates are not known, each with the reason.
	Silent map[string]string
}

const (
	newRootFirst   = "introduce a new root with `postroadctl ca replace` first, and then retire this one with `postroadctl ca retire`"
	newIssuerFirst = "make a new host authority with `postroadctl ca issuer SERVER` first, " +
		"and wait until `postroadctl ca list` shows that the hosts have renewed"
)

// Refusal says why the withdrawal must not be made. force overrides the reasons that cost single
// holders their access, but never those that lock everybody out.
func (w Withdrawal) Refusal(force bool) error {
	isRoot := func(c *trustv1.Certificate) bool { return c.GetRole() == RoleRoot }
	signs := slices.ContainsFunc(w.Lost, IsAuthority)
	overridden := force && w.Node == ""
	switch {
	case slices.ContainsFunc(w.Lost, isRoot) && !slices.ContainsFunc(w.Kept, isRoot):
		return errors.New("this is the only root, and without it no certificate is valid; " + newRootFirst)
	case slices.ContainsFunc(w.Lost, func(c *trustv1.Certificate) bool { return c.GetRole() == RoleIssuer && c.GetInUse() }):
		return errors.New("this withdraws the host authority that issues the certificates of all hosts; " + newIssuerFirst)
	case w.Caller:
		return errors.New("this withdraws the certificate that you are using; run the command with another administrator's context (`--context`)")
	case signs && !overridden && len(w.dependants()) > 0:
		return fmt.Errorf(
			"these holders still depend on the authority: %s; hosts get new certificates from the issuer, and people with `postroadctl user renew`; "+
				"when `postroadctl ca list` shows that, run the command again%s", strings.Join(w.dependants(), ", "), w.orForce())
	case w.MembersLost > 0 && 2*(w.Members-w.MembersLost) <= w.Members:
		return fmt.Errorf("this refuses %d of the %d members of etcd, which would then take no changes; "+
			"give the members new keys and certificates first, or add other members",
			w.MembersLost, w.Members)
	case force:
		return nil
	case w.Node != "":
		return fmt.Errorf(
			"this withdraws the certificate of %s, which is the node that you are connected to; ask another node with --endpoint, or give --force", w.Node)
	case signs && len(w.Silent) > 0:
		return fmt.Errorf(
			"no answer came from %s, which may still depend on the authority; start them and let them renew, or give --force and join them again later",
			strings.Join(slices.Sorted(maps.Keys(w.Silent)), ", "))
	}
	return nil
}

func (w Withdrawal) orForce() string {
	if w.Node != "" {
		return ""
	}
	return ", or give --force to shut them out"
}

// dependants are the hosts and people who lose their access only because their authority is withdrawn.
func (w Withdrawal) dependants() (holders []string) {
	for _, c := range w.Lost {
		by := c.GetWithdrawal().GetKey()
		if IsAuthority(c) || by == "" || by == c.GetKey() {
			continue
		}
		hasAnother := slices.ContainsFunc(w.Kept, func(k *trustv1.Certificate) bool { return !isHost(k) && k.GetName() == c.GetName() })
		if c.GetInUse() || !isHost(c) && !hasAnother {
			holders = append(holders, Holder(c))
		}
	}
	return slices.Compact(holders)
}
