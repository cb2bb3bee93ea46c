package conventions

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"go.yaml.in/yaml/v3"

	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

// schemas compiles the schemas of objects and of node.yaml, which also checks them against draft 7.
func schemas(t *testing.T) (objects, node *jsonschema.Schema) {
	t.Helper()
	ofNode, err := document.NodeSchema()
	c := jsonschema.NewCompiler()
	if err := errors.Join(err, c.AddResource("objects.json", asJSON(t, document.ObjectSchema())), c.AddResource("node.json", asJSON(t, ofNode))); err != nil {
		t.Fatal(err)
	}
	return c.MustCompile("objects.json"), c.MustCompile("node.json")
}

func asJSON(t *testing.T, v any) any {
	t.Helper()
	text, err := json.Marshal(v)
	if err == nil {
		v, err = jsonschema.UnmarshalJSON(bytes.NewReader(text))
	}
	if err != nil {
		t.Fatal(err)
	}
	return v
}

// conforms validates each document of a text. It reads YAML 1.2, as editors do.
func conforms(t *testing.T, s *jsonschema.Schema, text string) error {
	t.Helper()
	for dec := yaml.NewDecoder(strings.NewReader(text)); ; {
		var v any
		if err := dec.Decode(&v); err == io.EOF {
			return nil
		} else if err != nil {
			return err
		}
		if err := s.Validate(asJSON(t, v)); err != nil {
			return err
		}
	}
}

// conformsAsPart validates an example that shows only some fields: of node.yaml, of the spec of
// some kind, or of a block in a spec. Such an example may lack required fields.
func conformsAsPart(t *testing.T, text string) bool {
	ofNode, _ := document.NodeSchema()
	parts := []any{ofNode}
	for _, spec := range document.ObjectSchema()["definitions"].(map[string]any) {
		parts = append(parts, spec)
		for _, field := range spec.(map[string]any)["properties"].(map[string]any) {
			if field.(map[string]any)["properties"] != nil {
				parts = append(parts, field)
			}
		}
	}
	return slices.ContainsFunc(parts, func(part any) bool {
		delete(part.(map[string]any), "required")
		c := jsonschema.NewCompiler()
		c.DefaultDraft(jsonschema.Draft7)
		return c.AddResource("part.json", asJSON(t, part)) == nil && conforms(t, c.MustCompile("part.json"), text) == nil
	})
}

var (
	wholeObject = regexp.MustCompile(`(?m)^kind:`)
	// otherFormat matches the examples for Prometheus, local.yaml and Ansible.
	otherFormat = regexp.MustCompile(`^(rule_files|transports|- hosts):`)
)

// The schema and `postroadctl check` take every YAML example of the manual.
func TestExamplesFitTheSchema(t *testing.T) {
	atTop(t)
	objects, node := schemas(t)
	examples := map[string][]string{}
	for page, text := range pages(t) {
		for _, block := range fence.FindAllStringSubmatch(text, -1) {
			if block[1] == "yaml" && !otherFormat.MatchString(block[2]) && page != "docs/kubernetes.md" { // that page has values for helm
				examples[page] = append(examples[page], block[2])
			}
			for _, m := range hereDocument.FindAllStringSubmatch(block[2], -1) {
				if wholeObject.MatchString(m[1]) { // the others hold placeholders
					examples[page] = append(examples[page], m[1])
				}
			}
		}
	}
	files, _ := filepath.Glob("deploy/scenarios/*.yaml")
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		examples[file] = []string{string(text)}
	}
	n := 0
	for page, list := range examples {
		for _, text := range list {
			n++
			if !wholeObject.MatchString(text) {
				if conforms(t, node, text) != nil && !conformsAsPart(t, text) {
					t.Errorf("%s: this fits neither node.yaml nor the spec of any kind:\n%s", page, text)
				}
				continue
			}
			if err := conforms(t, objects, text); err != nil {
				t.Errorf("%s: %v\n%s", page, err, text)
			}
			objs, err := document.DecodeYAML(strings.NewReader(text), page)
			if problems, _ := directory.CheckOffline(objs); err != nil || len(problems) > 0 {
				t.Errorf("%s: check refuses an example: %v %v", page, err, problems)
			}
		}
	}
	if n < 60 {
		t.Errorf("only %d examples were found", n)
	}
}

