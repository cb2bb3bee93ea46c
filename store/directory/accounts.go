package directory

import (
	"crypto/rand"
	"crypto/subtle"
	"errors"
	"slices"

	"github.com/xdg-go/scram"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

const (
	// minIterations is the floor of RFC 7677 section 4.
	minIterations = 4096
	// iterations costs some milliseconds for each login with PLAIN.
	iterations = 10000
	saltSize   = 16
	keySize    = 32 // SHA-256
)

// HashPassword derives the keys that are stored instead of a password. It fails
// for passwords that SASLprep (RFC 4013) does not allow.
func HashPassword(password string) (*directoryv1.ScramKeys, error) {
	salt := make([]byte, saltSize)
	rand.Read(salt) // never fails, says crypto/rand
	return newKeys(password, salt)
}

func newKeys(password string, salt []byte) (*directoryv1.ScramKeys, error) {
	if password == "" {
		return nil, errors.New("the password is empty")
	}
	stored, err := derive(password, salt, iterations)
	if err != nil {
		return nil, err
	}
	return &directoryv1.ScramKeys{
		Salt: salt, Iterations: iterations, StoredKey: stored.StoredKey, ServerKey: stored.ServerKey,
	}, nil
}

func derive(password string, salt []byte, iterations int) (scram.StoredCredentials, error) {
	// The user name takes no part in the keys (RFC 5802 section 3).
	client, err := scram.SHA256.NewClient("user", password, "")
	if err != nil {
		return scram.StoredCredentials{}, err
	}
	return client.GetStoredCredentialsWithError(scram.KeyFactors{Salt: string(salt), Iters: iterations})
}

// VerifyPassword says whether the password is the one behind the keys. It takes
// the same time for a wrong password and for missing keys, so that callers can
// pass nil for an unknown account and tell nobody which accounts exist.
func VerifyPassword(keys *directoryv1.ScramKeys, password string) bool {
	usable := usableKeys(keys)
	salt := fixedSalt()
	iters := iterations
	want := make([]byte, keySize)
	if usable {
		salt = keys.GetSalt()
		iters = int(keys.GetIterations())
		want = keys.GetStoredKey()
	}
	got, err := derive(password, salt, iters)
	return err == nil && usable && subtle.ConstantTimeCompare(got.StoredKey, want) == 1
}

func usableKeys(k *directoryv1.ScramKeys) bool {
	return len(k.GetSalt()) > 0 && k.GetIterations() >= minIterations &&
		len(k.GetStoredKey()) == keySize && len(k.GetServerKey()) == keySize
}

func fixedSalt() []byte { return make([]byte, saltSize) }

func (c *checker) account(a *directoryv1.Account) {
	hasPassword := a.GetPassword() != "" || a.GetPasswordFile() != "" || a.GetKeys() != nil
	canSignIn := hasPassword || len(a.GetPrincipals()) > 0 || a.GetDovecot()
	if !canSignIn && !c.offline {
		c.failf("password", "is missing; write one, it is stored as SCRAM keys only")
	}
	if a.GetDovecot() && hasPassword {
		c.failf("dovecot", "is set, but the account has a password of its own; delete the account, and add it again without one")
	}
	if a.GetPassword() != "" {
		if _, err := newKeys(a.GetPassword(), fixedSalt()); err != nil {
			c.failf("password", "cannot be used: %v; choose another", err)
		}
	} else if k := a.GetKeys(); k != nil && !usableKeys(k) {
		c.failf("keys", "must have salt, iterations of at least %d and keys of 32 bytes; write password instead", minIterations)
	}
	c.sendAs("sendAs", a.GetSendAs())
}

// AnySender is the sendAs list that allows every address.
const AnySender = "*"

func (c *checker) sendAs(field string, list []string) {
	if len(list) != 1 || list[0] != AnySender {
		c.addressesOrDomains(field, list)
	}
}

// HasLocalScanner says whether a content filter on a server's host hands mail back with sendmail.
func HasLocalScanner(server *directoryv1.Server) bool {
	return slices.ContainsFunc(server.GetLocalSenders(), func(s *directoryv1.LocalSender) bool {
		return s.GetScanner() != directoryv1.Scanner_SCANNER_UNSPECIFIED
	})
}

func (c *checker) localSenders(list []*directoryv1.LocalSender) {
	for i, s := range list {
		field := item("localSenders", i)
		if s.GetUser() == "" {
			c.failf(field+".user", "is missing; write the login name or the numeric ID of a user of the host")
		}
		if len(s.GetSendAs()) == 0 {
			c.failf(field+".sendAs", "is missing; list the sender addresses that the user may use")
		}
		c.sendAs(field+".sendAs", s.GetSendAs())
	}
}

func (c *Configuration) Accounts() []Account { return c.accounts.list }
