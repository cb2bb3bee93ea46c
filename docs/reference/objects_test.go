package reference

import (
	"bytes"
	"flag"
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

var update = flag.Bool("update", false, "write what is made in the pages of this folder")

func TestReferenceObjects(t *testing.T) {
	var index, sections strings.Builder
	groups := printedGroups{}
	index.WriteString(Header("Kind", "What it is"))
	for _, kind := range directory.Kinds() {
		e, err := document.Explain(kind)
		if err != nil {
			t.Fatal(err)
		}
		first, _, _ := strings.Cut(e.Text, ". ")
		index.WriteString(Row(fmt.Sprintf("[%s](#%s)", kind, strings.ToLower(kind)), strings.TrimSuffix(first, ".")+"."))
		fmt.Fprintf(&sections, "\n## %s\n\n%s\n\n```yaml\n%s```\n", kind, e.Text, example(t, e))
		common, rest := e.CommonFields()
		if len(common) > 0 {
			sections.WriteString("\nThese are the common fields:\n" + groups.table(common, kind+".") + "\nThe other fields are needed less often:\n")
		}
		sections.WriteString(groups.table(rest, kind+"."))
		for _, f := range append(common, rest...) {
			if len(f.Fields) == 0 {
				continue
			}
			fmt.Fprintf(&sections, "\n### %s\n\n%s\n", f.Path, f.Text)
			if referral := groups.refer(f); referral != "" {
				fmt.Fprintf(&sections, "\n%s\n", referral)
			} else {
				sections.WriteString(groups.table(f.Fields, kind+"."))
			}
		}
	}
	Part(t, *update, "objects.md", "objects", index.String()+sections.String())
}

// example is the whole object of which a kind's example is the spec.
func example(t *testing.T, kind document.Explanation) string {
	objects, err := document.DecodeYAML(strings.NewReader(fmt.Sprintf("kind: %s\nname: example\nspec: %s\n", kind.Name, kind.Example)), kind.Name)
	if err != nil {
		t.Fatal(err)
	}
	sites := threeSites(t)
	firstSite := map[directory.Key]*directory.Object{} // a connector without a routing group dates from the time of one site
	for _, o := range sites {
		if key := directory.KeyOf(o); key == (directory.Key{Kind: directory.KindRoutingGroup, Name: "paris"}) {
			firstSite[key] = o
		}
	}
	for _, p := range directory.Validate(append(sites, directory.PlaceConnectors(objects, firstSite, nil)...)) {
		if p.Name == "example" && kind.Name != directory.KindOrganization { // of which there is one
			t.Errorf("directory.proto: the example of %v", p)
		}
	}
	var b bytes.Buffer
	if err := document.EncodeYAML(&b, objects); err != nil {
		t.Fatal(err)
	}
	return b.String()
}

// printedGroups has the path of each group of fields that the page has so far, by the description of its fields.
// Groups of one type are thus printed apart if their defaults or texts differ.
type printedGroups map[string]string

// refer returns a sentence that leads to an earlier group with the same fields. If there is none, it returns ""
// and counts this group as printed.
func (p printedGroups) refer(group document.Explanation) string {
	if len(group.Fields) == 0 {
		return ""
	}
	key := describeFields(group)
	first, printed := p[key]
	if !printed {
		p[key] = group.Path
		return ""
	}
	return fmt.Sprintf("It has the same fields as [`%s`](#%s).", first, sectionOf(first))
}

// describeFields has everything that the page says about the fields of a group, except the group's path.
func describeFields(group document.Explanation) (text string) {
	for _, f := range group.Fields {
		text += fmt.Sprintf("%q", []string{f.Name, f.Type, preset(f), meaning(f), describeFields(f)})
	}
	return text
}

// sectionOf is the anchor of the section that has a group of fields.
func sectionOf(path string) string {
	parts := strings.Split(path, ".")
	return strings.ToLower(parts[0] + parts[1])
}

// table has a row for each field, and for those of its groups but the topmost, which
// have tables of their own.
func (p printedGroups) table(fields []document.Explanation, above string) string {
	table := Header("Field", "Type", "Default", "Meaning")
	var add func(document.Explanation)
	add = func(e document.Explanation) {
		path := strings.TrimPrefix(e.Path, above)
		if len(e.Fields) > 0 && !strings.Contains(path, ".") {
			table += Row(fmt.Sprintf("[`%s`](#%s)", path, sectionOf(e.Path)), e.Type, "", "See below.")
			return
		}
		if referral := p.refer(e); referral != "" {
			e.Text += " " + referral
			e.Fields = nil
		}
		table += Row(Code(path), e.Type, preset(e), meaning(e))
		for _, f := range e.Fields {
			add(f)
		}
	}
	for _, f := range fields {
		add(f)
	}
	return table
}

func preset(e document.Explanation) string {
	if e.Required {
		return "*required*"
	}
	return e.Default
}

// escapeTags keeps Markdown from hiding an address in angle brackets as if it were HTML. Code needs no escape.
func escapeTags(text string) string {
	parts := strings.Split(text, "`")
	for i := 0; i < len(parts); i += 2 {
		parts[i] = strings.ReplaceAll(parts[i], "<", `\<`)
	}
	return strings.Join(parts, "`")
}

func meaning(e document.Explanation) string {
	text := escapeTags(e.Text)
	for _, v := range e.Values {
		text += fmt.Sprintf(" `%s`: %s", v.Name, v.Text)
	}
	if e.Range != "" {
		text += " Range: " + e.Range + "."
	}
	if e.Example != "" && e.Type != "true or false" {
		text += " Example: `" + e.Example + "`"
	}
	return text
}

// Every field says what it is for, what it is without being written, and has an example that
// `postroadctl apply` takes.
func TestFieldsAreExplained(t *testing.T) {
	organization := threeSites(t)
	count := 0
	var check func(e document.Explanation)
	check = func(e document.Explanation) {
		count++
		switch {
		case e.Text == "":
			t.Errorf("directory.proto: %s: say what it is for", e.Path)
		case len(e.Fields) > 0 || e.Type == "true or false":
		case e.Default == "" && !e.Required:
			t.Errorf("directory.proto: %s: has no default; write it, or Required", e.Path)
		case e.Example == "":
			t.Errorf("directory.proto: %s has no example", e.Path)
		case e.Path == "SMTPConnector.clientCertificate.acmeName": // It needs a second object, which TestSignInIsChecked has.
		case e.Path == "VirtualServer.routingGroup": // It takes the place of server, which the tried object has.
		case e.Path == "VirtualServer.secondCopy.keptIn": // its text says that it is refused there
		default:
			if err := try(t, organization, e.Path, e.Example); err != nil {
				t.Errorf("directory.proto: the example %s is refused: %v", e.Example, err)
			}
		}
		for _, v := range e.Values {
			if v.Text == "" {
				t.Errorf("directory.proto: %s: say what %s means", e.Path, v.Name)
			}
		}
		for _, f := range e.Fields {
			check(f)
		}
	}
	for _, kind := range directory.Kinds() {
		e, err := document.Explain(kind)
		if err != nil {
			t.Fatal(err)
		}
		check(e)
	}
	t.Log(count, "kinds and fields")
}

// Who writes a default down changes nothing.
func TestDefaultsAreTrue(t *testing.T) {
	for path, same := range map[string]func(*directory.Object) bool{
		"Organization.linkState": func(o *directory.Object) bool {
			return directory.LinkState(o.GetOrganization()) == directory.LinkState(nil)
		},
		"Server.backPressure": func(o *directory.Object) bool {
			return proto.Equal(directory.Pressure(o.GetServer().GetBackPressure()), directory.Pressure(nil))
		},
		"VirtualServer.retry": func(o *directory.Object) bool {
			return directory.Retry(o.GetVirtualServer().GetRetry()) == directory.Retry(nil)
		},
		"SMTPConnector.detection": func(o *directory.Object) bool {
			return directory.Detection(o.GetSmtpConnector().GetDetection()) == directory.Detection(nil)
		},
	} {
		name, _, _ := strings.Cut(path, ".")
		kind, err := document.Explain(name)
		if err != nil {
			t.Fatal(err)
		}
		group, err := document.Explain(path)
		if err != nil {
			t.Fatal(err)
		}
		spec := map[string]any{}
		tried := 0
		for _, f := range everyField(group.Fields) {
			alone := map[string]any{}
			put(t, alone, kind, strings.TrimPrefix(f.Path, name+"."), f.Default)
			if _, err := written(t, name, alone); err == nil && f.Default != "" { // not a sentence
				put(t, spec, kind, strings.TrimPrefix(f.Path, name+"."), f.Default)
				tried++
			}
		}
		if o, err := written(t, name, spec); err != nil || tried < 4 || !same(o) {
			t.Errorf("%s: the %d defaults are not those of the code, or cannot be read: %v, %v", path, tried, spec, err)
		}
	}
}

func everyField(list []document.Explanation) (all []document.Explanation) {
	for _, f := range list {
		if len(f.Fields) == 0 {
			all = append(all, f)
		}
		all = append(all, everyField(f.Fields)...)
	}
	return all
}

// All connectors share the description of detection, although their defaults differ.
func TestDetectionDefaultsAreTrue(t *testing.T) {
	group, other := directory.GroupDetection(nil), directory.Detection(nil)
	const form = "%v for a RoutingGroupConnector, %v for other connectors"
	for field, want := range map[string]string{
		"glitchRetries":  fmt.Sprintf(form, group.GlitchRetries, other.GlitchRetries),
		"glitchInterval": fmt.Sprintf(form, fmt.Sprint(group.GlitchInterval.Seconds(), "s"), fmt.Sprint(other.GlitchInterval.Seconds(), "s")),
	} {
		if e, err := document.Explain("RoutingGroupConnector.detection." + field); err != nil || e.Default != want {
			t.Errorf("%s: the default is given as %q, want %q (%v)", field, e.Default, want, err)
		}
	}
}
