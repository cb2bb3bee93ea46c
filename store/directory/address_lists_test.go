package directory

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// notAddresses are the lists, and the fields of their items, that are not compared with addresses or account names.
// Validation takes any text in them, or checks them only together with other fields.
const notAddresses = `LocalSender.user Milter.name BlockList.reply Check.zone Check.answers Check.list Check.reply
	WeightedList.zone WeightedList.answers Dequeue.domains SmartHostWeight.host
	AddressRewrite.domain AddressRewrite.pattern AddressRewrite.to MailRule.fields MailRule.connectors
	HeaderEdit.add HeaderEdit.replace HeaderEdit.remove HeaderEdit.pattern HeaderEdit.value
	SRS.secrets OpenIDProvider.scopes RoleHolders.groups`

// textsInLists returns the paths from a message to each list of strings, and to each string of a list's items.
func textsInLists(m protoreflect.MessageDescriptor, path []protoreflect.FieldDescriptor) (all [][]protoreflect.FieldDescriptor) {
	isItem := len(path) > 0 && path[len(path)-1].IsList()
	for i := range m.Fields().Len() {
		fd := m.Fields().Get(i)
		next := append(slices.Clone(path), fd)
		switch {
		case fd.Kind() == protoreflect.StringKind && (fd.IsList() || isItem):
			all = append(all, next)
		case fd.Message() != nil && !slices.Contains(path, fd):
			all = append(all, textsInLists(fd.Message(), next)...)
		}
	}
	return all
}

// objectWith returns an object that has nothing but one text at the end of a path.
func objectWith(path []protoreflect.FieldDescriptor, text string) *Object {
	o := &Object{Metadata: &directoryv1.Metadata{Name: "x"}}
	m := o.ProtoReflect()
	for _, fd := range path {
		switch {
		case fd.Message() != nil && fd.IsList():
			m = m.Mutable(fd).List().AppendMutable().Message()
		case fd.Message() != nil:
			m = m.Mutable(fd).Message()
		case fd.IsList():
			m.Mutable(fd).List().Append(protoreflect.ValueOfString(text))
		default:
			m.Set(fd, protoreflect.ValueOfString(text))
		}
	}
	return o
}

func TestNoListTakesAFalsePatternSilently(t *testing.T) {
	index := regexp.MustCompile(`\[\d+\]`)
	exempt := strings.Fields(notAddresses)
	unused := slices.Clone(exempt)
	for _, kind := range Kinds() {
		spec := SpecField(kind)
		for _, path := range textsInLists(spec.Message(), []protoreflect.FieldDescriptor{spec}) {
			var names []string
			for _, fd := range path[1:] {
				names = append(names, fd.JSONName())
			}
			field, last := strings.Join(names, "."), path[len(path)-1]
			name := string(last.Parent().Name()) + "." + last.JSONName()
			for _, entry := range []string{"alert*@example.com", "!ceo@example.com"} {
				objs := []*Object{objectWith(path, entry)}
				refused := slices.ContainsFunc(Validate(objs), func(p Problem) bool {
					return strings.Contains(p.Rule, entry) || index.ReplaceAllString(p.Field, "") == field
				})
				warned := slices.ContainsFunc(Warnings(objs), func(p Problem) bool {
					return strings.Contains(p.Rule, entry) && strings.HasPrefix(field, index.ReplaceAllString(p.Field, ""))
				})
				switch {
				case refused || warned:
				case slices.Contains(exempt, name):
					unused = slices.DeleteFunc(unused, func(s string) bool { return s == name })
				default:
					t.Errorf("%s of %s takes %s silently; add it to addressLists, or add %s to notAddresses", field, kind, entry, name)
				}
			}
		}
	}
	if len(unused) > 0 {
		t.Errorf("remove %v from notAddresses", unused)
	}
}

func TestFalsePatterns(t *testing.T) {
	for want, entries := range map[string][]string{
		"*": {"alert*@example.com", "*alert@example.com", "*.smith@example.com", "**@example.com", "SMTP:a*@example.com", "<a*@example.com>"},
		"?": {"scanner?@example.com"},
		"!": {"!ceo@example.com", "!@example.com", "!*@example.com", "!newsletter"},
		"": {"*", "*@example.com", "SMTP:*@example.com", "*@*.example.com", "@*.example.com", "*.example.com", "@example.com", "<>", "alice",
			"host!user@example.com", "wow!@example.com", `"alert*"@example.com`, "X400:c=us;s=*"},
	} {
		for _, entry := range entries {
			if got := falsePattern(entry); got != want {
				t.Errorf("%s: got %q, want %q", entry, got, want)
			}
		}
	}
}

func TestFalsePatternIsAnnouncedWhenItIsNew(t *testing.T) {
	named := &directoryv1.Metadata{Name: "x"}
	filter := func(entries ...string) *Object {
		return &Object{Metadata: named, Spec: &directoryv1.Object_MessageFilter{MessageFilter: &directoryv1.MessageFilter{Senders: entries}}}
	}
	recipient := func(entries ...string) *Object {
		r := &directoryv1.Recipient{Addresses: []string{"*@example.com"}, Restrictions: &directoryv1.RecipientRestrictions{AcceptFrom: entries}}
		return &Object{Metadata: named, Spec: &directoryv1.Object_Recipient{Recipient: r}}
	}
	var many []string
	for i := range maxFaults + 5 {
		many = append(many, fmt.Sprintf("a%d*@example.com", i))
	}
	for name, c := range map[string]struct {
		before, after *Object
		count         int
		want          string
	}{
		"wildcard": {filter("a@example.com"), filter("a@example.com", "alert*@example.com"), 1,
			`MessageFilter/x: senders: has "alert*@example.com", which stands only for exactly that text, because "*" is no wildcard in this position; list each address`},
		"negation":           {nil, recipient("@example.com", "!ceo@example.com"), 1, `write the address without "!" in restrictions.rejectFrom`},
		"long list":          {nil, filter(many...), maxFaults + 1, "has 5 more entries"},
		"last of many":       {filter(many[:maxFaults+4]...), filter(many...), 1, many[maxFaults+4]},
		"standing":           {filter("alert*@example.com"), filter("a@example.com", "alert*@example.com"), 0, ""},
		"standing recipient": {recipient("!ceo@example.com"), recipient("a@example.com", "!ceo@example.com"), 0, ""},
		"deleted":            {filter("alert*@example.com"), nil, 0, ""},
	} {
		changes := []Change{changeOf(c.before, proto.CloneOf(c.after))}
		nobody := func(string) string { return "" }
		stored := Stored{Config: map[Key]*Object{}, Recipients: map[string]*Object{}, AddressOwner: nobody, GUIDOwner: nobody}
		validated, _ := stored.Validate(changes) // the organisation is incomplete, which does not affect the warnings
		for _, warnings := range [][]Problem{validated, NewWarnings(nil, changes)} {
			warnings = slices.DeleteFunc(warnings, func(w Problem) bool { return !strings.HasPrefix(w.Rule, "has ") })
			if len(warnings) != c.count || !strings.Contains(fmt.Sprint(warnings), c.want) {
				t.Errorf("%s: the warnings are %v", name, warnings)
			}
		}
	}
}
