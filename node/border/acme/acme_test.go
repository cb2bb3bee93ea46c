package acme

import (
	"context"
	"crypto"
	"crypto/rand"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/zap"

	acmev1 "github.com/postroad/postroad/proto/postroad/acme/v1"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

const (
	mx  = "mx.example.test"
	day = 24 * time.Hour
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func write(t *testing.T, text string) string {
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// issue makes a certificate of 90 days that began so long ago.
func issue(key crypto.Signer, age time.Duration, origin *acmev1.Certificate) *certificate {
	begins := time.Now().Add(-age)
	template := &x509.Certificate{SerialNumber: big.NewInt(1), DNSNames: []string{mx}, NotBefore: begins, NotAfter: begins.Add(90 * day)}
	der := must(x509.CreateCertificate(rand.Reader, template, template, key.Public(), key))
	origin.Pem = string(must(keyPEM(key))) + string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
	return must(parseCertificate(mx, origin))
}

func TestNodesAgreeOnOneCertificate(t *testing.T) {
	one, two := must(newKey()), must(newKey())
	type origin = acmev1.Certificate
	for why, pair := range map[string][2]*certificate{
		"the renewed one":                   {issue(one, day, &origin{}), issue(one, 60*day, &origin{})},
		"that of the wanted authority":      {issue(one, 60*day, &origin{Url: "wanted"}), issue(one, day, &origin{})},
		"the older key":                     {issue(one, 80*day, &origin{KeySinceUnixMs: 1}), issue(two, day, &origin{KeySinceUnixMs: 2})},
		"a valid one, whatever its key":     {issue(two, day, &origin{KeySinceUnixMs: 2}), issue(one, 91*day, &origin{KeySinceUnixMs: 1})},
		"the key that an administrator set": {issue(two, day, &origin{KeySinceUnixMs: 2, KeyChosen: true}), issue(one, day, &origin{KeySinceUnixMs: 1})},
		"the key that was set last":         {issue(two, day, &origin{KeySinceUnixMs: 2, KeyChosen: true}), issue(one, day, &origin{KeySinceUnixMs: 1, KeyChosen: true})},
	} {
		if winner, loser, now := pair[0], pair[1], time.Now(); !winner.beats(loser, "wanted", now) || loser.beats(winner, "wanted", now) || winner.beats(winner, "wanted", now) {
			t.Errorf("the winner should be %s", why)
		}
	}
}

func TestRenewalTime(t *testing.T) {
	c := issue(must(newKey()), 0, &acmev1.Certificate{})
	at := c.pair.Leaf.NotBefore.Add
	for _, tc := range []struct {
		here          bool
		advised, want time.Time
	}{
		{true, time.Time{}, at(60 * day)},
		{false, time.Time{}, at(62 * day)},
		{true, at(10 * day), at(10 * day)},
		{true, at(-day), at(6 * time.Hour)},
		{true, at(100 * day), at(67*day + day/2)},
	} {
		if got := c.renewalTime(tc.here, tc.advised); got.Sub(tc.want).Abs() > time.Second {
			t.Errorf("ordered here %v, advised %v: %v, want %v", tc.here, tc.advised, got, tc.want)
		}
	}
}

func TestTSIGFile(t *testing.T) {
	const secret = "c2Vj//V0"
	statement := "# for ACME\nkey \"Acme\" {\n\talgorithm hmac-sha256; // see: RFC 8945\n\tsecret \"" + secret + "\";\n};\n"
	for _, text := range []string{statement, "\uFEFF" + strings.ReplaceAll(statement, "\n", "\r\n"), strings.Join(strings.Split(statement, ""), "\x00") + "\x00", "hmac-sha256:acme.:" + secret + "\r\n"} {
		if k, err := readTSIG(write(t, text)); err != nil || k != (tsigKey{"acme.", "hmac-sha256.", secret}) {
			t.Errorf("%q: %v, %v", text, k, err)
		}
	}
	for _, text := range []string{"", secret, statement + statement, "hmac-md5:acme:" + secret, "hmac-sha256:acme:!" + secret} {
		if _, err := readTSIG(write(t, text)); err == nil || strings.Contains(err.Error(), secret) {
			t.Errorf("%q: %v", text, err)
		}
	}
}

// rig is the node a, which shares a name with b, and an authority that refuses everything.
type rig struct {
	*Set
	host     *hostName
	settings *directoryv1.ACME
	asked    atomic.Int32
	// reply and silence are what b answers.
	reply   *acmev1.FetchResponse
	silence error
}

func (r *rig) FetchCertificate(context.Context, string, string) (*acmev1.FetchResponse, error) {
	return r.reply, r.silence
}

func (r *rig) PresentChallenge(context.Context, string, *acmev1.PresentRequest) error { return nil }

func newRig(t *testing.T) *rig {
	r := new(rig)
	ca := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		r.asked.Add(1)
		w.Header().Set("Content-Type", "application/problem+json")
		w.Header().Set("Retry-After", "86400")
		w.WriteHeader(http.StatusTooManyRequests)
		fmt.Fprint(w, `{"type": "urn:ietf:params:acme:error:rateLimited", "detail": "too\nmany"}`)
	}))
	t.Cleanup(ca.Close)
	objects := must(document.DecodeYAML(strings.NewReader(fmt.Sprintf(`
{kind: VirtualServer, name: a, spec: {server: a, tls: {acme: {agreeToTerms: true, names: [%s, a.example.test], url: %q, caFile: %s}}}}
---
{kind: VirtualServer, name: b, spec: {server: b, tls: {acme: {agreeToTerms: true, names: [%[1]s], url: %[2]q}}}}`,
		mx, ca.URL+"/"+rand.Text(), write(t, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: ca.Certificate().Raw}))))), "test"))
	for i, o := range objects {
		o.Metadata.Guid = fmt.Sprintf("00000000-0000-4000-8000-%012d", i+1)
	}
	conf := must(directory.NewConfiguration(1, objects))
	r.settings = objects[0].GetVirtualServer().GetTls().GetAcme()
	r.start(Config{Self: "a", Folder: t.TempDir(), Directory: func() *directory.Configuration { return conf }, Logger: zap.NewNop()})
	return r
}

