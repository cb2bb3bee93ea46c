package setup

import (
	"path/filepath"
	"strings"
	"testing"
)

// dialogueOf types the answers from the provider to the secret, which | separates.
func dialogueOf(t *testing.T, typed string) (Answers, string) {
	t.Helper()
	var out strings.Builder
	lines := strings.ReplaceAll("example.com|relay.example.com|relay|"+typed+"|10.1.0.0/16|ada|none|", "|", "\n")
	a := Answers{Address: "192.0.2.1"}
	if err := (prompter{terminal: strings.NewReader(lines), out: &out}).complete(t.Context(), &a); err != nil || a.Admin != "ada" {
		t.Fatalf("%s: %v\n%s", typed, err, &out)
	}
	return a, out.String()
}

func TestTheEverydayNameOfAProviderLeadsToItsPreset(t *testing.T) {
	const oauth = "|" + devices + "||example.com|" + clientID + "|hush|" // Enter does not choose a password.
	for typed, want := range map[string]string{
		"Office 365|yes|":                             "microsoft365-connector",
		"O365||no|yes" + oauth:                        "microsoft365-submission",
		"Microsoft 365|n|n" + oauth:                   "microsoft365-graph",
		"Microsoft 365 Graph" + oauth:                 "microsoft365-graph",
		"Google Workspace|yes|":                       "google-relay",
		"google|no|" + devices + "|hush|":             "gmail",
		"Gmail|" + devices + "|hush|":                 "gmail",
		"Amazon SES||eu-west-1|AKIA|BOr4+hush/in|yes": "amazon-ses",
	} {
		a, out := dialogueOf(t, typed)
		if a.Provider != want || usesEntra(a.provider()) && (a.ProviderTenant == "" || strings.Contains(out, "with a password needs")) {
			t.Errorf("%s: got %+v\n%s", typed, a, out)
		}
		if strings.Contains(out, "IAM SMTP credentials (AKIA..., not Mail Manager's inp-...)") != (want == "amazon-ses") {
			t.Errorf("%s: only Amazon has two kinds of credentials:\n%s", typed, out)
		}
	}
	if _, err := new(Answers).checkProvider("Office 365"); err == nil || !strings.Contains(err.Error(), "microsoft365-connector or microsoft365-submission or") {
		t.Errorf("as a flag: %v", err)
	}
}

func TestASecretIsPastedOrInAFile(t *testing.T) {
	t.Setenv("HOME", t.TempDir())
	t.Setenv("SUDO_USER", "")
	file := inHome("~/app password")
	putFile(t, file, "hush in a file\n")
	for typed, want := range map[string]string{
		"hush hush hush hush|": "hush hush hush hush",
		"~Q8.hush~x|yes":       "~Q8.hush~x",
		"|~/app password":      "hush in a file",
		"'" + file + "'":       "hush in a file",
		"~/hush|/hush|./hush|hush.secret|" + filepath.Dir(file) + "|" + file: "hush in a file",
		"hush-typo|hush|no|" + file:                  "hush in a file",
		"hush\u200b|hush|":                           "hush",
		`{|"private_key": "hush"|}|`:                 "{\n\"private_key\": \"hush\"\n}",
		"-----BEGIN KEY-----|hush|hush again||hush|": "hush",
	} {
		a, out := dialogueOf(t, "gmail|"+devices+"|"+typed)
		if a.providerSecret != want+"\n" || strings.Contains(out, "hush") {
			t.Errorf("%s: the secret is %q\n%s", typed, a.providerSecret, out)
		}
	}
}
