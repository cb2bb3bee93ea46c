package main

import (
	"strings"
	"testing"
)

func TestFlagsFromEnvironment(t *testing.T) {
	t.Setenv("POSTROAD_RELAY_NETWORKS", "10.1.0.0/16\r\n")
	t.Setenv("POSTROAD_DOMAIN", "example.net")
	t.Setenv("POSTROAD_FOREGROUND", "")
	cmd := initCommand()
	if err := cmd.ParseFlags([]string{"--domain", "example.com"}); err != nil {
		t.Fatal(err)
	}
	if err := cmd.PreRunE(cmd, nil); err != nil {
		t.Fatal(err)
	}
	for flag, want := range map[string]string{"relay-networks": "10.1.0.0/16", "domain": "example.com", "foreground": "false"} {
		if got := cmd.Flag(flag).Value.String(); got != want {
			t.Errorf("--%s is %q, want %q", flag, got, want)
		}
	}
	t.Setenv("POSTROAD_FOREGROUND", "perhaps")
	if err := cmd.PreRunE(cmd, nil); err == nil || !strings.HasPrefix(err.Error(), "POSTROAD_FOREGROUND: ") {
		t.Errorf("got %v, want an error that names the variable", err)
	}
}

func TestHealthFollowsTheCommand(t *testing.T) {
	for line, want := range map[string]string{
		"":                                "usual",
		"/usr/bin/postroad":               "usual",
		"/usr/bin/postroad init":          "usual",
		"/usr/bin/postroad node":          "usual",
		"/usr/bin/postroad etcd --data /": "",
		"/usr/bin/postroad node --config /other.yaml":                      "/other.yaml",
		"/sbin/docker-init -- /usr/bin/postroad node --config=/other.yaml": "/other.yaml",
	} {
		if got := configOfCommand(strings.Fields(line), "usual"); got != want {
			t.Errorf("%q: got %q, want %q", line, got, want)
		}
	}
}
