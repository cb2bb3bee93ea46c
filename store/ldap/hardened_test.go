package ldap

import (
	"errors"
	"testing"
	"time"
)

// The test's server shows no userAccountControl, so only its root DSE tells what it is.
func TestASignInEndsSoonWhereTheStateIsHidden(t *testing.T) {
	for capability, want := range map[string]error{"1.2.840.113556.1.4.800": errUnconfirmed, "1.2.3": nil} {
		s := newServer(t, 1)
		s.with(func() { s.capability = capability })
		passwords := NewPasswords()
		realm := Realm{Source: readerOf(t, s).spec}
		var then User
		err := passwords.Check(t.Context(), realm, "ada", "x", func(u User) error {
			then = u
			return nil
		})
		if err = errors.Join(err, passwords.Recheck(t.Context(), realm, "ada", then)); err != nil {
			t.Fatal(err)
		}
		then.readAt = then.readAt.Add(-HiddenStateLasts - time.Second)
		if err := passwords.Recheck(t.Context(), realm, "ada", then); !errors.Is(err, want) {
			t.Errorf("with the capability %s: got %v, want %v", capability, err, want)
		}
	}
}
