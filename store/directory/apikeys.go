package directory

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/internal/secret"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

const (
	apiKeyPrefix  = secret.APIKeyPrefix
	maxAPIKeys    = 20 // of one account
	maxAPIKeyName = 64 // bytes
)

// apiKeyHash needs neither salt nor iterations, because a key has 128 random bits.
type apiKeyHash = [sha256.Size]byte

// APIKey is a key in a [Configuration], with its account. The zero value is no key.
type APIKey struct {
	Account Account
	Spec    *directoryv1.APIKey
}

// ID tells the key from all others, also from an earlier key with its name. It is no secret.
func (k APIKey) ID() string {
	return k.Account.GUID.String() + "/" + k.Spec.GetName() + "/" + k.Spec.GetCreated()
}

// APIKey finds the key that a client has shown. The account may be locked.
func (c *Configuration) APIKey(secret string) (APIKey, bool) {
	if !strings.HasPrefix(secret, apiKeyPrefix) {
		return APIKey{}, false
	}
	key, found := c.apiKeys[sha256.Sum256([]byte(secret))]
	return key, found
}

// indexAPIKeys leaves out the keys without a hash, which are all that a perimeter node has.
func indexAPIKeys(accounts []Account) map[apiKeyHash]APIKey {
	index := map[apiKeyHash]APIKey{}
	for _, a := range accounts {
		for _, k := range a.Spec.GetApiKeys() {
			if isValidAPIKey(k) {
				index[apiKeyHash(k.GetHash())] = APIKey{a, k}
			}
		}
	}
	return index
}

// AddAPIKey adds a key to an Account that is about to be applied. It returns the secret, which is stored nowhere.
func AddAPIKey(account *Object, name string, now time.Time) (secret string, err error) {
	a := account.GetAccount()
	if apiKeyNamed(a.GetApiKeys(), name) >= 0 {
		return "", fmt.Errorf("%s has an API key named %s already; choose another name, or withdraw that key first", KeyOf(account), name)
	}
	secret = apiKeyPrefix + rand.Text()
	hash := sha256.Sum256([]byte(secret))
	a.ApiKeys = append(a.ApiKeys, &directoryv1.APIKey{Name: name, Created: now.UTC().Format(time.RFC3339), Hash: hash[:]})
	return secret, nil
}

// WithdrawAPIKey marks a key of an Account that is about to be applied.
func WithdrawAPIKey(account *Object, name string) error {
	keys := account.GetAccount().GetApiKeys()
	i := apiKeyNamed(keys, name)
	if i < 0 {
		return fmt.Errorf("%s has no API key named %s; choose a name from the list of its keys", KeyOf(account), name)
	}
	keys[i].Withdrawn = true
	return nil
}

func apiKeyNamed(keys []*directoryv1.APIKey, name string) int {
	return slices.IndexFunc(keys, func(k *directoryv1.APIKey) bool { return strings.EqualFold(k.GetName(), name) })
}

// mergeAPIKeys gives next the stored keys, with those that it adds and without those that it withdraws.
// Leaving a key out changes nothing, because files in version control and older clients do not have the keys.
func mergeAPIKeys(next, current *Object) error {
	a := next.GetAccount()
	if a == nil {
		return nil
	}
	var keys []*directoryv1.APIKey
	for _, k := range current.GetAccount().GetApiKeys() {
		keys = append(keys, proto.CloneOf(k)) // HideSecrets changes a key in place
	}
	for n, k := range a.GetApiKeys() {
		i := apiKeyNamed(keys, k.GetName())
		switch {
		case k.GetWithdrawn() && i >= 0:
			keys = slices.Delete(keys, i, i+1)
		case k.GetWithdrawn(), len(k.GetHash()) == 0 && i >= 0:
		case len(k.GetHash()) == 0:
			return Invalid([]Problem{NewProblem(KeyOf(next), item("apiKeys", n),
				"names the key %q, which the account does not have; leave it out, and add keys with `postroadctl api-keys`", k.GetName())})
		case i >= 0:
			keys[i] = k
		default:
			keys = append(keys, k)
		}
	}
	a.ApiKeys = keys
	return nil
}

// APIKeysOnlyIn returns the valid keys that one object has and the other lacks. Either may be nil.
func APIKeysOnlyIn(o, other *Object) (keys []*directoryv1.APIKey) {
	for _, k := range o.GetAccount().GetApiKeys() {
		isSame := func(has *directoryv1.APIKey) bool {
			return isValidAPIKey(has) && bytes.Equal(has.GetHash(), k.GetHash())
		}
		if isValidAPIKey(k) && !slices.ContainsFunc(other.GetAccount().GetApiKeys(), isSame) {
			keys = append(keys, k)
		}
	}
	return keys
}

