package authenticate

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/base64"
	"math/big"
	"strings"
	"testing"

	"github.com/emersion/go-msgauth/dkim"
	"pgregory.net/rapid"

	"github.com/postroad/postroad/node/mail/header"
)

var (
	testKey   = ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	keyRecord = "v=DKIM1; k=ed25519; p=" + base64.StdEncoding.EncodeToString(testKey[ed25519.SeedSize:])
)

func keyOf(domain string) string { return "s._domainkey." + domain + " TXT " + keyRecord }

func rsaKey(k *rsa.PublicKey) string {
	der, _ := x509.MarshalPKIXPublicKey(k)
	return "s._domainkey.a.test TXT p=" + base64.StdEncoding.EncodeToString(der)
}

func sign(t testing.TB, domain, text string, change ...func(*dkim.SignOptions)) string {
	t.Helper()
	o := &dkim.SignOptions{Domain: domain, Selector: "s", Signer: testKey}
	for _, f := range change {
		f(o)
	}
	var b strings.Builder
	if err := dkim.Sign(&b, strings.NewReader(text), o); err != nil {
		t.Fatal(err)
	}
	return b.String()
}

func TestDKIM(t *testing.T) {
	plain := letter("ada@a.test")
	key := keyOf("a.test")
	good := sign(t, "a.test", plain)
	with := func(old, new string) string { return strings.Replace(good, old, new, 1) }
	as := func(i string) string { return sign(t, "a.test", plain, func(o *dkim.SignOptions) { o.Identifier = i }) }
	bits := func(n int) string {
		return rsaKey(&rsa.PublicKey{N: new(big.Int).SetBit(big.NewInt(1), n-1, 1), E: 65537})
	}
	oversigned := sign(t, "a.test", plain, func(o *dkim.SignOptions) { o.HeaderKeys = []string{"From", "Subject", "Subject"} })
	for name, k := range map[string]struct {
		text, zone string
		want       Result
		reason     string
	}{
		"good":               {good, key, Pass, ""},
		"field twice":        {sign(t, "a.test", "Subject: x\r\n"+plain), key, Pass, ""},
		"from the bottom up": {"Subject: x\r\n" + good, key, Pass, ""},
		"oversigned":         {"Subject: x\r\n" + oversigned, key, Fail, "signature did not"},
		"signs a signature":  {sign(t, "a.test", sign(t, "b.test", plain)), key, Pass, ""},
		"U-labels":           {sign(t, "Bücher.test", plain), keyOf("xn--bcher-kva.test"), Pass, ""},
		"large body":         {sign(t, "a.test", plain+strings.Repeat("x\r\n\r\n\r\n", 1<<17)), key, Pass, ""},
		"changed body":       {good + "more\r\n", key, Fail, "body hash"},
		"changed header":     {with("figures", "money"), key, Fail, "signature did not"},
		"length":             {with("v=1;", "v=1; l=3;"), key, Fail, "body length"},
		"expired":            {with("v=1;", "v=1; x=1;"), key, PermError, "expired"},
		"SHA-1":              {with("sha256", "sha1"), key, PermError, "too weak"},
		"From not signed":    {with("h=From:", "h="), key, PermError, "From field"},
		"DNS fails":          {good, "a.test FAILS", TempError, noAnswer},
		"impossible name":    {with("s=s;", "s=a..b;"), "a.test FAILS", PermError, "no valid key"},
		"no key":             {good, "", PermError, "no valid key"},
		"two keys":           {good, bits(2048) + "\n" + key, Pass, ""},
		"other text":         {good, "s._domainkey.a.test TXT v=spf1 -all\n" + key + "\ns._domainkey.a.test TXT token", Pass, ""},
		"other text alone":   {good, "s._domainkey.a.test TXT v=spf1 -all", PermError, "no valid key"},
		"blanks in p=":       {good, key[:len(key)-9] + " \t " + key[len(key)-9:], Pass, ""},
		"b= in i=":           {as("bounce-ab=x.test@a.test"), key, Pass, ""},
		"foreign i=":         {as("@ba.test"), key, PermError, "domain mismatch"},
		"tag twice":          {with("v=1;", "v=1; d=b.test;"), key, PermError, "malformed"},
		"key of other use":   {good, key + "; s=tlsrpt", PermError, "service"},
		"key of other hash":  {good, key + "; h=sha1", PermError, "hash algorithm"},
		"key of other type":  {good, bits(2048), PermError, "key algorithm"},
		"revoked":            {good, "s._domainkey.a.test TXT v=DKIM1; p=", PermError, "revoked"},
		"short key":          {with("ed25519", "rsa"), bits(1023), PermError, "too short"},
		"longest key":        {with("ed25519", "rsa"), bits(8192), Fail, "signature did not"},
		"huge key":           {with("ed25519", "rsa"), bits(16384), PermError, "too long"},
		"subdomain":          {as("@x.a.test"), key, Pass, ""},
		"subdomain, t=s":     {as("@x.a.test"), key + "; t = y : s", PermError, "subdomains"},
		"domain, t=s":        {as("ada@A.test"), key + "; t=s", Pass, ""},
		"endless h=":         {with("h=From:", "h=From:"+strings.Repeat("x:", 300)), key, PermError, "too large"},
		"endless blanks":     {good + strings.Repeat("\r\n", 1<<20), key, Pass, ""},
	} {
		if got := checked(t, zoneOf(k.zone), Client{}, k.text).DKIM[0]; got.Result != k.want || !strings.Contains(got.Reason, k.reason) {
			t.Errorf("%s: %+v", name, got.Finding)
		}
	}
}

