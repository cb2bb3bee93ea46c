package setup

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	issuerv1 "github.com/postroad/postroad/proto/postroad/issuer/v1"
)

// hostWith returns a host that has these files.
func hostWith(t *testing.T, files map[string]string) *Host {
	h := &Host{root: t.TempDir(), Out: io.Discard}
	for path, text := range files {
		noError(t, os.MkdirAll(filepath.Dir(h.root+path), 0o700), os.WriteFile(h.root+path, []byte(text), 0o600))
	}
	return h
}

func TestWrongFlagOnAWorkingRelay(t *testing.T) {
	first := gmailAnswers()
	for name, c := range map[string]struct {
		given      Answers
		want, lack string
	}{
		"mistyped provider": {Answers{Provider: "gmial"}, "'postroad reconfigure'", "cannot change"},
		"other provider":    {Answers{Provider: "amazon-ses"}, "'postroad reconfigure'", "cannot change"},
		"mistyped network":  {Answers{RelayNetworks: "10.1.0/16"}, "'postroad reconfigure'", "cannot change"},
		"other host name":   {Answers{Hostname: "other.example.com"}, "Rename a host", "reconfigure"},
		"other group":       {Answers{Group: "paris"}, "group rename", "reconfigure"},
	} {
		h := hostWith(t, nil)
		got := fmt.Sprint(newFounder(h).repeat(progress{Init: &first, Done: true}, c.given))
		if !strings.Contains(got, c.want) || strings.Contains(got, c.lack) || strings.Contains(got, h.data()) {
			t.Errorf("%s: want %q, and neither %q nor the data folder: %s", name, c.want, c.lack, got)
		}
	}
}

func TestOnlyAHostWithoutMailIsToldToMoveItsFiles(t *testing.T) {
	const record = "/etc/postroad/" + progressFile
	first := gmailAnswers()
	readProgress := func(h *Host) error {
		_, err := h.readProgress()
		return err
	}
	refusals := map[string]struct {
		file   string
		refuse func(*Host) error
	}{
		"other flag for an unfinished init": {"", func(h *Host) error {
			return newFounder(h).repeat(progress{Init: &first}, Answers{Domain: "other.example"})
		}},
		"token of another server": {"", func(h *Host) error {
			return (&joiner{Host: h, progress: progress{Server: "mail"}}).suits(&issuerv1.Token{Server: "other"})
		}},
		"unfinished recovery": {"", (*Host).unfinishedRecovery},
		"lost node.yaml":      {"", func(h *Host) error { return h.rewriteNodeConfig(progress{Server: "mail"}, nil) }},
		"damaged setup.json":  {record, readProgress},
		"set up by hand":      {"/etc/postroad/node.key", readProgress},
	}
	elsewhere := strings.Replace(string(new(Host).nodeConfig("example", "mail", []string{"https://mail.example.com:2379"})), "/var/lib/postroad", "/srv/mail", 1)
	for state, files := range map[string]map[string]string{
		"half-made":      {"/var/lib/postroad/trust/file": ""},
		"queued mail":    {"/var/lib/postroad/spool/file": ""},
		"mailboxes":      {"/var/lib/postroad/maildir/ada/new/1": ""},
		"data elsewhere": {"/etc/postroad/node.yaml": elsewhere, "/srv/mail/spool/file": ""},
	} {
		for name, c := range refusals {
			h := hostWith(t, files)
			if c.file != "" {
				noError(t, os.MkdirAll(h.etc(), 0o700), os.WriteFile(h.root+c.file, []byte("{"), 0o600))
			}
			got := fmt.Sprint(c.refuse(h))
			halfMade := state == "half-made"
			if strings.Contains(got, " away") != halfMade || strings.Contains(got, "may hold mail") == halfMade {
				t.Errorf("%s, %s: %s", state, name, got)
			}
		}
	}
}

// The data folder of a finished host is empty while its volume is not mounted.
func TestFinishedHostKeepsItsFiles(t *testing.T) {
	h := hostWith(t, map[string]string{"/etc/postroad/" + progressFile: `{"done": true}`})
	if got := h.anew(); strings.Contains(got, " away") || !strings.Contains(got, `"Start over"`) {
		t.Errorf("on a host: %s", got)
	}
	h.inImage = true
	if got := h.anew(); strings.Contains(got, " away") || !strings.Contains(got, "new volume") {
		t.Errorf("in a container: %s", got)
	}
}
