package directory_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

func TestWebhookIsChecked(t *testing.T) {
	const good = "url: 'https://a.test/x', secretFiles: [/s]"
	for spec, want := range map[string]string{
		good + ", filter: account = shop, events: [bounced]":  "",
		"urlFile: /u, secretFiles: [/s, /t]":                  "",
		"secretFiles: [/s]":                                   "exactly one",
		good + ", urlFile: /u":                                "exactly one",
		"url: 'a.test/hunter2', secretFiles: [/s]":            "is no HTTP",
		"url: 'https://u:hunter2@a.test', secretFiles: [/s]":  "urlFile",
		"url: 'https://a.test?k=hunter2', secretFiles: [/s]":  "urlFile",
		"url: 'https://a.test'":                               "openssl rand",
		"url: 'https://a.test', secretFiles: [whsec_hunter2]": "absolute path",
		good + ", filter: connector = x":                      "has the field connector",
		good + ", filter: header.Subject = x":                 "has the field header",
		good + ", filter: account":                            "filter",
	} {
		objects, err := document.DecodeYAML(strings.NewReader("{kind: Organization, name: o}\n---\n{kind: Webhook, name: w, spec: {"+spec+"}}"), "w.yaml")
		if err != nil {
			t.Fatal(err)
		}
		got := ""
		for _, p := range directory.Validate(objects) {
			got += fmt.Sprintln(p)
		}
		if !strings.Contains(got, want) || want == "" && got != "" || strings.Contains(got, "hunter2") {
			t.Errorf("%s: %q, want %q", spec, got, want)
		}
	}
}