// go-msgauth signs, so the four canonical forms are compared with another implementation.
func TestAnySignedMessagePasses(t *testing.T) {
	field := rapid.StringMatching(`(To|TO|Subject|X-Other):[a-cä;: \t]{0,9}(\r\n[ \t]{1,2}[a-c][ \t]?){0,2}\r\n`)
	form := rapid.SampledFrom([]dkim.Canonicalization{"simple", "relaxed"})
	rapid.Check(t, func(r *rapid.T) {
		text := strings.Join(rapid.SliceOf(field).Draw(r, "fields"), "") + "From: ada@a.test\r\n\r\n" +
			rapid.StringMatching(`([ab \t]{0,4}\r\n){0,6}`).Draw(r, "body")
		signed := sign(t, "a.test", text, func(o *dkim.SignOptions) {
			o.HeaderCanonicalization, o.BodyCanonicalization = form.Draw(r, "header form"), form.Draw(r, "body form")
		})
		for text, want := range map[string]Result{signed: Pass, signed + "x\r\n": Fail, strings.Replace(signed, "ada@", "eve@", 1): Fail} {
			if got := checked(t, zoneOf(keyOf("a.test")), Client{}, text).DKIM[0]; got.Result != want {
				r.Fatalf("%+v, want %s:\n%q", got.Finding, want, text)
			}
		}
	})
}

// Bound on DKIM signatures: 50 are read and 5 verified, each of 16 KiB and with a key of 8,192 bits. The body is hashed as a
// stream. ARC fields are not verified. Beyond the bound, the others are ignored.
func TestManySignatures(t *testing.T) {
	plain := letter("ada@a.test")
	own := strings.TrimSuffix(sign(t, "a.test", plain), plain)
	other := strings.TrimSuffix(sign(t, "b.test", plain), plain)
	z := zoneOf(keyOf("a.test"), "_dmarc.a.test TXT v=DMARC1; p=reject")
	r := checked(t, z, Client{}, strings.Repeat(other, 3000)+own+strings.Repeat(other, 10)+plain)
	if r.DMARC.Result != Pass || len(r.DKIM) != 5 || len(z.asked) != 5+2 {
		t.Errorf("%s after %q", r.Field("id"), z.asked)
	}
}

func TestUnreadableBodyIsNoResult(t *testing.T) {
	d := read(t, sign(t, "a.test", letter("ada@a.test")+strings.Repeat("x\r\n", 1<<17)))
	d.Close()
	if r, err := Check(t.Context(), zoneOf(keyOf("a.test")), Client{}, d); err == nil {
		t.Error(r.Summary())
	}
}

func FuzzMessage(f *testing.F) {
	f.Add(sign(f, "a.test", letter("Ada <ada@a.test>")), keyRecord+"; t=s")
	f.Add("DKIM-Signature: v=1; d=\"dmarc=pass\x1b(; s=\\; b=/=\r\n"+letter("a@(b) c . d, =?utf-8?q?e=40f?="), "")
	f.Fuzz(func(t *testing.T, text, key string) {
		z := &zone{lines: []string{"s._domainkey.a.test TXT " + key, "_dmarc.test TXT v=DMARC1; p=reject"}}
		r := checked(t, z, clientOf("b.test"), text)
		wellFormed(t, r)
		for _, o := range []Outcome{ParseSummary(r.Summary()), Recorded(append(header.Fields{r.Field("id")}, read(t, text).Header...), "id")} {
			if o.SPF != r.SPF.Result || o.DMARC != r.DMARC.Result {
				t.Errorf("%+v is read from %s", o, r.Field("id"))
			}
		}
		Recorded(read(t, text).Header, "id")
	})
}

// 16 KiB with one RSA-2048 signature, and DNS that answers at once.
func BenchmarkCheck(b *testing.B) {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		b.Fatal(err)
	}
	d := read(b, sign(b, "a.test", letter("ada@a.test")+strings.Repeat(strings.Repeat("x", 62)+"\r\n", 256), func(o *dkim.SignOptions) {
		o.Signer = key
		o.HeaderCanonicalization = "relaxed"
		o.BodyCanonicalization = "relaxed"
	}))
	z := zoneOf(rsaKey(&key.PublicKey), "a.test TXT v=spf1 ip4:192.0.2.0/24 -all", "_dmarc.a.test TXT v=DMARC1; p=reject")
	b.ReportAllocs()
	for b.Loop() {
		z.asked = nil
		if r, err := Check(b.Context(), z, clientOf("a.test"), d); err != nil || strings.Count(string(r.Field("id")), "=pass") != 3 {
			b.Fatal(r, err)
		}
	}
}
