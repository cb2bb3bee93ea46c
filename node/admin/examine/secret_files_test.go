package examine

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/node/authority/trust"
)

func TestPasswordFileIsJudgedAsTheNodeReadsIt(t *testing.T) {
	conf := withSource(t, "", "")
	file := filepath.Join(t.TempDir(), "password")
	conf.DirectorySources()[0].Spec.Credentials.PasswordFile = file
	judge := func() []doctor.Finding {
		return doctor.Passwords(doctor.Place{}, Host{Name: "a"}.passwords(conf), "postroad")
	}
	if found := judge(); len(found) != 1 || !strings.HasSuffix(found[0].Paste, "chown root:postroad "+file+" && chmod 640 "+file) {
		t.Errorf("a missing file: %+v", found)
	}
	for _, c := range []struct {
		content, text string
		fails         bool
	}{
		{"\uFEFFhush\r\n", "", false},
		{"hush \n", "spaces at the end", false},
		{"user\nhush\n", "more than one line", true}, // no bind is tried with it
		{"\n", "is empty", true},
	} {
		if err := os.WriteFile(file, []byte(c.content), 0o600); err != nil {
			t.Fatal(err)
		}
		var f doctor.Finding
		if found := judge(); len(found) > 0 {
			f = found[0]
		}
		if !strings.Contains(f.Text, c.text) || (f.Text == "") != (c.text == "") || (f.Result == doctor.Fail) != c.fails {
			t.Errorf("%q: %+v", c.content, f)
		}
	}
}

func TestCertificateGetsTheFixForItsFault(t *testing.T) {
	file := filepath.Join(t.TempDir(), "console.pfx")
	if err := os.WriteFile(file, []byte("\x30\x82\x04\x1c\x02\x01\x03\x30\x82"), 0o600); err != nil {
		t.Fatal(err)
	}
	found := Host{Console: trust.Files{Cert: file, Key: file}}.consoleCertificates()
	f := doctor.Certificates(found, "postroad", found[0].Begins)[0]
	if f.Code != doctor.CertUnreadable || !strings.Contains(f.Text, "is a PFX") || !strings.Contains(f.Cure, "openssl pkcs12") {
		t.Errorf("%+v", f)
	}
}
