package main

import (
	"strings"
	"testing"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/layout"
)

// The tests of test/e2e/printers run the command.
func TestFileAdvice(t *testing.T) {
	file := func(path string, holders ...string) layout.NeededFile {
		named := directory.NamedFile{Object: directory.Key{Kind: directory.KindChannel, Name: "chat"}, Field: "urlFile", Path: path}
		return layout.NeededFile{NamedFile: named, Holders: holders}
	}
	shared := file("/etc/postroad/a", "one", "two")
	key := file("/etc/postroad/mx.key", "one")
	key.PerHost = true
	const command, byHand = "\nsudo ", "install yourself, with the owner root:postroad and the mode 640:\n  "
	for name, c := range map[string]struct {
		files       []layout.NeededFile
		address     string
		inContainer bool
		want        []string
	}{
		"no files":   {want: []string{"!needs"}},
		"an address": {files: []layout.NeededFile{shared}, address: "[2001:db8::2]:6910", want: []string{"(one, two)", "-- a | ssh 2001:db8::2 "}},
		"the host with most files": {files: []layout.NeededFile{file("/etc/postroad/c", "three"), shared, file("/etc/postroad/b", "two")},
			want: []string{"files (two)", "-- a b | ssh new.example.test ", byHand + "/etc/postroad/c "}},
		"a key":          {files: []layout.NeededFile{shared, key}, want: []string{"-- a |", "Do not copy those of another host:\n  /etc/postroad/mx.key "}},
		"no other host":  {files: []layout.NeededFile{file("/etc/postroad/a")}, want: []string{"!" + command, byHand}},
		"another folder": {files: []layout.NeededFile{file("/etc/postroad/../shadow", "one"), file("/etc/postroad-x/a", "one")}, want: []string{"!" + command}},
		"a line break":   {files: []layout.NeededFile{file("/etc/postroad/a\nsudo reboot", "one")}, want: []string{"!" + command, `a\nsudo reboot"`}},
		"a final space":  {files: []layout.NeededFile{file("/etc/postroad/a /b", "one")}, want: []string{"!" + command, byHand}},
		"an option":      {files: []layout.NeededFile{shared}, address: "-oProxyCommand=x:6910", want: []string{"!" + command, byHand}},
		"a container":    {files: []layout.NeededFile{shared}, inContainer: true, want: []string{"!" + command, "group 6910:\n  /etc/postroad/a (Channel/chat, urlFile)"}},
	} {
		server := directory.Server{Name: "new", Spec: &directoryv1.Server{Fqdn: "new.example.test", AdminAddress: c.address}}
		got := strings.Join(fileAdvice(layout.Needs{Server: server, Files: c.files}, c.inContainer), "\n")
		for _, want := range c.want {
			if text, absent := strings.CutPrefix(want, "!"); strings.Contains(got, text) == absent {
				t.Errorf("%s: want %q in:\n%s", name, want, got)
			}
		}
	}
}
