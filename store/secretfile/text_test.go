package secretfile

import (
	"strings"
	"testing"
	"unicode"

	"github.com/postroad/postroad/store/textfile"
)

func inUTF16(text string) string {
	return "\xff\xfe" + strings.Join(strings.Split(text, ""), "\x00") + "\x00"
}

// The values are those that 0.8.0 sends. It sends nothing where one is empty.
func TestSecretsKeepTheirBytes(t *testing.T) {
	for _, c := range []struct{ content, smtpAndOAuth, ldap, urlAndWebhook, doubt string }{
		{"hush", "hush", "hush", "hush", ""},
		{"hush\n", "hush", "hush", "hush", ""},
		{"hush\r", "hush", "hush", "hush", ""},
		{"\uFEFFhush\r\n\r\n", "hush", "hush", "hush", ""},
		{inUTF16("hush\r\n"), "hush", "hush", "hush", ""},
		{"hush\n \t\n", "hush", "hush", "hush", ""},
		{"abcd efgh\n", "abcd efgh", "abcd efgh", "", ""},
		{"h\xfcsh\n", "h\xfcsh", "h\xfcsh", "h\xfcsh", ""},
		{"hush  \r\n", "hush  ", "hush  ", "hush", "spaces at the end of the line"},
		{" hush\t", " hush\t", " hush\t", "hush", "spaces at the end of the line"},
		{" hush\n", " hush", " hush", "hush", "spaces at the start of the line"},
		{"  \n", "  ", "  ", "", "spaces at the end of the line"},
		{"hush\u00a0\n", "hush\u00a0", "hush\u00a0", "hush", "a typographic quote or an invisible character"},
		{"\nhush\n", "\nhush", "", "hush", "several lines"},
		{"hu\r\nsh\n", "hu\r\nsh", "", "", "several lines"},
		{"hu\rsh\n", "hu\rsh", "hu\rsh", "", "several lines"},
		{"hu\x00sh", "hu\x00sh", "", "hu\x00sh", ""},
		{"\n", "", "", "", "no text"},
	} {
		path := write(t, c.content)
		if got, doubt, err := Password(path); got != c.smtpAndOAuth || doubt != c.doubt || (err != nil) != (got == "") {
			t.Errorf("Password of %q: %q, %q, %v", c.content, got, doubt, err)
		}
		if got, _, err := BindPassword(path); got != c.ldap || (err != nil) != (got == "") {
			t.Errorf("BindPassword of %q: %q, %v", c.content, got, err)
		}
		if got, err := Word(path); got != c.urlAndWebhook || (err != nil) != (got == "") {
			t.Errorf("Word of %q: %q, %v", c.content, got, err)
		}
	}
}

// No content makes a reader crash, quote the file or fail without a fix.
func FuzzFiles(f *testing.F) {
	certificate, key := issue(f)
	for _, seed := range []string{"hush \r\n", inUTF16("https://a.test/hush\n"), certificate + key, der(certificate), der(key), pfxHead, encryptedKey} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, content string) {
		path := write(t, content)
		for name, read := range readers() {
			if err := read(path); err != nil {
				problem, fix := Explain(err)
				if fix == "" || strings.Contains(strings.ReplaceAll(problem, path, "")+fix, "hush") {
					t.Errorf("%s: %v", name, err)
				}
			}
		}
		want := strings.TrimSpace(string(textfile.Unmark([]byte(content)))) // the rule of 0.8.0
		if strings.ContainsFunc(want, unicode.IsSpace) {
			want = ""
		}
		if got, _ := Word(path); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}

// A host gets a password as it is. The key of another provider, written over the password, must not go there.
func TestAPrivateKeyIsNoPassword(t *testing.T) {
	certificate, key := issue(t)
	google := `{"type": "service_account", "private_key": "` + strings.ReplaceAll(key, "\n", `\n`) + `"}`
	for _, content := range []string{key, certificate + key, google, inUTF16(google)} {
		if got, _, err := Password(write(t, content)); got != "" || err == nil || !strings.Contains(err.Error(), "holds a private key") {
			t.Errorf("%.30q: got %d bytes and %v", content, len(got), err)
		}
	}
}