// start makes the set as a start of the node does, but opens no port.
func (r *rig) start(c Config) {
	r.Set = New(c)
	r.keepPorts(nil)
	r.peers = r
	r.host = r.names[mx]
}

func (r *rig) round(t *testing.T) (cause string, s Status) {
	r.host.step(t.Context(), r.settings)
	if s = r.Status()[1]; s.Problem != nil {
		cause = s.Problem.Cause
	}
	return cause, s
}

func TestRetryAfterOutlastsARestart(t *testing.T) {
	r := newRig(t)
	for range 2 {
		if cause, s := r.round(t); cause != "rateLimited" || s.Problem.Text != "the authority says: too many" || time.Until(s.Next) < 23*time.Hour || r.asked.Load() != 1 {
			t.Fatalf("after %d requests: %+v", r.asked.Load(), s)
		}
		r.start(r.Config)
	}
}

func TestWaitFromAClockThatWasAheadEnds(t *testing.T) {
	r := newRig(t)
	r.round(t)
	f := r.host.folder
	wrong := f.attempt()
	wrong.Saved = wrong.Saved.AddDate(0, 0, 40)
	wrong.Next = wrong.Next.AddDate(0, 0, 40)
	if err := f.write(f.attemptFile(), must(json.Marshal(wrong))); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if _, s := r.round(t); r.asked.Load() != 2 || time.Until(s.Next) > 25*time.Hour {
			t.Fatalf("after %d requests: %+v", r.asked.Load(), s)
		}
	}
}

func TestNoOrderWhileAnotherNodeMayHaveTheKey(t *testing.T) {
	r := newRig(t)
	r.reply = &acmev1.FetchResponse{Ordering: true}
	if cause, _ := r.round(t); cause != "" || r.asked.Load() != 0 {
		t.Errorf("the node does not wait for the other's order: %s", cause)
	}
	r.reply = nil
	r.silence = errors.New("connection refused")
	if cause, _ := r.round(t); cause != causePeer || r.asked.Load() != 0 {
		t.Errorf("the node does not wait for the silent node: %s", cause)
	}
	r.host.silentSince = time.Now().Add(-keyPatience)
	r.round(t)
	if r.asked.Load() == 0 {
		t.Error("the node waits for ever")
	}
}

func TestStoredKeyIsKept(t *testing.T) {
	r := newRig(t)
	theirs := issue(must(newKey()), day, &acmev1.Certificate{Url: "another authority"})
	r.reply = &acmev1.FetchResponse{Certificate: theirs.Certificate, Ordering: true}
	r.round(t)
	r.reply = nil
	r.start(r.Config)
	got, file := r.Certificate(mx)
	if got == nil || !got.Leaf.Equal(theirs.pair.Leaf) || must(os.Stat(file)).Mode() != 0o600 {
		t.Fatalf("%s does not bring the fetched certificate back, or is not private", file)
	}
	if err := os.Truncate(file, 300); err != nil {
		t.Fatal(err)
	}
	r.start(r.Config)
	if cause, _ := r.round(t); cause != causeStorage || r.asked.Load() != 0 {
		t.Errorf("a damaged file does not stop the order of a new key: %s", cause)
	}
}

func TestAnotherNodeGetsOnlyItsOwnNames(t *testing.T) {
	r := newRig(t)
	if _, err := r.Fetch("b", "a.example.test"); err == nil {
		t.Error("b fetches the key of a name that it does not serve")
	}
	if r.Present("b", &acmev1.PresentRequest{Name: "a.example.test", Token: "t"}) == nil {
		t.Error("b presents a challenge for a name that it does not serve")
	}
	if err := r.Present("b", &acmev1.PresentRequest{Name: mx, Token: "t", KeyAuthorization: "t.k"}); err != nil {
		t.Fatal(err)
	}
	for url, answered := range map[string]bool{"MX.example.test:80" + challengePath + "t": true, "a.example.test" + challengePath + "t": false, mx + challengePath + "u": false} {
		w := httptest.NewRecorder()
		r.answers.ServeHTTP(w, httptest.NewRequest("GET", "http://"+url, nil))
		if (w.Body.String() == "t.k") != answered {
			t.Errorf("%s: %d %s", url, w.Code, w.Body)
		}
	}
}
