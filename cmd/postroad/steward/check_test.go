package steward

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// checkWith runs the hook's check on mounted files, which it is given by their paths.
func checkWith(t *testing.T, changed map[string]string) (said string, err error) {
	folder := t.TempDir()
	files := map[string]string{"new/release.yaml": "{name: relay, defaultName: relay, namespace: mail}", "new/settings.yaml": required,
		"installed/..data": "", "organization/..data": "", "secrets/mail/other": "x"}
	for _, set := range []map[string]string{files, changed} {
		for path, text := range set {
			writeFile(t, filepath.Join(folder, path), text)
		}
	}
	var log strings.Builder
	err = check(t.Context(), &log, folder, filepath.Join(folder, "secrets"))
	return log.String(), err
}

func writeFile(t *testing.T, path, text string) string {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestCheckNamesTheReason(t *testing.T) {
	type files = map[string]string
	const (
		renamed  = "{name: other, defaultName: relay, namespace: mail}"
		subchart = "{name: relay, defaultName: relay, namespace: mail, subchart: true}"
		shop     = "{kind: Account, name: shop, spec: {passwordFile: /run/secrets/postroad/mail/shop}}"
	)
	for name, c := range map[string]struct {
		files          files
		refusal, notes string
	}{
		"the least values":       {},
		"an upgrade":             {files: files{"installed/settings.yaml": required}},
		"a new name at first":    {files: files{"new/release.yaml": renamed}},
		"a name that stays":      {files: files{"new/release.yaml": renamed, "installed/fullname": "other"}},
		"a name that is added":   {files: files{"new/release.yaml": renamed, "installed/settings.yaml": required}, refusal: "leave fullnameOverride out"},
		"a name that is removed": {files: files{"installed/fullname": "other"}, refusal: "set fullnameOverride to other"},
		"a misspelt field":       {files: files{"new/objects.yaml": "{kind: Account, name: shop, spec: {sendAss: [a@example.com]}}"}, refusal: "sendAss"},
		"an open relay":          {files: files{"new/settings.yaml": required + "relayNetworks: [0.0.0.0/0]"}, refusal: "relayNetworks: "},
		"a missing object":       {files: files{"new/objects.yaml": "{kind: VirtualServer, name: b, spec: {routingGroup: oslo}}"}, refusal: "RoutingGroup/oslo"},
		"a forgotten Secret": {files: files{"new/objects.yaml": "{kind: Webhook, name: w, spec: {urlFile: /run/secrets/postroad/hooks/url}}"},
			refusal: `objects: Webhook/w: the pods do not mount the Secret hooks; add hooks to the value secrets`},
		"a forgotten Secret of the provider": {files: files{"new/settings.yaml": required + "providerSecretFile: /run/secrets/postroad/ses/key"},
			refusal: `providerSecretFile: the pods do not mount the Secret ses`},
		"a missing key":         {files: files{"new/objects.yaml": shop}, refusal: "lacks the key shop"},
		"a key of a parent":     {files: files{"new/objects.yaml": shop, "new/release.yaml": subchart}, notes: "checked only in part"},
		"a mistake in a parent": {files: files{"new/objects.yaml": shop + "\n---\n{kind: Acount, name: b}", "new/release.yaml": subchart}, refusal: "Acount"},
	} {
		said, err := checkWith(t, c.files)
		if (err == nil) != (c.refusal == "") || err != nil && !strings.Contains(err.Error(), c.refusal) {
			t.Errorf("%s: got %v, want %q", name, err, c.refusal)
		}
		if !strings.Contains(said, c.notes) {
			t.Errorf("%s: it says %q, want %q", name, said, c.notes)
		}
	}
}
