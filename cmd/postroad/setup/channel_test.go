package setup

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

func TestChannelQuestions(t *testing.T) {
	const url = "https://chat.example/hush/{server}"
	for typed, want := range map[string]string{
		"pager\nSlack\nchat.example\n" + url: "urlFile: ",
		"heartbeat\n" + url:                  "servers: [mail]",
		"mail\nada\nada@example.net":         `to: ["ada@example.net"]`,
	} {
		var out strings.Builder
		h := Host{root: t.TempDir(), gid: os.Getegid(), Terminal: strings.NewReader("example.com\n\n\n" + typed + "\n"), Out: &out}
		a := Answers{Hostname: "mail.example.com", Address: "192.0.2.1", Type: TypeRelay, SmartHost: "192.0.2.2", RelayNetworks: "10.0.0.1", Admin: "ada", Group: "paris"}
		if err := newPrompter(&h).complete(t.Context(), &a); err != nil {
			t.Fatalf("%v\n%s", err, &out)
		}
		text, _ := a.organization(h.etc(organizationFile))
		stored, _ := json.Marshal(a)
		objs, err := document.DecodeYAML(bytes.NewReader(text), organizationFile)
		if err != nil || len(directory.Validate(objs)) > 0 || !bytes.Contains(text, []byte(want)) || bytes.Contains(append(stored, text...), []byte("hush")) {
			t.Fatalf("%v %v\n%s\n%s", err, directory.Validate(objs), stored, text)
		}
		if err := (Answers{}).agrees(a); err != nil {
			t.Error(err)
		}
		if err := os.MkdirAll(h.etc(), 0o700); err != nil {
			t.Fatal(err)
		}
		err = newFounder(&h).writeChannel(a, progress{})
		if got, _ := os.ReadFile(h.etc(channelFile)); err != nil || (string(got) == url+"\n") != strings.Contains(typed, url) {
			t.Errorf("the file has %q, %v", got, err)
		}
	}
}

func TestBadChannelFlags(t *testing.T) {
	file := filepath.Join(t.TempDir(), "url")
	if err := os.WriteFile(file, []byte("chat.example/hush\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for want, a := range map[string]Answers{
		"must be slack, teams":     {Channel: "pager"},
		"URL is required":          {Channel: "slack"},
		"begins with https://":     {Channel: "slack", ChannelURLFile: file},
		"names a file":             {Channel: "slack", ChannelURLFile: "https://chat.example/hush"},
		"also give --channel":      {ChannelURLFile: file},
		"an address is required":   {Channel: "mail"},
		"only used with --channel": {ChannelTo: "ada@example.net"},
	} {
		a.Domain = "example.com"
		a.Hostname = "mail.example.com"
		a.Admin = "ada"
		if err := new(prompter).complete(t.Context(), &a); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hush") {
			t.Errorf("%+v: %v, want %q", a, err, want)
		}
	}
}
