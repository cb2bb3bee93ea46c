package winauth

import (
	"encoding/asn1"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/oiweiwei/gokrb5.fork/v9/gssapi"
	"github.com/oiweiwei/gokrb5.fork/v9/iana/etypeID"
	"github.com/oiweiwei/gokrb5.fork/v9/iana/nametype"
	"github.com/oiweiwei/gokrb5.fork/v9/keytab"
	"github.com/oiweiwei/gokrb5.fork/v9/messages"
	"github.com/oiweiwei/gokrb5.fork/v9/types"
)

const (
	realm, service = "CORP.TEST", "SMTPSVC/relay.corp.test"
	aes            = etypeID.AES256_CTS_HMAC_SHA1_96
	// oidMicrosoft is the identifier under which Windows lists Kerberos first.
	oidMicrosoft = "\x06\x09\x2a\x86\x48\x82\xf7\x12\x01\x02\x02"
)

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// kdc issues tickets for the service.
type kdc struct {
	testing.TB
	keys *keytab.Keytab
	file string
}

func newKDC(t testing.TB, password string) kdc {
	k := kdc{t, keytab.New(), filepath.Join(t.TempDir(), "keytab")}
	check(t, k.keys.AddEntry(service, realm, password, time.Now(), 1, aes))
	data, err := k.keys.Marshal()
	check(t, err)
	check(t, os.WriteFile(k.file, data, 0o600))
	return k
}

// token is the first token of kim, whose ticket ends after a time.
func (k kdc) token(lasts time.Duration, change func(*types.Authenticator)) ([]byte, types.EncryptionKey) {
	kim := types.NewPrincipalName(nametype.KRB_NT_PRINCIPAL, "kim")
	now := time.Now().UTC()
	ticket, key, err := messages.NewTicket(kim, realm, types.NewPrincipalName(nametype.KRB_NT_SRV_INST, service), realm, types.NewKrbFlags(),
		k.keys, aes, 1, now, now, now.Add(lasts), now)
	check(k, err)
	a, err := types.NewAuthenticator(realm, kim)
	check(k, err)
	change(&a)
	request, err := messages.NewAPReq(ticket, key, a)
	check(k, err)
	encoded, err := request.Marshal()
	check(k, err)
	token, err := frame(oidKerberos, append([]byte(tokenRequest), encoded...))
	check(k, err)
	return token, key
}

func unchanged(*types.Authenticator) {}

func (k kdc) begin() *Exchange {
	a := NewAcceptor()
	a.replays.started = time.Now().Add(-time.Minute)
	return a.Begin(k.Context(), GSSAPI, Policy{KeytabFile: k.file})
}

func offer(t testing.TB, token []byte, mechanisms ...string) []byte {
	first := negTokenInit{Token: token}
	for _, m := range mechanisms {
		first.Mechanisms = append(first.Mechanisms, asn1.RawValue{FullBytes: []byte(m)})
	}
	inner, err := asn1.MarshalWithParams(first, "explicit,tag:0")
	check(t, err)
	framed, err := frame(oidSPNEGO, inner)
	check(t, err)
	return framed
}