func isValidAPIKey(k *directoryv1.APIKey) bool {
	return len(k.GetHash()) == sha256.Size && !k.GetWithdrawn()
}

// WithoutAPIKeys returns an object without some of its own keys. It leaves the object as it is.
func WithoutAPIKeys(o *Object, keys []*directoryv1.APIKey) *Object {
	if len(keys) == 0 {
		return o
	}
	o = proto.CloneOf(o)
	o.GetAccount().ApiKeys = slices.DeleteFunc(o.GetAccount().ApiKeys, func(k *directoryv1.APIKey) bool { return apiKeyNamed(keys, k.GetName()) >= 0 })
	return o
}

// APIKeyFingerprint identifies a key in any account and under any name. It does not reveal the stored hash.
func APIKeyFingerprint(k *directoryv1.APIKey) string {
	return fmt.Sprintf("%x", sha256.Sum256(k.GetHash()))
}

// SameAccount reports whether two objects are states of one Account, and do not merely share its name.
func SameAccount(a, b *Object) bool {
	return a.GetAccount() != nil && b.GetAccount() != nil && a.GetMetadata().GetGuid() == b.GetMetadata().GetGuid()
}

// CheckEditedAPIKeys refuses an edit of the current object that leaves a key out. [Merge] would keep the
// key, and the author would believe that it is withdrawn.
func CheckEditedAPIKeys(edited, current *Object) error {
	if seen := edited.GetMetadata().GetRevision(); seen != 0 && seen != current.GetMetadata().GetRevision() {
		return nil // the key may be newer than the edit
	}
	for _, k := range current.GetAccount().GetApiKeys() {
		if apiKeyNamed(edited.GetAccount().GetApiKeys(), k.GetName()) < 0 {
			return Invalid([]Problem{NewProblem(KeyOf(edited), "apiKeys",
				"lacks the key %s, and leaving a key out does not withdraw it; keep the entry, and give it `withdrawn: true` to withdraw the key, "+
					"or upgrade a postroadctl that shows no keys", k.GetName())})
		}
	}
	return nil
}

// KeptAPIKeys warns of the keys that outlive a new password, which is often meant to shut out a thief.
func KeptAPIKeys(changes []Change) (warnings []Problem) {
	for _, ch := range changes {
		before, after := ch.Before.GetAccount(), ch.After.GetAccount()
		if before != nil && len(after.GetApiKeys()) > 0 && !proto.Equal(before.GetKeys(), after.GetKeys()) {
			warnings = append(warnings, NewProblem(ch.Key(), "apiKeys",
				"stay valid with the new password; if they may be stolen too, withdraw them with `postroadctl api-keys %s`", ch.Key().Name))
		}
	}
	return warnings
}

// apiKeys checks the keys of all Accounts, since a bearer token must lead to only one of them.
func (c *checker) apiKeys() {
	owners := map[string]string{}
	each(c, KindAccount, (*Object).GetAccount, func(a *directoryv1.Account) {
		keys := a.GetApiKeys()
		if len(keys) > maxAPIKeys {
			c.failf("apiKeys", "has %d keys, and at most %d are allowed; withdraw a key that is no longer used", len(keys), maxAPIKeys)
			return
		}
		for i, k := range keys {
			field := item("apiKeys", i)
			c.apiKey(field, k)
			if apiKeyNamed(keys, k.GetName()) < i {
				c.failf(field+".name", "occurs twice; remove one of the two")
			}
			if owner, taken := owners[string(k.GetHash())]; taken && len(k.GetHash()) > 0 {
				c.failf(field+".hash", "is also that of a key of Account/%s; leave this key out, and add a new one", owner)
			}
			owners[string(k.GetHash())] = c.at.Name
		}
	})
}

func (c *checker) apiKey(field string, k *directoryv1.APIKey) {
	if !ValidName(k.GetName()) || len(k.GetName()) > maxAPIKeyName {
		c.failf(field+".name", "must have 1 to %d letters, digits and the signs . - _ @, and begin with a letter or digit; write it like web-1", maxAPIKeyName)
	}
	if n := len(k.GetHash()); n != 0 && n != sha256.Size {
		c.failf(field+".hash", "must have %d bytes; leave it out, and add keys with `postroadctl api-keys`", sha256.Size)
	}
	if _, err := time.Parse(time.RFC3339, k.GetCreated()); err != nil && k.GetCreated() != "" {
		c.failf(field+".created", "is no time; write it like 2026-03-01T09:00:00Z")
	}
}
