package backupfile

//lint:file-ignore SA1019 Existing keys are X25519, and the age of Debian 12 reads no post-quantum key.

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"filippo.io/age"
)

const plain = "{kind: RoutingGroup, name: paris, spec: {}}\n"

func save(t *testing.T, text string) string {
	name := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

func encrypted(t *testing.T, l Lock) string {
	recipients, err := l.Recipients()
	if err != nil {
		t.Fatal(err)
	}
	if r, ok := recipients[0].(*age.ScryptRecipient); ok {
		r.SetWorkFactor(10)
	}
	var file bytes.Buffer
	if err := Encrypt(&file, recipients, func(w io.Writer) error { _, err := io.WriteString(w, plain); return err }); err != nil {
		t.Fatal(err)
	}
	return file.String()
}

func TestDecode(t *testing.T) {
	id, _ := age.GenerateX25519Identity()
	other, _ := age.GenerateX25519Identity()
	key := Key{IdentityFile: save(t, "\ufeff# ours\r\n"+id.String()+" \r\n")}
	toKeys := encrypted(t, Lock{To: []string{other.Recipient().String(), save(t, "\ufeff# ours\r\n "+id.Recipient().String()+"\r\n")}})
	withWords := encrypted(t, Lock{PassphraseFile: save(t, "\ufeffseven words\r\n")})
	for name, c := range map[string]struct {
		file string
		key  Key
		want string
	}{
		"key":              {toKeys, key, ""},
		"passphrase":       {withWords, Key{PassphraseFile: save(t, "seven words")}, ""},
		"no key":           {toKeys, Key{}, "is encrypted; restore it with --identity"},
		"wrong kind":       {withWords, key, "another key or passphrase"},
		"wrong passphrase": {withWords, Key{PassphraseFile: save(t, "six words")}, "another key or passphrase"},
		"cut off":          {toKeys[:len(toKeys)-1], key, "damaged or cut off"},
		"not encrypted":    {plain, key, "is not encrypted"},
		"public key":       {toKeys, Key{IdentityFile: save(t, id.Recipient().String())}, "the file that age-keygen wrote"},
	} {
		objs, _, err := c.key.Decode([]string{"-"}, strings.NewReader(c.file))
		if c.want == "" && (err != nil || len(objs) != 1) || c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want) || objs != nil) {
			t.Errorf("%s: got %d objects and %v, want %q", name, len(objs), err, c.want)
		}
	}
}

func TestBadLocksAreRefused(t *testing.T) {
	id, _ := age.GenerateX25519Identity()
	for _, l := range []Lock{
		{To: []string{""}}, {To: []string{"age1mistyped"}}, {To: []string{save(t, "# nobody\n")}},
		{To: []string{id.String()}}, {To: []string{save(t, id.String())}},
		{PassphraseFile: save(t, "\n")}, {PassphraseFile: save(t, "two\nlines\n")},
		{To: []string{id.Recipient().String()}, PassphraseFile: save(t, "seven words")},
	} {
		if _, err := l.Recipients(); err == nil || strings.Contains(err.Error(), id.String()) {
			t.Errorf("%+v: got %v, want an error without the private key", l, err)
		}
	}
}
