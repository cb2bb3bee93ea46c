package document

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	yamlv3 "go.yaml.in/yaml/v3"
)

func TestAmbiguousNumbersAreRefused(t *testing.T) {
	const either = "may mean 2000 or 2, because a dot also separates thousands; write it without the dot"
	for text, want := range map[string]string{
		fileWith("Organization", "maxRecipients: 2.000"):                              "line 4: Organization/a: maxRecipients: 2.000 " + either,
		fileWith("Organization", "maxRecipients: 2.500 # a day"):                      "2.500 may mean 2500 or 2.5,",
		fileWith("Organization", `maxRecipients: "2.000"`):                            either,
		fileWith("Organization", "maxMessageSize: 2.000"):                             either,
		fileWith("Organization", "maxRecipients: 2,000"):                              "without separators",
		fileWith("Organization", "maxRecipients: 2.000.000"):                          "without separators",
		fileWith("VirtualServer", "rateLimits: [{recipients: 2.000}]"):                "rateLimits[0].recipients: 2.000 " + either,
		fileWith("VirtualServer", "rateLimits: [&l {recipients: 2.000}, {<<: *l}]"):   "rateLimits[1].recipients: 2.000 " + either,
		fileWith("VirtualServer", "rateLimits: [&l {recipients: 2.000}, {<<: [*l]}]"): "rateLimits[1].recipients: 2.000 " + either,
		fileWith("VirtualServer", "retry: {first: 3.600s}"):                           "3.600 may mean 3600 or 3.6,",
		fileWith("VirtualServer", "retry: {expiration: 1.440 min}"):                   "1.440 may mean 1440 or 1.44,",
		`{"kind": "Organization", "name": "a", "spec": {"maxRecipients": 2.000}}`:     either,
	} {
		if _, err := DecodeYAML(strings.NewReader(text), "f"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q:\n got %v\nwant %s", text, err, want)
		}
	}
	for _, patch := range []string{"limits={maxRecipients: 2.000}", "limits.maxRecipients=2.000", "retry.first=2.000s"} {
		if _, err := ParsePatch("VirtualServer", patch, nil); err == nil || !strings.Contains(err.Error(), either) {
			t.Errorf("%s: %v", patch, err)
		}
	}
}

func TestClearNumbersAreRead(t *testing.T) {
	for text, want := range map[string]int32{"2000": 2000, "2000.0": 2000, "2000.000": 2000, "2e3": 2000, "2_000": 2000, "0100": 100, "0": 0} {
		if got := decodeOne(t, fileWith("Organization", "maxRecipients: "+text)).GetOrganization().GetMaxRecipients(); got != want {
			t.Errorf("%s is read as %d", text, got)
		}
	}
	const ms = time.Millisecond
	for text, want := range map[string]time.Duration{"1.5s": 1500 * ms, "0.250s": 250 * ms, "1.234s": 1234 * ms, "1m1.234s": 61234 * ms} {
		if got := decodeOne(t, fileWith("VirtualServer", "retry: {first: "+text+"}")).GetVirtualServer().GetRetry().GetFirst().AsDuration(); got != want {
			t.Errorf("%s is read as %v", text, got)
		}
	}
}

func TestAFieldKeepsItsOwnDigitsBesideAMergedOne(t *testing.T) {
	var root yamlv3.Node
	if err := yamlv3.Unmarshal([]byte("{<<: [{a: 010, b: 020}, {b: 030, c: 040}], a: 050}"), &root); err != nil {
		t.Fatal(err)
	}
	got := withDigits(map[string]any{"a": json.Number("40"), "b": json.Number("16"), "c": json.Number("32")}, root.Content[0])
	if fmt.Sprint(got) != "map[a:050 b:020 c:040]" {
		t.Errorf("got %v", got)
	}
}
