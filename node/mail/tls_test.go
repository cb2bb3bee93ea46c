package mail

import (
	"crypto/tls"
	"strings"
	"testing"
)

func TestTLSHasItsParts(t *testing.T) {
	for protection, want := range map[TLS][4]string{
		"":                          {"unknown"},
		"quantum":                   {"unknown"},
		ClearText:                   {"none"},
		NoNetwork:                   {"local"},
		Encrypted(tls.VersionTLS10): {"encrypted", "1.0"},
		Encrypted(tls.VersionTLS12): {"encrypted", "1.2"},
		Encrypted(tls.VersionTLS13): {"encrypted", "1.3"},
		Verified(tls.VersionTLS13, VerifiedByDANE, "mx.example.com"):   {"verified", "1.3", "dane", "mx.example.com"},
		Verified(tls.VersionTLS12, VerifiedByCA, "a b\x1b[2J\u202e\n"): {"verified", "1.2", "ca", "a?b?[2J??"},
	} {
		if got := [4]string{protection.Level(), protection.Version(), protection.Method(), protection.Name()}; got != want {
			t.Errorf("%q has the parts %q, want %q", protection, got, want)
		}
	}
}

// Bound on a name from a certificate: 253 octets of visible ASCII.
func FuzzVerifiedName(f *testing.F) {
	for _, name := range []string{"", "mx.example.com", "a b", "\xff\r\n", strings.Repeat("é", 300)} {
		f.Add(name)
	}
	f.Fuzz(func(t *testing.T, name string) {
		v := Verified(tls.VersionTLS13, VerifiedByCA, name)
		invisible := strings.ContainsFunc(v.Name(), func(r rune) bool { return r <= ' ' || r > '~' })
		if string(v) != "verified 1.3 ca "+v.Name() || len(v.Name()) > 253 || invisible {
			t.Errorf("%q has become %q", name, v)
		}
	})
}

func TestOnlyAcceptedClearTextHasLeftWithoutTLS(t *testing.T) {
	for name, c := range map[string]struct {
		event Event
		want  bool
	}{
		"to an outside host":  {Event{Kind: EventSend, TLS: ClearText}, true},
		"by LMTP over TCP":    {Event{Kind: EventDeliver, TLS: ClearText}, true},
		"into a maildir":      {Event{Kind: EventDeliver, TLS: NoNetwork}, false},
		"encrypted":           {Event{Kind: EventSend, TLS: Encrypted(tls.VersionTLS13)}, false},
		"to a node":           {Event{Kind: EventSend, TLS: ClearText, NextNode: "oslo-1"}, false},
		"from a client":       {Event{Kind: EventReceive, TLS: ClearText}, false},
		"deferred":            {Event{Kind: EventDefer, TLS: ClearText}, false},
		"by an older version": {Event{Kind: EventSend}, false},
	} {
		if got := c.event.LeftWithoutTLS(); got != c.want {
			t.Errorf("%s: %t, want %t", name, got, c.want)
		}
	}
}