func TestBadTickets(t *testing.T) {
	k := newKDC(t, "right")
	for want, c := range map[string]struct {
		issuer kdc
		lasts  time.Duration
		change func(*types.Authenticator)
	}{
		"no key in":            {newKDC(t, "other"), time.Hour, unchanged},
		"has expired":          {k, -time.Hour, unchanged},
		"clocks":               {k, time.Hour, func(a *types.Authenticator) { a.CTime = a.CTime.Add(time.Hour) }},
		"older than the start": {k, time.Hour, func(a *types.Authenticator) { a.CTime = a.CTime.Add(-2 * time.Minute) }},
		"does not belong":      {k, time.Hour, func(a *types.Authenticator) { a.CName.NameString = []string{"Administrator"} }},
		"not an AES key":       {k, time.Hour, func(a *types.Authenticator) { check(t, a.GenerateSeqNumberAndSubKey(etypeID.RC4_HMAC, 16)) }},
	} {
		token, _ := c.issuer.token(c.lasts, c.change)
		if _, _, err := k.begin().Next(token); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestChoiceOfLayer(t *testing.T) {
	k := newKDC(t, "right")
	for name, c := range map[string]struct {
		layer, rotation, damage byte
		accepted                bool
	}{"as MIT": {1, 0, 0, true}, "as Windows": {1, 12, 0, true}, "privacy": {4, 0, 0, false}, "damaged": {1, 0, 1, false}} {
		e := k.begin()
		token, key := k.token(time.Hour, unchanged)
		if _, done, err := e.Next(token); done || err != nil {
			t.Fatalf("after the ticket: done %v, %v", done, err)
		}
		wrapped, err := gssapi.NewInitiatorWrapToken([]byte{c.layer, 0, 0, 0, 'x'}, key)
		check(t, err)
		wrapped.RRC = uint16(c.rotation)
		wrapped.CheckSum[0] ^= c.damage
		choice, err := wrapped.Marshal()
		check(t, err)
		cut := len(choice) - int(c.rotation)
		_, done, err := e.Next(slices.Concat(choice[:gssapi.HdrLen], choice[cut:], choice[gssapi.HdrLen:cut]))
		if done != c.accepted || e.Principal != "kim@"+realm {
			t.Errorf("%s: done %v as %s, %v", name, done, e.Principal, err)
		}
	}
}

func TestWindowsGetsItsOwnIdentifierBack(t *testing.T) {
	k := newKDC(t, "right")
	token, _ := k.token(time.Hour, unchanged)
	answer, _, err := k.begin().Next(offer(t, token, oidMicrosoft, oidKerberos, oidNTLM))
	if want := "\xa1\x14\x30\x12\xa0\x03\x0a\x01\x00\xa1\x0b" + oidMicrosoft; string(answer) != want {
		t.Errorf("got %x, %v; want %x", answer, err, want)
	}
}

func TestReplaysAreRememberedForTheWholeWindow(t *testing.T) {
	var r replays
	start := time.Now()
	admit := func(authenticator string, after time.Duration) error {
		return r.admit([]byte(authenticator), start, start.Add(after))
	}
	check(t, admit("first", 0))
	check(t, admit("late", replayWindow))
	check(t, admit("turns", replayWindow+time.Second))
	if err := admit("late", 2*replayWindow); !errors.Is(err, errReplay) {
		t.Errorf("got %v", err)
	}
	check(t, admit("first", 3*replayWindow))
}

func TestKeytabErrorsShowNoKeys(t *testing.T) {
	k := newKDC(t, "right")
	check(t, os.Truncate(k.file, 60))
	if _, err := ReadKeytab(k.file); err == nil || err.Error() != k.file+" is not a keytab, or is cut off" {
		t.Errorf("got %q", err)
	}
}

func TestWindowsName(t *testing.T) {
	for name, want := range map[string]string{`OTHER\kim`: `OTHER\kim`, "OTHER+kim": `OTHER\kim`, "kim": `CORP\kim`} {
		if got := windowsName(name, "CORP"); got != want {
			t.Errorf("%s: got %s, want %s", name, got, want)
		}
	}
}

// FuzzTokens shows that no token panics, and that none signs in under another name than its ticket's.
func FuzzTokens(f *testing.F) {
	k := newKDC(f, "right")
	token, key := k.token(time.Hour, unchanged)
	wrapped, err := gssapi.NewInitiatorWrapToken([]byte{1, 0, 0, 0}, key)
	check(f, err)
	choice, err := wrapped.Marshal()
	check(f, err)
	f.Add(token, choice)
	f.Add(offer(f, token, oidMicrosoft), []byte{})
	f.Add(offer(f, nil, oidKerberos, oidNTLM), []byte("\xa1\x10\x30\x0e\xa2\x0c\x04\x0aNTLMSSP\x00\x01\x00"))
	f.Fuzz(func(t *testing.T, first, second []byte) {
		ntlmText(first, authenticateUser, len(second)%2 == 0)
		e := kdc{t, k.keys, k.file}.begin()
		_, done, err := e.Next(first)
		if err == nil && !done {
			_, done, _ = e.Next(second)
		}
		if done && e.Principal != "kim@"+realm {
			t.Errorf("signed in as %q", e.Principal)
		}
	})
}
