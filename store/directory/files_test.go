package directory_test

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/reflect/protoreflect"

	schema "github.com/postroad/postroad/proto"
	"github.com/postroad/postroad/store/directory"
)

// withFiles has the servers one and two in one routing group, far in another, and edge in the perimeter.
func withFiles(t *testing.T, objects ...string) []*directory.Object {
	t.Helper()
	o := &office{t: t}
	stored := map[directory.Key]*directory.Object{}
	for _, text := range append([]string{
		`kind: Organization, name: o`, `kind: RoutingGroup, name: g`, `kind: RoutingGroup, name: h`,
		`kind: Server, name: one, spec: {routingGroup: g, fqdn: one.x.test, signIn: true}`,
		`kind: Server, name: two, spec: {routingGroup: g, fqdn: two.x.test}`,
		`kind: Server, name: far, spec: {routingGroup: h, fqdn: far.x.test}`,
		`kind: Server, name: edge, spec: {routingGroup: h, fqdn: edge.x.test, perimeter: true}`,
	}, objects...) {
		ch, err := directory.Merge(o.decode(text), nil)
		if err != nil {
			t.Fatal(err)
		}
		stored[ch.Key()] = ch.After
	}
	return slices.Collect(maps.Values(stored))
}

func configurationWith(t *testing.T, objs []*directory.Object) *directory.Configuration {
	t.Helper()
	conf, err := directory.NewConfiguration(1, objs)
	if err != nil {
		t.Fatal(err)
	}
	return conf
}

func TestWhichServersNeedAFile(t *testing.T) {
	const (
		login     = `credentials: {user: u, passwordFile: /f}`
		connector = `kind: SMTPConnector, name: c, spec: {routingGroup: g, ` + login
		listener  = `kind: VirtualServer, name: v, spec: {`
		sender    = listener + `server: one, smartHost: p.test, outbound: {` + login + `}`
		preferred = `kind: VirtualServer, name: w, spec: {server: one, defaultSender: true}`
		source    = `kind: DirectorySource, name: s, spec: {caFile: /f`
		channel   = `kind: Channel, name: c, spec: {urlFile: /f, type: `
	)
	for name, c := range map[string]struct {
		objects []string
		want    string
	}{
		"connector of a group":       {[]string{connector + `}`}, "one two"},
		"connector with bridgeheads": {[]string{connector + `, localBridgeheads: [two]}`}, "two"},
		"drained connector":          {[]string{connector + `, drain: hard}`}, "one two"},
		"disabled connector":         {[]string{connector + `, disabled: true}`}, ""},

		"listener of a server":     {[]string{listener + `server: far, tls: {keyFile: /f}}`}, "far"},
		"listener of a group":      {[]string{listener + `routingGroup: g, tls: {keyFile: /f}}`}, "one two"},
		"stopped listener":         {[]string{listener + `server: far, state: stopped, tls: {keyFile: /f}}`}, ""},
		"paused listener":          {[]string{listener + `server: far, state: paused, tls: {keyFile: /f}}`}, "far"},
		"ACME with its own key":    {[]string{listener + `server: one, tls: {acme: {agreeToTerms: true}}}`}, ""},
		"ACME with a given key":    {[]string{listener + `server: one, tls: {acme: {agreeToTerms: true, keyFile: /f}}}`}, "one"},
		"ACME that orders nothing": {[]string{listener + `server: one, tls: {acme: {keyFile: /f}}}`}, ""},

		"smart host":                 {[]string{sender + `}`}, "one"},
		"smart host while stopped":   {[]string{sender + `, state: stopped}`}, "one"},
		"login without a smart host": {[]string{listener + `server: one, outbound: {` + login + `}}`}, ""},
		"another one sends":          {[]string{sender + `}`, preferred}, ""},
		"a connector names it": {[]string{sender + `}`, preferred,
			`kind: SMTPConnector, name: c, spec: {routingGroup: g, bridgeheadVirtualServers: [{server: one, virtualServer: v}]}`}, "one"},

		"source":              {[]string{source + `}`}, "far"},
		"source with servers": {[]string{source + `, servers: [one, two]}`}, "one two"},
		"paused source":       {[]string{source + `, paused: true}`}, "far"},
		"source of passwords": {[]string{source + `, passwordsOnly: true}`, listener + `server: two, authentication: {ldap: {source: s}}}`}, "two"},

		"alerts":                    {[]string{channel + `slack}`}, "far one two"},
		"alerts from named servers": {[]string{channel + `slack, servers: [edge, one]}`}, "edge one"},
		"heartbeat":                 {[]string{channel + `heartbeat}`}, "edge far one two"},
		"webhook":                   {[]string{`kind: Webhook, name: w, spec: {secretFiles: [/f]}`}, "edge far one two"},
		"sign-in":                   {[]string{`kind: SignIn, name: s, spec: {oidc: {secretFile: /f}}`}, "one"},
	} {
		conf := configurationWith(t, withFiles(t, c.objects...))
		var got []string
		for _, s := range conf.Servers() {
			if len(conf.FilesNeededBy(s.Name)) > 0 {
				got = append(got, s.Name)
			}
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%s: got %v, want %s", name, got, c.want)
		}
	}
}

