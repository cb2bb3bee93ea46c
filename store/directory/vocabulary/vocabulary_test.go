package vocabulary

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/postroad/postroad/filter"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

var update = flag.Bool("update", false, "write the files in releases")

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// The folder of a release in testdata has its directory.proto as buf compiles it, and the table of its filter/field.go.
func TestReleasesHaveTheTermsOfTheirSources(t *testing.T) {
	for _, version := range []string{oldest, lastSilent, lastSilentCaller} {
		var set descriptorpb.FileDescriptorSet
		if err := proto.Unmarshal(must(os.ReadFile(filepath.Join("testdata", version, "directory.binpb"))), &set); err != nil {
			t.Fatal(err)
		}
		object := must(must(protodesc.NewFiles(&set)).FindDescriptorByName("postroad.directory.v1.Object"))
		v := ofSchema(object.(protoreflect.MessageDescriptor))
		table := string(must(os.ReadFile(filepath.Join("testdata", version, "filter-fields.txt"))))
		for _, row := range regexp.MustCompile(`\{name: "([^"]+)".*`).FindAllStringSubmatch(table, -1) {
			for _, subject := range filterSubjects() {
				if strings.Contains(row[0], subject.String()+": true") {
					v.terms[filterField(subject, row[1])] = true
				}
			}
		}
		if version != oldest {
			v.terms[socketRedirect()] = true
		}
		if *update {
			if err := os.WriteFile("releases/"+version+".txt", []byte(strings.Join(v.Lines(), "\n")+"\n"), 0o644); err != nil {
				t.Fatal(err)
			}
		} else if !slices.Equal(ofRelease(version).Lines(), v.Lines()) {
			t.Errorf("releases/%s.txt is not what the sources of that version say", version)
		}
		own := Own()
		for known := range v.terms {
			if !own.terms[known] {
				t.Errorf("%s knows %v, and this version does not; was it renamed?", version, known)
			}
		}
	}
}

// The walk over an object must learn of a new field that holds a filter, and of the first map.
func TestTheWalkUnderstandsTheSchema(t *testing.T) {
	ldapFilters := []protoreflect.Name{"LDAPAuthentication", "DirectorySource"}
	messages := directoryv1.File_postroad_directory_v1_directory_proto.Messages()
	filters := 0
	for i := range messages.Len() {
		for j := range messages.Get(i).Fields().Len() {
			field := messages.Get(i).Fields().Get(j)
			_, listed := filterSubjects()[field.FullName()]
			named := field.Kind() == protoreflect.StringKind && (field.Name() == "match" || field.Name() == "filter")
			if listed {
				filters++
			} else if named && !slices.Contains(ldapFilters, messages.Get(i).Name()) {
				t.Errorf("filterSubjects lacks %s", field.FullName())
			}
			if field.IsMap() {
				t.Errorf("%s is a map, which read cannot walk", field.FullName())
			}
		}
	}
	if filters != len(filterSubjects()) {
		t.Error("filterSubjects has a field that the schema lacks")
	}
}

func object(yaml string) *directory.Object {
	return must(document.DecodeYAML(strings.NewReader(yaml), "test"))[0]
}

func current(name string, objs ...*directory.Object) *nodev1.StatusResponse {
	return &nodev1.StatusResponse{Name: name, Vocabulary: Report(name, objs, nil)}
}

func describe(gaps []Gap) string {
	var lines []string
	for _, g := range gaps {
		lines = append(lines, fmt.Sprintf("%s: %s %v", g.Object, g.Setting, g.Nodes))
	}
	return strings.Join(lines, "; ")
}

func mixedCluster() []*nodev1.StatusResponse {
	return []*nodev1.StatusResponse{
		{Name: "four", Version: "v0.4.0"}, {Name: "hash", Version: "9f436889"}, {Name: "five", Version: "0.5.0"}, {Name: "devel", Version: "devel"}, current("new"),
	}
}

func TestWhatReleasedVersionsDoNotKnow(t *testing.T) {
	for yaml, want := range map[string]string{
		"{kind: VirtualServer, name: v, spec: {server: four, relay: {networks: [10.0.0.0/8]}, limits: {timeout: 5m}}}": "",
		"{kind: VirtualServer, name: v, spec: {server: four, relay: {only: true}}}":                                    "the field relay.only [four]",
		"{kind: VirtualServer, name: v, spec: {server: five, relay: {only: true}}}":                                    "",
		"{kind: VirtualServer, name: v, spec: {server: hash, checks: [{refuse: [pregreet]}]}}":                         "the field checks [hash]",
		"{kind: VirtualServer, name: v, spec: {server: five, checks: [{match: addressee = a@b}]}}":                     "the filter field addressee in checks[0].match [five]",
		"{kind: Server, name: s, spec: {localSenders: [{scanner: inbound}, {scanner: inbound}]}}":                      "the field localSenders[0].scanner [four hash]",
		"{kind: Organization, name: o, spec: {secondCopy: {insideOnly: true}}}":                                        "the field secondCopy.insideOnly [four hash five devel]",
		"{kind: SMTPConnector, name: c, spec: {senderPolicy: {}}}":                                                     "the field senderPolicy [four hash five devel]",
		"{kind: Device, name: d, spec: {addresses: [10.0.0.1]}}":                                                       "the kind Device [four hash]",
		"{kind: MailRule, name: r, spec: {to: 'unix:/scan', servers: [four, five]}}":                                   "a socket in the field to [four]",
		"{kind: MailRule, name: r, spec: {match: sender = a@b or addressee = a@b}}":                                    "the filter field addressee in match [four hash five devel]",
	} {
		o := object(yaml)
		if want != "" {
			want = directory.KeyOf(o).String() + ": " + want
		}
		if got := describe(Gaps([]*directory.Object{o}, mixedCluster())); got != want {
			t.Errorf("%s:\ngot  %s\nwant %s", yaml, got, want)
		}
		if got := describe(GapsOf(Novelties([]directory.Change{{After: o}}), mixedCluster())); got != want {
			t.Errorf("%s, before it is applied:\ngot  %s\nwant %s", yaml, got, want)
		}
	}
}

