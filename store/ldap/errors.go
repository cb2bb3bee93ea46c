package ldap

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	goldap "github.com/go-ldap/ldap/v3"

	"github.com/postroad/postroad/internal/secret"
)

// One cause has one text, without ports or times, so that a failure that lasts is logged once.
var (
	errBroken  = errors.New("the connection broke before the answer was complete; look at the server's log, and at firewalls on the way")
	errAccount = errors.New("cannot sign in")
	errMissing = errors.New("does not exist, or the account may not see it")

	errAdminLimit = errors.New("the server has a limit for this account")
)

// answered is the result that a server has sent; nil if the error is none.
func answered(err error) *goldap.Error {
	if e, ok := errors.AsType[*goldap.Error](err); ok && (e.ResultCode < goldap.ErrorNetwork || e.ResultCode > goldap.ErrorMalformedPacket) {
		return e
	}
	return nil
}

func quote(e *goldap.Error) string {
	return fmt.Sprintf("result %d, %s: %.200q", e.ResultCode, goldap.LDAPResultCodeMap[e.ResultCode], strings.TrimRight(e.Err.Error(), "\x00\n"))
}

// withoutPassword returns the answer to a bind as it may be quoted. A proxy may repeat the request.
func withoutPassword(e *goldap.Error, password string) *goldap.Error {
	return &goldap.Error{ResultCode: e.ResultCode, Err: errors.New(secret.Hide(e.Err.Error(), "[secret]", password))}
}

func dialError(err error) error {
	if _, ok := errors.AsType[*net.DNSError](err); ok {
		return errors.New("DNS gives no address for it; correct urls, or the name servers of the host that reads")
	}
	if e, ok := errors.AsType[*net.OpError](err); ok {
		err = e.Err
	}
	return fmt.Errorf("cannot be reached (%w); look at the server and the way to it, or correct urls", err)
}

// tlsError goes by the text, which is all that StartTLS leaves of the cause.
func tlsError(err error) error {
	if err == nil {
		return nil
	}
	if e := answered(err); e != nil {
		return fmt.Errorf("refuses StartTLS (%s); give it a certificate, use ldaps://, or set plaintext", quote(e))
	}
	if _, why, ok := strings.Cut(strings.TrimSuffix(err.Error(), ")"), "x509: "); ok {
		return fmt.Errorf("its certificate cannot be read (%.200q); issue another", why)
	}
	return errors.New(
		"TLS does not begin; use ldaps:// for ports 636 and 3269 and ldap:// for 389 and 3268, and see that the server has a certificate and TLS 1.2")
}

func (a access) bindError(res *goldap.SimpleBindResult, err error) error {
	e := answered(err)
	switch {
	case err == nil:
		return nil
	case e == nil:
		return errBroken
	case e.ResultCode != goldap.LDAPResultInvalidCredentials && e.ResultCode != goldap.LDAPResultInvalidDNSyntax:
		return resultError(withoutPassword(e, a.password))
	}
	policy := policyError(res)
	why := "the name or the password is wrong; correct passwordFile, or user: a distinguished name, or NAME@DOMAIN for Active Directory"
	switch {
	case windowsError(e, "532", "773"), policy == goldap.BeheraPasswordExpired:
		why = "its password has expired; set a new one in the directory and write it into passwordFile"
	case windowsError(e, "775"), policy == goldap.BeheraAccountLocked:
		why = "the account is locked; see that passwordFile is right, then unlock it"
		if a.doubt != "" {
			why = "the account is locked, and passwordFile has " + a.doubt + "; write it again, then unlock the account"
		}
	case windowsError(e, "533", "701"):
		why = "the account is disabled or has expired; enable it in the directory"
	case windowsError(e, "530", "531"):
		why = "the account is limited to certain hours or computers; lift that in the directory"
	case windowsError(e, "52f"):
		why = "the account may not sign in with a password by LDAP; take it out of the group Protected Users"
	case a.doubt != "":
		why = "the password is refused, and passwordFile has " + a.doubt + "; write it again"
	}
	return fmt.Errorf("%s %w: %s", a.user, errAccount, why)
}

// policyError is what OpenLDAP's password policy has against a bind, or -1.
func policyError(res *goldap.SimpleBindResult) int8 {
	if res != nil {
		if c, ok := goldap.FindControl(res.Controls, goldap.ControlTypeBeheraPasswordPolicy).(*goldap.ControlBeheraPasswordPolicy); ok {
			return c.Error
		}
	}
	return -1
}

// windowsError says whether Active Directory has put one of these errors of Windows into its text.
func windowsError(e *goldap.Error, codes ...string) bool {
	return e != nil && slices.ContainsFunc(codes, func(code string) bool { return strings.Contains(e.Err.Error(), "data "+code) })
}

func searchError(base string, err error) error {
	e := answered(err)
	switch {
	case err == nil:
		return nil
	case e == nil:
		return errBroken
	case e.ResultCode == goldap.LDAPResultNoSuchObject:
		return fmt.Errorf("%q %w; correct bases, or the account's rights", base, errMissing)
	case e.ResultCode == goldap.LDAPResultReferral:
		return fmt.Errorf(
			"%q is kept by another server, and referrals are not followed; correct bases, or name that server or a global catalog (port 3269) in urls", base)
	}
	return fmt.Errorf("%q: %w", base, resultError(e))
}

func resultError(e *goldap.Error) error {
	cure := "look at the server's log"
	switch e.ResultCode {
	case goldap.LDAPResultAdminLimitExceeded:
		return fmt.Errorf(`%w (%s); lift it, in OpenLDAP by: limits dn.exact="USER" size=unlimited size.unchecked=unlimited`, errAdminLimit, quote(e))
	case goldap.LDAPResultSizeLimitExceeded:
		return errors.New(
			`the server gives this account only a part of the entries; lift its size limit, in OpenLDAP by: limits dn.exact="USER" size=unlimited`)
	case goldap.LDAPResultTimeLimitExceeded:
		cure = "lift the account's time limit, or narrow bases and filter"
	case goldap.LDAPResultStrongAuthRequired, goldap.LDAPResultConfidentialityRequired:
		cure = "it wants TLS: leave out plaintext"
	case goldap.LDAPResultOperationsError, goldap.LDAPResultInsufficientAccessRights, goldap.LDAPResultInappropriateAuthentication:
		cure = "give the source credentials of an account that may read there"
	}
	return fmt.Errorf("the server refuses (%s); %s", quote(e), cure)
}