func TestIdleFilesAreNamedForTheServersThatWouldReadThem(t *testing.T) {
	for object, want := range map[string]string{
		`kind: SMTPConnector, name: c, spec: {routingGroup: g, disabled: true, credentials: {user: u, passwordFile: /f}}`: "one two",
		`kind: VirtualServer, name: v, spec: {server: far, state: stopped, tls: {keyFile: /f}}`:                           "far",
		`kind: DirectorySource, name: s, spec: {caFile: /f}`:                                                              "edge far one two",
		`kind: DirectorySource, name: s, spec: {caFile: /f, servers: [two]}`:                                              "two",
		`kind: DirectorySource, name: s, spec: {caFile: /f, passwordsOnly: true}`:                                         "",
		`kind: Channel, name: c, spec: {urlFile: /f, type: slack}`:                                                        "edge far one two",
		`kind: Channel, name: c, spec: {urlFile: /f, type: slack, servers: [one]}`:                                        "one",
	} {
		conf := configurationWith(t, withFiles(t, object))
		var got []string
		for _, s := range conf.Servers() {
			if len(conf.FilesNamedFor(s.Name)) > 0 {
				got = append(got, s.Name)
			}
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s: got %v, want %s", object, got, want)
		}
	}
}

func TestOnlyAHostInsideShouldHaveCredentialsThatItDoesNotUse(t *testing.T) {
	for server, want := range map[string]int{"one": 1, "edge": 0} {
		conf := configurationWith(t, withFiles(t, `kind: VirtualServer, name: w, spec: {server: `+server+`, defaultSender: true}`,
			`kind: VirtualServer, name: v, spec: {server: `+server+`, smartHost: p.test, outbound: {credentials: {user: u, passwordFile: /f}}}`))
		if got := conf.FilesToInstallOn(server); len(got) != want {
			t.Errorf("%s: got %v", server, got)
		}
	}
}

func TestAFileIsNamedWithItsField(t *testing.T) {
	conf := configurationWith(t, withFiles(t, `kind: Webhook, name: w, spec: {secretFiles: [/old, /new]}`,
		`kind: VirtualServer, name: v, spec: {server: one, tls: {certificates: [{certificateFile: a.crt}]}}`))
	got := fmt.Sprint(conf.FilesNeededBy("one"))
	if want := "[{VirtualServer/v tls.certificates[0].certificateFile a.crt} {Webhook/w secretFiles[0] /old} {Webhook/w secretFiles[1] /new}]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// The test puts a path into each field whose name or comment says that it names a file.
func TestEveryFileOfTheSchemaIsNeeded(t *testing.T) {
	onlyInputToApply := []string{"/Account/passwordFile", "/DKIMKey/privateKeyFile"}
	objs := withFiles(t,
		`kind: VirtualServer, name: x, spec: {server: one, smartHost: p.test, tls: {acme: {agreeToTerms: true}}}`,
		`kind: SMTPConnector, name: x, spec: {routingGroup: g}`, `kind: DirectorySource, name: x, spec: {servers: [one]}`)
	for _, kind := range directory.Kinds() {
		if !slices.ContainsFunc(objs, func(o *directory.Object) bool { return directory.KindOf(o) == kind }) {
			o := (&office{t: t}).decode("kind: " + kind + ", name: x")
			o.Metadata.Guid = fmt.Sprintf("00000000-0000-4000-8000-%012d", len(objs))
			objs = append(objs, o)
		}
	}
	comments := schema.Comments(objs[0].ProtoReflect().Descriptor().ParentFile())
	ofFile := regexp.MustCompile(`^\s*(The|A) (\w+ )?(files?|keytab)\b|Example: \W?/etc/`)
	var paths []string
	var fill func(m protoreflect.Message, path string)
	fill = func(m protoreflect.Message, path string) {
		for i := range m.Descriptor().Fields().Len() {
			fd := m.Descriptor().Fields().Get(i)
			at := path + "/" + fd.JSONName()
			switch comment := strings.Join(strings.Fields(comments[fd.FullName()]), " "); {
			case fd.IsMap():
				if fd.MapValue().Message() != nil {
					t.Errorf("%s is a map of blocks, in which FilesOf does not look", at)
				}
			case fd.Message() != nil && fd.IsList():
				fill(m.Mutable(fd).List().AppendMutable().Message(), at)
			case fd.Message() != nil:
				fill(m.Mutable(fd).Message(), at)
			case fd.Kind() != protoreflect.StringKind || !strings.Contains(string(fd.Name()), "file") && !ofFile.MatchString(comment):
			case fd.IsList():
				m.Mutable(fd).List().Append(protoreflect.ValueOfString(at))
				paths = append(paths, at)
			default:
				m.Set(fd, protoreflect.ValueOfString(at))
				paths = append(paths, at)
			}
		}
	}
	for _, o := range objs {
		m := o.ProtoReflect()
		fill(m.Mutable(m.WhichOneof(m.Descriptor().Oneofs().ByName("spec"))).Message(), "/"+directory.KindOf(o))
	}
	needed := configurationWith(t, objs).FilesNeededBy("one")
	for _, path := range paths {
		isNeeded := slices.ContainsFunc(needed, func(f directory.NamedFile) bool { return f.Path == path })
		if isNeeded == slices.Contains(onlyInputToApply, path) {
			t.Errorf("%s: FilesNeededBy lists it: %v; end the field's name with File, and say there which servers read it", path, isNeeded)
		}
	}
	if len(paths) < 35 {
		t.Errorf("the walk has met only %d fields with a file", len(paths))
	}
}
