package document

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/postroad/postroad/store/directory"
)

func TestMistakesHaveLinesAndSuggestions(t *testing.T) {
	for text, want := range map[string][]string{
		`# comment
kind: RoutingGroup
name: a
---
kind: VirtualServer
name: b
spec:
  sever: a
  retyr:
    frist: soon
  expiration: 2d
  bindings:
  - ":25"
  - 26
  limits.maxRecipients: 5
  teapot: 1
`: {
			"line 8: VirtualServer/b: sever: there is no such field; did you mean server?",
			"line 9: VirtualServer/b: retyr: there is no such field; did you mean retry?",
			"line 10: VirtualServer/b: retyr.frist: there is no such field; did you mean first",
			"line 10: VirtualServer/b: retyr.frist: must be a time",
			"line 11: VirtualServer/b: expiration: there is no such field here; did you mean spec.retry.expiration",
			"line 14: VirtualServer/b: bindings[1]: must be text",
			"line 15: VirtualServer/b: limits.maxRecipients: there is no such field here; did you mean spec.limits.maxRecipients?",
			"line 16: VirtualServer/b: teapot: there is no such field; there are server, routingGroup, bindings",
		},
		"kind: Sever\nname: a\nspec: {fqdm: x}":                                  {"line 1: Sever/a: kind: there is no such kind; did you mean Server?", "line 3: Server/a: fqdm:"},
		"kind: Server\nname: a\nfqdn: x":                                         {"did you mean spec.fqdn?"},
		"kind: Server\nname: a\nspec:\n  fqdn: x\n  fqdm: y":                     {"line 5: Server/a: fqdm:"},
		"- {kind: Server, name: a}\n- kind: Server\n  spec: {}":                  {"line 2, entry 2: Server/: name: is missing"},
		"{\"kind\":\"SRS\",\"name\":\"a\"}\n\n{\"kind\":\"SRS\",\n\t\"name\":1}": {"line 4: SRS/: name: must be text", "line 4: SRS/: name: is missing"},
	} {
		objs, err := DecodeYAML(strings.NewReader(text), "f")
		if err == nil || objs != nil {
			t.Fatalf("%q gave %v", text, objs)
		}
		if !slices.EqualFunc(strings.Split(err.Error(), "\n"), want, strings.Contains) {
			t.Errorf("got\n%v\nwant\n%s", err, strings.Join(want, "\n"))
		}
	}
}

func TestMistakesOfAllFiles(t *testing.T) {
	folder := t.TempDir()
	decode := func(name, text string) error {
		if err := os.WriteFile(filepath.Join(folder, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		objs, _, err := DecodeFiles([]string{folder}, nil)
		if objs != nil || err == nil {
			t.Fatalf("got %v", objs)
		}
		return err
	}
	_ = decode("a.yaml", "kind: Server\nname: a\nspec: {fqdm: a.example}")
	err := decode("b.yaml", "kind: Sever\nname: b\nspec: {drain: medium}")
	var m *Mistakes
	if !errors.As(err, &m) || strings.Count(err.Error(), "line 3") != 2 || len(m.Guessed) != 2 || m.Guessed[0].GetServer().GetFqdn() != "a.example" {
		t.Errorf("two files with wrong fields: %v", err)
	}
	// Other objects may refer to the one that cannot be read, so there is no guess.
	err = decode("c.yaml", "kind: [")
	if _, guessed := err.(*Mistakes); guessed || strings.Count(err.Error(), "\n") != 3 {
		t.Errorf("with a file that is not YAML: %v", err)
	}
}

func TestCommonFields(t *testing.T) {
	for _, kind := range directory.Kinds() {
		e, _ := Explain(kind)
		common, rest := e.CommonFields()
		if len(common) != len(strings.Fields(commonFields[kind])) || len(common)+len(rest) != len(e.Fields) {
			t.Errorf("%s: commonFields names a field that does not exist", kind)
		}
		if len(common) == 0 && len(rest) > 10 {
			t.Errorf("%s has %d fields; name the common ones in commonFields", kind, len(rest))
		}
		if i := slices.IndexFunc(rest, func(f Explanation) bool { return f.Required }); i >= 0 && len(common) > 0 {
			t.Errorf("%s is required, and so belongs in commonFields", rest[i].Path)
		}
	}
}
