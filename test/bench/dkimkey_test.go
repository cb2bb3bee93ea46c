//go:build integration

package bench

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"fmt"
	"path/filepath"
	"testing"

	"github.com/emersion/go-msgauth/dkim"

	"github.com/postroad/postroad/test/e2e/harness"
)

// dkimKey is the RSA-2048 key with which both relays sign. The sink uses it for TLS too.
type dkimKey struct {
	file, record string
	certificate  tls.Certificate
}

func newDKIMKey(t testing.TB) dkimKey {
	k := dkimKey{file: filepath.Join(t.TempDir(), "key.pem")}
	certFile := filepath.Join(t.TempDir(), "cert.pem")
	harness.Certificate(t, "sink.test", certFile, k.file)
	var err error
	k.certificate, err = tls.LoadX509KeyPair(certFile, k.file)
	harness.Must(t, err)
	public, err := x509.MarshalPKIXPublicKey(k.certificate.Leaf.PublicKey)
	harness.Must(t, err)
	k.record = "v=DKIM1; k=rsa; p=" + base64.StdEncoding.EncodeToString(public)
	return k
}

// zone publishes the key.
func (k dkimKey) zone() string {
	return fmt.Sprintf("s1._domainkey.bench.test. TXT %q %q\n", k.record[:255], k.record[255:])
}

// verify checks that a relay has sent n messages, each with one valid signature.
func (k dkimKey) verify(t testing.TB, relay string, sent [][]byte, n int) {
	if len(sent) != n {
		t.Fatalf("the sink has %d of the %d messages of %s", len(sent), n, relay)
	}
	options := &dkim.VerifyOptions{LookupTXT: func(string) ([]string, error) { return []string{k.record}, nil }}
	for _, m := range sent {
		v, err := dkim.VerifyWithOptions(bytes.NewReader(m), options)
		if err != nil || len(v) != 1 || v[0].Err != nil {
			t.Fatalf("%s sent a message without one valid signature (%v):\n%.2000s", relay, err, m)
		}
	}
}