// The schema and `postroadctl check` agree on typical spellings and mistakes.
func TestSchemaFindsMistakes(t *testing.T) {
	atTop(t)
	objects, _ := schemas(t)
	const listener = "kind: VirtualServer\nname: a\nspec:\n  server: a\n  bindings: [':25']\n  "
	const recipient = "kind: Recipient\nname: a\nspec:\n  addresses: [a@example.test]\n  "
	for text, valid := range map[string]bool{
		"kind: RoutingGroup\nname: a\n---\n":                             true,
		"- {kind: RoutingGroup, name: a, label: git, revision: 7}":       true,
		"kind: Account\nname: a":                                         true,
		"kind: RoutingGroup\nname: a\nspec: {secondCopy: {mode: off}}":   true,
		"kind: RoutingGroup\nname: a\nspec: {secondCopy: {mode: false}}": true,
		listener + "retry: {first: 1 hour 30 Min, expiration: 2d}":       true,
		listener + "retry:": true,
		listener + "limits: {maxMessageSize: 1.5 mib, maxRecipients: '100'}":                                                  true,
		listener + "limits: {maxMessageSize: 1000000}":                                                                        true,
		recipient + "mailbox: {homeServer: a}":                                                                                true,
		"kind: Webhook\nname: a\nspec: {url: 'https://a.example.test/', secretFiles: [/etc/postroad/a], events: [Delivered]}": true,
		"kind: RoutingGrup\nname: a":                                                                                          false,
		"kind: RoutingGroup":                                                                                                  false,
		"- {kind: RoutingGroup, nam: a}":                                                                                      false,
		"kind: RoutingGroup\nname: 12":                                                                                        false,
		"kind: RoutingGroup\nname: a\ndescription: outside of spec":                                                           false,
		"kind: Server\nname: a":                                                                                               false,
		"kind: Server\nname: a\nspec: {routingGroup: a}":                                                                      false,
		"kind: Schedule\nname: a\nspec: {open: Mon-Fri 08:00-17:00}":                                                          false,
		listener + "preset: mailbox":                                                                                          false,
		listener + "retry: {frist: 5m}":                                                                                       false,
		listener + "retry: {first: 5}":                                                                                        false,
		listener + "retry: {first: 5 months}":                                                                                 false,
		listener + "limits: {maxMessageSize: 10 megs}":                                                                        false,
		listener + "limits: {maxRecipients: many}":                                                                            false,
		listener + "defaultSender: maybe":                                                                                     false,
		recipient + "mailbox: {homeServer: a}\n  group: {members: []}":                                                        false,
	} {
		if err := conforms(t, objects, text); (err == nil) != valid {
			t.Errorf("the schema says %v to\n%s", err, text)
		}
		objs, err := document.DecodeYAML(strings.NewReader(text), "file")
		if problems, _ := directory.CheckOffline(objs); (err == nil && len(problems) == 0) != valid {
			t.Errorf("check says %v %v to\n%s", err, problems, text)
		}
	}
}

func TestSchemaOfNodeYAML(t *testing.T) {
	atTop(t)
	_, node := schemas(t)
	const base = "name: a\norganization: example\ndata: /data\ntls: {ca: a, cert: b, key: c}\n"
	for text, valid := range map[string]bool{
		base + "metrics: off\nminFree: 1GiB\ndiskTimeout: 10m\nlog: {level: debug}": true,
		base + "etcd: {endpoints: ['https://a:2379']}":                              true,
		base + "etcd: {endpoints: 'https://a:2379'}":                                false,
		base + "log: {level: loud}":                                                 false,
		base + "diskTimeout: 10":                                                    false,
		base + "consol: {enabled: true}":                                            false,
		"name: a":                                                                   false,
	} {
		if err := conforms(t, node, text); (err == nil) != valid {
			t.Errorf("the schema says %v to\n%s", err, text)
		}
	}
}
