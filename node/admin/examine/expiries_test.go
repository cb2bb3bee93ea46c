package examine

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/node/authority/trust"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

func TestWhatWillEndIsToldAhead(t *testing.T) {
	const day = 24 * time.Hour
	now := time.Date(2030, 6, 1, 12, 0, 0, 0, time.UTC)
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	der := func(name string, life, left time.Duration) []byte {
		c := &x509.Certificate{Subject: pkix.Name{CommonName: name}, NotBefore: now.Add(left - life), NotAfter: now.Add(left)}
		b, err := x509.CreateCertificate(rand.Reader, c, c, key.Public(), key)
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	cert := func(name string, life, left time.Duration) string {
		return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der(name, life*day, left*day)}))
	}
	pkcs8, _ := x509.MarshalPKCS8PrivateKey(key)
	leaf, root := cert("console", 365, 200), cert("root", 3650, 2000)
	for name, c := range map[string]struct{ console, caFile, expires, want string }{
		"all is far away":               {leaf + root, root, "2030-07-02", ""},
		"a secret in 30 days":           {leaf, root, "2030-07-01", "WARN secret-expiring DirectorySource/corp"},
		"a secret on its last day":      {leaf, root, "2030-06-01", "WARN secret-expiring DirectorySource/corp"},
		"a secret after its last day":   {leaf, root, "2030-05-31", "FAIL secret-expired DirectorySource/corp"},
		"a certificate for a year":      {cert("console", 365, 27), root, "", "WARN cert-expiring console of a"},
		"90 days, before its renewal":   {cert("console", 90, 27), root, "", ""},
		"14 days, before its renewal":   {cert("console", 14, 5), root, "", ""},
		"14 days, not renewed":          {cert("console", 14, 3), root, "", "WARN cert-expiring console of a"},
		"an expired certificate":        {cert("console", 365, -1), root, "", "FAIL cert-expired console of a"},
		"an intermediate":               {leaf + cert("R3", 1000, 20), root, "", "WARN cert-expiring console of a"},
		"an expired intermediate":       {leaf + cert("R3", 1000, -1), root, "", "WARN cert-expiring console of a"},
		"a CA file as Windows saves it": {leaf, "\ufeff" + strings.ReplaceAll(cert("sub", 1000, 20)+root, "\n", "\r\n"), "", "WARN cert-expiring DirectorySource/corp"},
		"a CA file in DER":              {leaf, string(der("sub", 1000*day, 20*day)), "", "WARN cert-expiring DirectorySource/corp"},
		"a CA beside its successor":     {leaf, cert("root", 3650, 20) + root, "", ""},
		"a bundle of public roots":      {leaf, cert("old", 3650, 20) + strings.Repeat(root, mostAuthorities), "", ""},
	} {
		t.Run(name, func(t *testing.T) {
			file := func(text string) string {
				path := filepath.Join(t.TempDir(), "file")
				if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
					t.Fatal(err)
				}
				return path
			}
			h := Host{Name: "a", Console: trust.Files{Cert: file(c.console), Key: file(string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: pkcs8})))}}
			conf := withSource(t, file(c.caFile), c.expires)
			var got []string
			for _, f := range slices.Concat(doctor.Secrets(doctor.Place{}, h.secrets(conf), now),
				doctor.Certificates(append(h.consoleCertificates(), h.trustedAuthorities(conf)...), "postroad", now)) {
				if f.Result >= doctor.Warn {
					got = append(got, strings.ToUpper(word(f.Result))+" "+f.Code+" "+f.Object)
				}
			}
			if strings.Join(got, ", ") != c.want {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}

func withSource(t *testing.T, caFile, expires string) *directory.Configuration {
	if expires != "" {
		expires = ", expires: " + expires // without quotes, as people write a date
	}
	objs, err := document.DecodeYAML(strings.NewReader(fmt.Sprintf(`
{kind: Organization, name: example, spec: {}}
---
{kind: RoutingGroup, name: g, spec: {}}
---
{kind: Server, name: a, spec: {routingGroup: g, fqdn: a.example.test}}
---
kind: DirectorySource
name: corp
spec: {urls: ["ldaps://dc.example.test"], bases: [DC=x], caFile: %q, credentials: {user: reader, passwordFile: /etc/postroad/ldap%s}}
`, caFile, expires)), "test")
	if err != nil {
		t.Fatal(err)
	}
	for i, o := range objs {
		o.Metadata.Guid = directory.GUID{1, byte(i)}.String()
	}
	conf, err := directory.NewConfiguration(1, objs)
	if err != nil {
		t.Fatal(err)
	}
	return conf
}
