package vserver

import (
	"encoding/asn1"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/oiweiwei/gokrb5.fork/v9/iana/etypeID"
	"github.com/oiweiwei/gokrb5.fork/v9/iana/nametype"
	"github.com/oiweiwei/gokrb5.fork/v9/keytab"
	"github.com/oiweiwei/gokrb5.fork/v9/messages"
	"github.com/oiweiwei/gokrb5.fork/v9/types"
)

const (
	kerberosRealm   = "CORP.TEST"
	kerberosService = "SMTPSVC/relay.corp.test"
	ntlmNegotiate   = "NTLMSSP\x00\x01\x00\x00\x00\x06\x02\x00\x00"
)

func mustPass(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func serviceKeys(t *testing.T, password string, cipher int32) *keytab.Keytab {
	keys := keytab.New()
	mustPass(t, keys.AddEntry(kerberosService, kerberosRealm, password, time.Now(), 1, cipher))
	return keys
}

// newKerberosSite allows an address 4 wrong passwords. The password of its service is "right".
func newKerberosSite(t *testing.T, delay string) *site {
	keys, err := serviceKeys(t, "right", etypeID.AES256_CTS_HMAC_SHA1_96).Marshal()
	mustPass(t, err)
	file := filepath.Join(t.TempDir(), "keytab")
	mustPass(t, os.WriteFile(file, keys, 0o600))
	return newSite(t, fmt.Sprintf(`, authentication: {basicInClear: true, windows: {keytabFile: %q, inClear: true}},
  limits: {maxAuthFailuresPerAddress: 4, authFailureDelay: %s}`, file, delay), accounts)
}

// ticket is the AUTH command of a user whom no Account lists. It is sealed with a password of the service.
func ticket(t *testing.T, password string, cipher int32, lasts time.Duration) string {
	user := types.NewPrincipalName(nametype.KRB_NT_PRINCIPAL, "kim")
	service := types.NewPrincipalName(nametype.KRB_NT_SRV_INST, kerberosService)
	now := time.Now().UTC()
	sealed, key, err := messages.NewTicket(user, kerberosRealm, service, kerberosRealm, types.NewKrbFlags(),
		serviceKeys(t, password, cipher), cipher, 1, now, now, now.Add(lasts), now)
	mustPass(t, err)
	authenticator, err := types.NewAuthenticator(kerberosRealm, user)
	mustPass(t, err)
	request, err := messages.NewAPReq(sealed, key, authenticator)
	mustPass(t, err)
	encoded, err := request.Marshal()
	mustPass(t, err)
	const kerberosRequest = "\x06\x09\x2a\x86\x48\x86\xf7\x12\x01\x02\x02\x01\x00"
	token, err := asn1.Marshal(asn1.RawValue{Class: asn1.ClassApplication, IsCompound: true, Bytes: append([]byte(kerberosRequest), encoded...)})
	mustPass(t, err)
	return "AUTH gssapi " + b64(string(token))
}

// .NET tries GSSAPI on each connection before it signs in with LOGIN. A counted attempt would be
// delayed for longer than the client waits.
func TestAttemptsWithoutASecretDoNotCount(t *testing.T) {
	const aes = etypeID.AES256_CTS_HMAC_SHA1_96
	staleTicket := ticket(t, "former", aes, time.Hour)
	for name, c := range map[string]struct{ line, reply string }{
		"NTLM in GSSAPI":       {"AUTH gssapi " + b64(ntlmNegotiate), "535"},
		"no token":             {"AUTH gssapi " + b64("nonsense"), "535"},
		"RC4 ticket":           {ticket(t, "right", etypeID.RC4_HMAC, time.Hour), "535"},
		"expired ticket":       {ticket(t, "right", aes, -time.Hour), "535"},
		"one ticket, repeated": {staleTicket, "535"},
		"PLAIN without parts":  {"AUTH PLAIN " + b64("alice"), "535"},
		"malformed SCRAM":      {"AUTH SCRAM-SHA-256 " + b64("n,,nonsense"), "535"},
		"SCRAM with binding":   {"AUTH SCRAM-SHA-256 " + b64("p=tls-unique,,n=alice,r=abc"), "535"},
		"bad base64":           {"AUTH PLAIN ====", "501"},
		"unknown mechanism":    {"AUTH CRAM-MD5", "504"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newKerberosSite(t, "1m")
			for range 6 {
				p := s.connect()
				p.begin()
				p.say(c.line, c.reply)
				p.say("AUTH login "+b64("alice"), "334")
				p.say(b64("s3cret"), "235")
			}
		})
	}
}

// Whoever guesses the password of the service can make tickets.
func TestTicketsThatNoKeyOpensCount(t *testing.T) {
	s := newKerberosSite(t, "1ms")
	for i, want := range []string{"535", "535", "535", "535", "454"} {
		p := s.connect()
		p.begin()
		p.say(ticket(t, fmt.Sprint("guess", i), etypeID.AES256_CTS_HMAC_SHA1_96, time.Hour), want)
	}
}

func TestAConnectionCannotTryForEver(t *testing.T) {
	p := newKerberosSite(t, "1m").connect()
	p.begin()
	for range 20 {
		p.say("AUTH gssapi "+b64(ntlmNegotiate), "535")
	}
	p.expect("421 4.7.0 Too many errors")

	p = newSite(t, `, authentication: {basicInClear: true, dovecotSocket: `+filepath.Join(t.TempDir(), "down")+`},
  limits: {maxIdleCommands: 5}`, accounts).connect()
	p.begin()
	for range 5 {
		p.say("AUTH PLAIN "+plain("bob", "s3cret"), "454")
	}
	p.expect("421 4.7.0 Too many commands")
}
