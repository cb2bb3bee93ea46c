package setup

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

// snapshotOf returns what a follower reads from a file with that text.
func snapshotOf(t *testing.T, text string) *document.Snapshot {
	w := document.Watch{Path: filepath.Join(t.TempDir(), organizationFile), ReadFile: readMounted}
	putFile(t, w.Path, text)
	return w.Read()
}

func TestFollowedPassword(t *testing.T) {
	f, d := newFollower(t)
	h := f.host
	h.File = h.given("")
	putFile(t, h.given("node.yaml"), "metrics: 0.0.0.0:9691")
	putFile(t, h.given("accounts.yaml"), "{kind: Account, name: scanner, spec: {passwordFile: scanner.txt}}")
	apply := func(password string) int64 {
		t.Helper()
		putFile(t, h.given("scanner.txt"), password+"\r\n")
		noError(t, f.applyFile(t.Context(), d, h.followed().Read()))
		o, err := d.Get(t.Context(), directory.KindAccount, "scanner")
		noError(t, err)
		if a := o.GetAccount(); !directory.VerifyPassword(a.GetKeys(), password) || a.GetPassword()+a.GetPasswordFile() != "" {
			t.Fatalf("the account is %v, want only the hash of %q", a, password)
		}
		return o.GetMetadata().GetRevision()
	}
	first := apply("first-Tr0ub4dor")
	if again := apply("first-Tr0ub4dor"); again != first {
		t.Errorf("the same password has moved the revision from %d to %d", first, again)
	}
	apply("second-Tr0ub4dor")

	noError(t, os.Remove(h.given("scanner.txt")))
	if err := f.applyFile(t.Context(), d, h.followed().Read()); err == nil || !strings.Contains(err.Error(), "Account/scanner: passwordFile") {
		t.Errorf("without the secret: got %v", err)
	}
}

func TestStoreOpensNoSecretFile(t *testing.T) {
	f, d := newFollower(t)
	path := f.host.given("secret")
	putFile(t, path, "first-Tr0ub4dor")
	for _, text := range []string{
		"{kind: Account, name: a, spec: {passwordFile: '" + path + "'}}",
		"{kind: DKIMKey, name: k, spec: {domain: example.com, selector: s, privateKeyFile: '" + path + "'}}",
	} {
		if err := d.edit(t, text); err == nil || !strings.Contains(err.Error(), "is read only by `postroadctl apply`") {
			t.Errorf("%s: got %v, want a refusal", text, err)
		}
	}
}

func TestFollowedKey(t *testing.T) {
	f, d := newFollower(t)
	var log strings.Builder
	f.host.Out = &log
	apply := func(more string, want directoryv1.KeyState) *directoryv1.DKIMKey {
		t.Helper()
		log.Reset()
		noError(t, f.applyFile(t.Context(), d, snapshotOf(t, "{kind: DKIMKey, name: k, spec: {domain: example.com, selector: s1"+more+"}}")))
		o, err := d.Get(t.Context(), directory.KindDKIMKey, "k")
		noError(t, err)
		if got := o.GetDkimKey().GetState(); got != want {
			t.Fatalf("with %q the state is %v, want %v", more, got, want)
		}
		return o.GetDkimKey()
	}
	made := apply("", directory.KeyCreated).GetPublicKey()
	key := apply(", state: signing", directory.KeyNext) // Only a node that has found the record makes it sign.
	if key.GetPublicKey() != made || !strings.Contains(log.String(), `s1._domainkey.example.com. IN TXT "v=DKIM1; k=rsa; p=`+made[:100]) {
		t.Fatalf("the key has changed, or the log lacks its record:\n%s", &log)
	}

	conf, err := d.Configuration(t.Context())
	noError(t, err)
	key.State = directory.KeySigning
	noError(t, d.SetKeys(t.Context(), conf, map[string]*directoryv1.DKIMKey{"k": key}))
	if apply(", state: signing", directory.KeySigning).GetPublicKey() != made || strings.Contains(log.String(), "DKIMKey") {
		t.Errorf("applying the file again has touched the key:\n%s", &log)
	}
}
