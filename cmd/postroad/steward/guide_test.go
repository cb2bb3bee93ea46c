package steward

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"
)

// The values file of the manual, on top of the chart's defaults, makes a valid organisation.
func TestValuesOfTheGuide(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	find := func(file, pattern string) string {
		text, err := os.ReadFile(filepath.Join("../../..", file))
		must(err)
		found := regexp.MustCompile(pattern).FindSubmatch(text)
		if found == nil {
			t.Fatalf("%s has nothing like %s", file, pattern)
		}
		return string(found[1])
	}
	secrets := t.TempDir()
	for key, text := range map[string]string{"provider": "secret", "shop": "Correct-Horse-7", "slack": "https://hooks.example.net/1"} {
		must(os.WriteFile(filepath.Join(secrets, key), []byte(text+"\n"), 0o600))
	}
	guide := strings.ReplaceAll(find("docs/kubernetes.md", "(?s)```yaml\n(.*?)```"), secretsFolder+"/mail", secrets)
	var all map[string]any
	must(yaml.Unmarshal([]byte(find("deploy/helm/postroad/values.yaml", "(?s)(.*)")), &all))
	must(yaml.Unmarshal([]byte(guide), &all))

	passed := map[string]any{}
	for key := range strings.FieldsSeq(find("deploy/helm/postroad/templates/configmap.yaml", `pick \.Values (.*) }}`)) {
		key = strings.Trim(key, `"`)
		passed[key] = all[key]
	}
	settings, err := yaml.Marshal(passed)
	must(err)
	account, err := yaml.Marshal(all["objects"].([]any)[0])
	must(err)
	objs, err := objectsOf(t, string(settings), string(account))
	must(err)
	for _, key := range []string{"Account/shop", "Channel/slack", "MailRule/one-sender", "SMTPConnector/internet"} {
		if objs[key] == nil {
			t.Errorf("the values do not make %s", key)
		}
	}
}
