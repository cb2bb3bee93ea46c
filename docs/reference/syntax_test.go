package reference

import (
	"bytes"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"github.com/postroad/postroad/deploy/scenarios"
	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

// Examples in organisation files are tried as a field of an object in the organisation of
// `postroad up`, by the rules of `postroadctl apply`.
func TestExamplesOfFields(t *testing.T) {
	organization := threeSites(t)
	tried := 0
	for _, kind := range directory.Kinds() {
		for _, e := range Examples(t, "") {
			if !strings.HasPrefix(e.With, kind+".") {
				continue
			}
			tried++
			value := strconv.Quote(e.Text)
			if f, err := document.Explain(e.With); err != nil || strings.HasPrefix(f.Type, "list") {
				value = "[" + value + "]"
			}
			if err := try(t, organization, e.With, value); (err != nil) != e.Refused {
				t.Errorf("syntax.md: %s: %s: %v", e.With, e.Text, err)
			}
		}
	}
	if tried < 50 {
		t.Errorf("only %d examples", tried)
	}
}

var listPlaces = regexp.MustCompile(`\[\d+\]`)

func threeSites(t *testing.T) []*directory.Object {
	t.Helper()
	objects, err := document.DecodeYAML(bytes.NewReader(scenarios.ThreeSites), "three-sites.yaml")
	if err != nil {
		t.Fatal(err)
	}
	named, err := document.DecodeYAML(strings.NewReader(`{kind: MessageFilter, name: spammers, spec: {senders: [x@example.com]}}
---
{kind: DirectorySource, name: corp, spec: {urls: ["ldaps://dc1.corp.example"], bases: ["DC=corp,DC=example"]}}`), "objects that examples name")
	if err != nil {
		t.Fatal(err)
	}
	return append(objects, named...)
}

// try gives a field of an object a value, in YAML, and returns what is wrong with it. All else
// of the object is the example of its kind.
func try(t *testing.T, organization []*directory.Object, path, value string) error {
	t.Helper()
	kind, fields, _ := strings.Cut(path, ".")
	e, err := document.Explain(kind)
	if err != nil {
		t.Fatal(err)
	}
	spec := map[string]any{}
	for _, text := range []string{e.Example, needed[path]} {
		if err := yaml.Unmarshal([]byte(text), &spec); err != nil {
			t.Fatalf("%s: %v", path, err)
		}
	}
	put(t, spec, e, fields, value)
	object, err := written(t, kind, spec)
	if err != nil {
		return err
	}
	for _, p := range directory.Validate(append(slices.Clip(organization), object)) {
		if strings.HasPrefix(listPlaces.ReplaceAllString(p.Error(), ""), kind+"/tried: "+fields) {
			return p
		}
	}
	return nil
}

// put sets a field of a spec, and makes the groups around it.
func put(t *testing.T, spec map[string]any, e document.Explanation, fields, value string) {
	t.Helper()
	name, rest, inner := strings.Cut(fields, ".")
	if !inner {
		var v any
		if err := yaml.Unmarshal([]byte(value), &v); err != nil {
			t.Fatalf("%s.%s: %s: %v", e.Path, name, value, err)
		}
		spec[name] = v
		return
	}
	group, there := spec[name].(map[string]any)
	if !there {
		group = map[string]any{}
	}
	e = e.Fields[slices.IndexFunc(e.Fields, func(f document.Explanation) bool { return f.Name == name })]
	spec[name] = group
	if strings.HasPrefix(e.Type, "list") {
		spec[name] = []any{group}
	}
	put(t, group, e, rest, value)
}

func written(t *testing.T, kind string, spec map[string]any) (*directory.Object, error) {
	t.Helper()
	text, err := yaml.Marshal(map[string]any{"kind": kind, "name": "tried", "spec": spec})
	if err != nil {
		t.Fatal(err)
	}
	objects, err := document.DecodeYAML(bytes.NewReader(text), "example")
	if err != nil {
		return nil, err
	}
	return objects[0], nil
}

// needed is what else an object must say, or must not, so that a field may be there.
var needed = map[string]string{
	"SMTPConnector.tenantDomain":              "{preset: microsoft365-connector}",
	"SMTPConnector.certificateNames":          "{tls: verified}",
	"SMTPConnector.region":                    "{preset: amazon-ses}",
	"RoutingGroupConnector.oversizeThreshold": "{oversizeSchedule: never}",
	"SMTPConnector.oversizeThreshold":         "{oversizeSchedule: never}",
	"ForeignConnector.oversizeThreshold":      "{oversizeSchedule: never}",
	"ForeignConnector.lmtp.address":           "{dropDirectory: null}",
	"Recipient.contact.targetAddress":         "{mailbox: null}",
	"Recipient.contact.mailHost":              "{mailbox: null}",
	"Recipient.contact.copyTo":                "{mailbox: null}",
	"Recipient.group.members":                 "{mailbox: null}",
	"Recipient.group.filter":                  "{mailbox: null}",
	"Recipient.group.owner":                   "{mailbox: null}",
	"Recipient.group.reportToOwner":           "{mailbox: null}",
	"MailRule.to":                             "{action: redirect}",
}

func TestExamplesOfFilters(t *testing.T) {
	for _, e := range Examples(t, "filter ") {
		subject := filter.Messages
		text := e.Text
		switch e.With {
		case "filter size":
			text = "size > " + text
		case "filter age":
			text = "age > " + text
		case "filter queues":
			subject = filter.Queues
		}
		if _, err := filter.Parse(subject, text); (err != nil) != e.Refused {
			t.Errorf("syntax.md: %s: %v", text, err)
		}
	}
}

func TestReferenceFilterFields(t *testing.T) {
	table := Header("Fields of messages", "Fields of queues", "Fields of recipients")
	names := func(s filter.Subject) (all []string) {
		for _, f := range filter.Fields(s) {
			all = append(all, Code(f.String()))
		}
		return all
	}
	table += Row(strings.Join(names(filter.Messages), " "), strings.Join(names(filter.Queues), " "), strings.Join(names(filter.Recipients), " "))
	Part(t, *update, "syntax.md", "filter fields", table)
}
