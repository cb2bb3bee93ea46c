package setup

import (
	"bytes"
	"strings"
	"testing"

	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

func TestACMENeedsAnExplicitYes(t *testing.T) {
	for typed, want := range map[string]int{"\n": 0, "no\n": 0, "perhaps\nYes\n": 2} {
		var out strings.Builder
		h := Host{Terminal: strings.NewReader("example.com\n" + typed + "paris\n\n"), Out: &out}
		a := Answers{Hostname: "mail.example.com", Address: "192.0.2.1", Type: TypeInternet, SmartHost: "192.0.2.2", Admin: "ada"}
		if err := newPrompter(&h).complete(t.Context(), &a); err != nil || !strings.Contains(out.String(), "terms of service of Let's Encrypt") {
			t.Fatalf("%q: %v\n%s", typed, err, &out)
		}
		text, err := a.organization(organizationFile)
		if err != nil {
			t.Fatal(err)
		}
		objs, err := document.DecodeYAML(bytes.NewReader(text), organizationFile)
		if err != nil || len(directory.Validate(objs)) > 0 {
			t.Fatalf("%v %v\n%s", err, directory.Validate(objs), text)
		}
		got := 0
		for _, o := range objs {
			if o.GetVirtualServer().GetTls().GetAcme().GetAgreeToTerms() {
				got++
			}
		}
		if got != want {
			t.Errorf("%q switches ACME on for %d virtual servers, want %d", typed, got, want)
		}
	}
	a := Answers{Domain: "example.com", Hostname: "mail.example.com", Admin: "ada", ACMEURL: "https://ca.example.com/"}
	if err := new(prompter).complete(t.Context(), &a); err == nil || !strings.Contains(err.Error(), "only with --acme-agree-to-terms") {
		t.Errorf("a URL without the agreement: %v", err)
	}
}