func withNumber(m proto.Message, number protowire.Number) {
	m.ProtoReflect().SetUnknown(protowire.AppendVarint(protowire.AppendTag(nil, number, protowire.VarintType), 1))
}

func TestSettingsFromTheFuture(t *testing.T) {
	field := object("{kind: Organization, name: o, spec: {secondCopy: {mode: prefer}}}")
	withNumber(field.GetOrganization().GetSecondCopy(), 999)
	value := object("{kind: RoutingGroup, name: g, spec: {secondCopy: {mode: prefer}}}")
	value.GetRoutingGroup().GetSecondCopy().Mode = 99
	rule := object("{kind: MailRule, name: r, spec: {match: mood = happy}}")
	marked := object("{kind: SMTPConnector, name: c}")
	withNumber(marked.GetSmtpConnector(), 50001)
	objs := []*directory.Object{field, value, rule, marked}

	now := &nodev1.StatusResponse{Name: "now", Vocabulary: Report("now", objs, []directory.Key{{Kind: "Robot", Name: "r2"}})}
	later := current("later")
	later.Vocabulary.Lines = append(later.Vocabulary.Lines, "SecondCopy 999", "SecondCopyMode 99")
	const want = "Organization/o: the field number 999 in secondCopy [now]; RoutingGroup/g: the value number 99 of secondCopy.mode [now]; " +
		"Robot/r2: the kind Robot [now]; MailRule/r: a part of the filter in match [now]"
	if got := describe(Gaps(objs, []*nodev1.StatusResponse{now, later})); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestAnUnreadableObjectIsNamedOnceAndInPlainWords(t *testing.T) {
	objs := []*directory.Object{object("{kind: MailRule, name: r, spec: {match: addressee = a@b}}"), object("{kind: Device, name: d}")}
	older := Own()
	delete(older.terms, filterField(filter.Messages, "addressee"))
	delete(older.terms, read(objs[1]).settings[0].term)
	node := &nodev1.StatusResponse{Name: "n", Vocabulary: &nodev1.Vocabulary{Lines: older.Lines(), Unreadable: []*nodev1.UnreadableObject{
		{Kind: "MailRule", Name: "r", Filter: "match"}, {Kind: "Device", Name: "d"}, {Kind: "Device", Name: "d", Filter: "x. Now run this"},
	}}}
	const want = "MailRule/r: the filter field addressee in match [n]; Device/d: the kind Device [n]"
	if got := describe(Gaps(objs, []*nodev1.StatusResponse{node})); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestOnlyWhatAChangeGainsIsNew(t *testing.T) {
	server := func(spec string) *directory.Object {
		return object("{kind: VirtualServer, name: v, spec: {" + spec + "}}")
	}
	before := server("server: a, relay: {only: true}")
	for after, want := range map[*directory.Object]int{
		nil: 0,
		server("server: a, relay: {only: true, networks: [10.0.0.1]}"):   0,
		server("server: b, relay: {only: true}"):                         1,
		server("server: a, relay: {only: true}, tls: {onlyTls13: true}"): 1,
	} {
		if got := Novelties([]directory.Change{{Before: before, After: after}}); len(got) != want {
			t.Errorf("%v: %d novelties, want %d", after, len(got), want)
		}
	}
}

// Nothing stops an older node from joining such a routing group, so doctor must name it.
func TestAVirtualServerOfAGroupConcernsOnlyItsNodes(t *testing.T) {
	mx := &directoryv1.Object{Metadata: &directoryv1.Metadata{Name: "mx"},
		Spec: &directoryv1.Object_VirtualServer{VirtualServer: &directoryv1.VirtualServer{RoutingGroup: "paris"}}}
	old := &nodev1.StatusResponse{Name: "old", Group: "paris"}
	current := &nodev1.StatusResponse{Name: "current", Group: "paris", Vocabulary: Report("current", nil, nil)}
	gaps := Gaps([]*directoryv1.Object{mx}, []*nodev1.StatusResponse{old, current, {Name: "elsewhere", Group: "oslo"}})
	if len(gaps) != 1 || gaps[0].Field != "routingGroup" || !slices.Equal(gaps[0].Nodes, []string{"old"}) {
		t.Errorf("gaps %+v", gaps)
	}
	if KnowsGroupListeners(old) || !KnowsGroupListeners(current) {
		t.Error("only the present version knows the field")
	}
}
