package main

import (
	"io/fs"
	"strings"
	"testing"

	"github.com/postroad/postroad/internal/container"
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

func TestStrayVariables(t *testing.T) {
	const fine, unlike = "no mistake", ""
	for line, want := range map[string]string{
		"POSTROAD_SMARTHOST=a":                        "POSTROAD_SMART_HOST",
		"POSTROAD_RELAY_NETWORK=a":                    "POSTROAD_RELAY_NETWORKS",
		"POSTROAD_RELAYHOST=a":                        "POSTROAD_SMART_HOST",
		"POSTROAD_PROVIDER_PASSWORD=a":                "POSTROAD_PROVIDER_SECRET_FILE",
		"POSTROAD_TENANT=a":                           "POSTROAD_PROVIDER_TENANT",
		"POSTROAD_SMART_HOST_PORT=587":                "POSTROAD_SMART_HOST",
		"postroad_domain=a":                           "POSTROAD_DOMAIN",
		"POSTROAD_VERSION=1":                          unlike,
		"POSTROAD_TAG=1":                              unlike,
		"POSTROAD_COLOUR=a":                           unlike,
		"POSTROAD_SMARTHOST=":                         fine,
		"POSTROAD_SMART_HOST=a":                       fine,
		"POSTROAD_TOKEN_FILE=a":                       fine,
		"POSTROAD_CONTEXT=a":                          fine,
		"POSTROAD_PORT=tcp://10.0.0.1:25":             fine,
		"POSTROAD_PORT_25_TCP_ADDR=10.0.0.1":          fine,
		"POSTROAD_SERVICE_PORT_SMTP=25":               fine,
		"POSTROAD_MAIL_IN_SERVICE_HOST=10.0.0.1":      fine,
		"POSTROAD_MAIL_IN_PORT=tcp://10.0.0.1:25":     fine,
		"POSTROAD_MAIL_IN_PORT_25_TCP=tcp://[::1]:25": fine,
	} {
		t.Run(line, func(t *testing.T) {
			name, value, _ := strings.Cut(line, "=")
			t.Setenv(name, value)
			got := fine
			for _, v := range strayVariables() {
				if v.Name == name {
					got = strings.Join(v.Meant, " ")
				}
			}
			if got != want {
				t.Errorf("got %q, want %q", got, want)
			}
		})
	}
}

func TestBareContainerSaysWhatToDo(t *testing.T) {
	missing := &fs.PathError{Op: "open", Path: packagedConfig, Err: fs.ErrNotExist}
	t.Setenv(container.Variable, "")
	if err := explainBareStart(missing, packagedConfig); err != error(missing) {
		t.Errorf("outside a container: %v", err)
	}
	t.Setenv(container.Variable, "true")
	if err := explainBareStart(missing, packagedConfig); !strings.Contains(err.Error(), "IMAGE init") {
		t.Errorf("in a container: %v", err)
	}
}
