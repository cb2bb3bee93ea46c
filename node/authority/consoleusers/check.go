package consoleusers

import (
	"context"
	"errors"
	"fmt"
	"time"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/ldap"
)

// checkWithin lets doctor hear of a silent server before doctor's own limit ends the check.
const checkWithin = 7 * time.Second

// Check returns nil if this host reaches the provider or the LDAP directory of a SignIn now. It returns
// a refusal if the LDAP directory hides the state of users, or lacks a group that has a role.
// source is nil for OpenID Connect.
func (c *Client) Check(ctx context.Context, s *directoryv1.SignIn, source *directoryv1.DirectorySource) error {
	ctx, cancel := context.WithTimeout(ctx, checkWithin)
	defer cancel()
	if s.GetOidc() != nil {
		p, err := discover(ctx, s.GetOidc())
		if err != nil {
			return err
		}
		return p.checkKeys(ctx)
	}
	err := c.passwords.CheckState(ctx, realmOf(s, source))
	if hidden, ok := errors.AsType[*ldap.HiddenStateError](err); ok {
		return Refusal(hidden.Error())
	} else if err != nil {
		return err
	}
	missing, err := c.passwords.MissingGroups(ctx, realmOf(s, source), groupsOf(s))
	if err == nil && len(missing) > 0 {
		return Refusal(fmt.Sprintf("the LDAP directory does not show the groups %q; correct their names, or the rights of the source's account", missing))
	}
	return err
}

// CheckSecret returns nil if this host has the client secret of a provider, or if none is needed.
func CheckSecret(spec *directoryv1.OpenIDProvider) error {
	_, err := readSecret(spec)
	return err
}
