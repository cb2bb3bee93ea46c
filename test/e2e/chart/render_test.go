//go:build integration

// Package chart renders the Helm chart with helm, and checks the result. It needs no cluster.
package chart

import (
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"github.com/postroad/postroad/test/e2e/harness"
)

const (
	source = "../../../deploy/helm/postroad"
	least  = "{domain: example.com, hostname: relay.example.com, admin: ada}"
	extras = `
ingress: {host: console.example.com, className: traefik, tlsSecret: console, annotations: {a: b}}
serviceMonitor: {enabled: true, labels: {release: prometheus}}
service: {type: LoadBalancer}
tlsSecret: public
imagePullSecrets: [{name: registry}]
nodeSelector: {pool: mail}
tolerations: [{key: mail, operator: Exists}]
`
)

// guide returns the values file of the manual.
func guide(t *testing.T) string {
	page := harness.ReadFile(t, filepath.Join(harness.Root(t), "docs/kubernetes.md"))
	block := regexp.MustCompile("(?s)```yaml\n(.*?)```").FindStringSubmatch(page)
	if block == nil {
		t.Fatal("docs/kubernetes.md has no values file")
	}
	return block[1]
}

// helm runs a command with a file for each text of values.
func helm(t *testing.T, command []string, values ...string) harness.Result {
	t.Helper()
	for _, text := range values {
		command = append(command, "--values", harness.TempFile(t, text))
	}
	return harness.Command(t, "", harness.Binary(t, "tools/helm"), command...)
}

func template(t *testing.T, chart string, values ...string) harness.Result {
	t.Helper()
	return helm(t, []string{"template", "mail", chart, "--namespace", "relay"}, values...)
}

// A part is a resource, or something in it.
type part struct{ value any }

// render returns the resources by kind and name, as in "Service mail-postroad".
func render(t *testing.T, values ...string) map[string]part {
	t.Helper()
	return resourcesOf(t, template(t, source, values...))
}

func resourcesOf(t *testing.T, rendered harness.Result) map[string]part {
	t.Helper()
	resources := map[string]part{}
	for document := range strings.SplitSeq(rendered.OK(t).Stdout, "\n---\n") {
		r := parse(t, document)
		resources[r.at("kind").String()+" "+r.at("metadata.name").String()] = r
	}
	return resources
}

func parse(t *testing.T, text string) (p part) {
	t.Helper()
	harness.Must(t, yaml.UnmarshalStrict([]byte(text), &p.value))
	return p
}

// at follows a path such as "spec.ports.0". The empty part prints as "null".
func (p part) at(path string) part {
	for key := range strings.SplitSeq(path, ".") {
		if i, err := strconv.Atoi(key); err == nil && i < len(p.items()) {
			p = p.items()[i]
		} else {
			p = p.field(key)
		}
	}
	return p
}

func (p part) field(name string) part {
	fields, _ := p.value.(map[string]any)
	return part{fields[name]}
}

func (p part) items() (items []part) {
	list, _ := p.value.([]any)
	for _, v := range list {
		items = append(items, part{v})
	}
	return items
}

// named returns the item of a list that has the name.
func (p part) named(name string) part {
	for _, item := range p.items() {
		if item.at("name").String() == name {
			return item
		}
	}
	return part{}
}

func (p part) String() string {
	if text, is := p.value.(string); is {
		return text
	}
	text, _ := yaml.Marshal(p.value) // it was YAML before
	return strings.TrimSpace(string(text))
}

// has checks the value at a path, which is given as YAML.
func (p part) has(t *testing.T, path, want string) {
	t.Helper()
	if got := p.at(path).String(); got != parse(t, want).String() {
		t.Errorf("%s is %s, not %s", path, got, want)
	}
}

// selects says whether the labels have all that the selector p asks for.
func (p part) selects(labels part) bool {
	wanted, _ := p.value.(map[string]any)
	for name, value := range wanted {
		if labels.field(name).value != value {
			return false
		}
	}
	return len(wanted) > 0
}
