package dane

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/hex"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"
)

var now = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)

type issued struct {
	*x509.Certificate
	key *ecdsa.PrivateKey
}

func issue(t testing.TB, by *issued, name string, c x509.Certificate) *issued {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	c.Subject = pkix.Name{CommonName: name}
	c.BasicConstraintsValid = true
	if c.NotAfter.IsZero() {
		c.NotAfter = now.Add(time.Hour)
	}
	if by == nil {
		by = &issued{&c, key}
	}
	der, err := x509.CreateCertificate(rand.Reader, &c, by.Certificate, key.Public(), by.key)
	if err != nil {
		t.Fatal(err)
	}
	made, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	return &issued{made, key}
}

// record is made by another library than the one under test.
func (c *issued) record(usage, selector, matching uint8) Record {
	text, _ := dns.CertificateToDANE(selector, matching, c.Certificate)
	data, _ := hex.DecodeString(text)
	return Record{usage, selector, matching, data}
}

func TestVerify(t *testing.T) {
	root := issue(t, nil, "root", x509.Certificate{IsCA: true})
	ca := issue(t, root, "ca", x509.Certificate{IsCA: true})
	host := func(by *issued, names ...string) *issued {
		return issue(t, by, "mx.a.example", x509.Certificate{DNSNames: names})
	}
	leaf := host(ca, "mx.a.example")
	other := host(ca, "other.example")
	forged := host(nil, "mx.a.example")
	expired := issue(t, ca, "mx.a.example", x509.Certificate{NotAfter: now.Add(-time.Hour)})
	type row struct {
		records []Record
		chain   []*issued
		want    string
	}
	byCA := []Record{ca.record(2, 1, 1)}
	rows := map[string]row{
		"3.1.1 no name check":             {[]Record{other.record(3, 1, 1)}, []*issued{other}, ""},
		"3.1.1 no expiry check":           {[]Record{expired.record(3, 1, 1)}, []*issued{expired}, ""},
		"3.1.1 only the first counts":     {[]Record{leaf.record(3, 1, 1)}, []*issued{forged, leaf}, "no TLSA"},
		"one of several":                  {[]Record{other.record(3, 1, 1), leaf.record(3, 1, 1)}, []*issued{leaf}, ""},
		"3.1.2 intermediate":              {byCA, []*issued{leaf, ca}, ""},
		"3.1.2 issuer not sent":           {byCA, []*issued{leaf}, "no TLSA"},
		"3.1.2 issuer only appended":      {byCA, []*issued{forged, ca}, "unknown authority"},
		"3.1.2 issued by a host":          {byCA, []*issued{host(other, "mx.a.example"), other, ca}, "x509"},
		"3.1.2 expired":                   {byCA, []*issued{expired, ca}, "expired"},
		"3.1.2 certificate in DNS":        {[]Record{root.record(2, 0, 0)}, []*issued{leaf, ca}, ""},
		"3.1.2 key in DNS":                {[]Record{root.record(2, 1, 0)}, []*issued{leaf, ca}, ""},
		"3.1.2 key in DNS, forged":        {[]Record{root.record(2, 1, 0)}, []*issued{forged, ca}, "unknown authority"},
		"3.1.3 usages of PKIX":            {[]Record{leaf.record(1, 1, 1), ca.record(0, 1, 1)}, []*issued{leaf, ca}, "no TLSA"},
		"3.2.2 the domain's name":         {byCA, []*issued{host(ca, "a.example"), ca}, ""},
		"3.2.3 wildcard":                  {byCA, []*issued{host(ca, "*.a.example"), ca}, ""},
		"3.2.3 partial wildcard":          {byCA, []*issued{host(ca, "m*.a.example"), ca}, "not mx.a.example"},
		"3.2.3 common name alone":         {byCA, []*issued{host(ca), ca}, ""},
		"3.2.3 common name beside others": {byCA, []*issued{other, ca}, "not mx.a.example"},
		"5 the stronger digest counts":    {[]Record{leaf.record(3, 1, 1), other.record(3, 1, 2)}, []*issued{leaf}, "no TLSA"},
		"5 unless it is malformed":        {[]Record{leaf.record(3, 1, 1), {3, 1, 2, []byte{1}}}, []*issued{leaf}, ""},
		"no certificate":                  {byCA, nil, "no TLSA"},
	}
	for s := range uint8(2) {
		for m := range uint8(3) {
			rows[fmt.Sprint(3, s, m)] = row{[]Record{leaf.record(3, s, m)}, []*issued{leaf}, ""}
			rows[fmt.Sprint(2, s, m)] = row{[]Record{root.record(2, s, m)}, []*issued{leaf, root, ca}, ""}
			rows[fmt.Sprint(3, s, m, " wrong")] = row{[]Record{other.record(3, s, m)}, []*issued{leaf}, "no TLSA"}
		}
	}
	for name, r := range rows {
		var chain []*x509.Certificate
		for _, c := range r.chain {
			chain = append(chain, c.Certificate)
		}
		err := Verify(r.records, chain, []string{"mx.a.example", "a.example"}, now)
		if (err == nil) != (r.want == "") || !strings.Contains(fmt.Sprint(err), r.want) {
			t.Errorf("%s: %v, want %q", name, err, r.want)
		}
	}
}

// No record admits a host but one that was made of its certificate.
func FuzzVerify(f *testing.F) {
	leaf := issue(f, nil, "mx.a.example", x509.Certificate{})
	other := issue(f, nil, "ca", x509.Certificate{IsCA: true})
	for _, r := range []Record{leaf.record(3, 1, 1), other.record(2, 0, 0), other.record(2, 1, 0), {255, 255, 255, nil}} {
		f.Add(r.Usage, r.Selector, r.Matching, r.Data)
	}
	f.Fuzz(func(t *testing.T, usage, selector, matching uint8, data []byte) {
		r := Record{usage, selector, matching, data}
		err := Verify([]Record{r}, []*x509.Certificate{leaf.Certificate, other.Certificate}, []string{"mx.a.example"}, now)
		if err == nil && !bytes.Equal(data, leaf.record(usage, selector, matching).Data) {
			t.Errorf("%v admits the host", r)
		}
	})
}
