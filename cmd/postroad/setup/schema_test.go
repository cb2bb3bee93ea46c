package setup

import (
	"bytes"
	"encoding/json"
	"io"
	"regexp"
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"go.yaml.in/yaml/v3"

	"github.com/postroad/postroad/store/directory/document"
)

// An editor with the schema finds no fault in the file of init, even with its examples switched on.
func TestOrganizationFileFitsTheSchema(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	text, err := json.Marshal(document.ObjectSchema())
	must(err)
	parsed, err := jsonschema.UnmarshalJSON(bytes.NewReader(text))
	must(err)
	compiler := jsonschema.NewCompiler()
	must(compiler.AddResource("objects.json", parsed))
	schema := compiler.MustCompile("objects.json")
	for _, a := range []Answers{
		{Domain: "example.com", Hostname: "mail.example.com", Admin: "ada"},
		{Domain: "example.com", Hostname: "relay.example.com", Admin: "ada", Type: TypeRelay, SmartHost: "192.0.2.1", RelayNetworks: "10.0.0.0/8"},
	} {
		must(new(prompter).complete(t.Context(), &a))
		file, err := a.organization(organizationFile)
		must(err)
		for _, file := range [][]byte{file, regexp.MustCompile(`(?m)^  #([a-z])`).ReplaceAll(file, []byte("  $1"))} {
			for dec := yaml.NewDecoder(bytes.NewReader(file)); ; {
				var v any
				err := dec.Decode(&v)
				if err == io.EOF {
					break
				}
				must(err)
				must(schema.Validate(v))
			}
		}
	}
}
