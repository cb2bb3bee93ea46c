package secretfile

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"strings"
	"testing"
)

const (
	// pfxHead is how `openssl pkcs12 -export` begins a file.
	pfxHead      = "\x30\x82\x04\x1c\x02\x01\x03\x30\x82\x03\xd2\x06\x09"
	encryptedKey = "-----BEGIN ENCRYPTED PRIVATE KEY-----\nhush\n-----END ENCRYPTED PRIVATE KEY-----\n"
)

func issue(t testing.TB) (certificate, key string) {
	t.Helper()
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{DNSNames: []string{"a.test"}}
	signed, err := x509.CreateCertificate(rand.Reader, template, template, private.Public(), private)
	if err != nil {
		t.Fatal(err)
	}
	packed, err := x509.MarshalPKCS8PrivateKey(private)
	if err != nil {
		t.Fatal(err)
	}
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: signed})), string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: packed}))
}

func der(text string) string {
	block, _ := pem.Decode([]byte(text))
	return string(block.Bytes)
}

func TestPEMAsItWasSaved(t *testing.T) {
	own, key := issue(t)
	issuer, _ := issue(t)
	all := own + issuer + key
	for name, content := range map[string]string{
		"plain":             all,
		"byte order mark":   "\uFEFF" + all,
		"CRLF":              strings.ReplaceAll(all, "\n", "\r\n"),
		"CR":                strings.ReplaceAll(all, "\n", "\r"),
		"UTF-16":            inUTF16(all),
		"from a PFX":        "Bag Attributes\n    friendlyName: B\xfcro\n" + key + own + issuer,
		"joined with marks": "\uFEFF" + own + "\uFEFF" + issuer + "\uFEFF" + key,
		"joined on a line":  strings.TrimSpace(own) + strings.TrimSpace(issuer) + key,
	} {
		path := write(t, content)
		if pair, err := KeyPair(path, write(t, content)); err != nil || len(pair.Certificate) != 2 || string(pair.Leaf.Raw) != der(own) {
			t.Errorf("%s: KeyPair: %v", name, err)
		}
		if _, err := PrivateKey(path); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		if got, err := Authorities(path); len(got) != 2 {
			t.Errorf("%s: %d authorities, %v", name, len(got), err)
		}
	}
	if got, err := Authorities(write(t, der(issuer))); len(got) != 1 {
		t.Errorf("an authority in DER: %v", err)
	}
	if _, err := KeyPair(write(t, "\uFEFF"+issuer+own), write(t, key)); err != nil {
		t.Errorf("a file that works with a listener of 0.8.0, because its mark hides the issuer: %v", err)
	}
}

func TestEachFaultOfAKeyPairNamesItsFile(t *testing.T) {
	own, key := issue(t)
	other, otherKey := issue(t)
	const oldEncrypted = "-----BEGIN RSA PRIVATE KEY-----\nProc-Type: 4,ENCRYPTED\nDEK-Info: AES-128-CBC,00\n\nhush\n-----END RSA PRIVATE KEY-----\n"
	for _, c := range []struct{ certificate, key, problem, fix string }{
		{pfxHead, pfxHead, "CERT is a PFX", "openssl pkcs12"},
		{own, "\x30\x80\x02\x01\x03\x30\x80", "KEY is a PFX", "openssl pkcs12"},
		{der(own), key, "CERT is a certificate in DER", "openssl x509"},
		{own, der(key), "KEY is a key in DER", "openssl pkey -inform der"},
		{own, encryptedKey, "KEY holds a key that has a passphrase", "openssl pkey -in"},
		{own, oldEncrypted, "KEY holds a key that has a passphrase", "openssl pkey -in"},
		{own, otherKey, "CERT is for another key", "the key for which it was issued"},
		{other + own, key, "CERT has another certificate", "own certificate first"},
		{key, own, "CERT has no certificate", "name the file"},
		{own, own, "KEY has no private key", "name the file"},
		{own, "hush\n", "KEY has no private key", "name the file"},
		{own[:200], key, "CERT holds a certificate that is damaged", "copy the original"},
		{own, strings.ReplaceAll(key, "\n", " "), "KEY holds a private key that is damaged", "copy the original"},
		{own, "", "KEY is empty", "write"},
	} {
		certificateFile, keyFile := write(t, c.certificate), write(t, c.key)
		_, err := KeyPair(certificateFile, keyFile)
		got := strings.NewReplacer(certificateFile, "CERT", keyFile, "KEY").Replace(fmt.Sprint(err))
		if !strings.HasPrefix(got, c.problem) || !strings.Contains(got, c.fix) || strings.Contains(got, "hush") {
			t.Errorf("got %q, want %q and %q", got, c.problem, c.fix)
		}
	}
}
