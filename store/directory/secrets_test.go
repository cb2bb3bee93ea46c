package directory_test

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/reflect/protoreflect"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

// What is refused goes into the log of the node, so no refusal repeats a password.
func TestRefusalsRepeatNoPassword(t *testing.T) {
	const connector = "kind: SMTPConnector\nname: x\nspec: {routingGroup: oslo, addressSpaces: ['SMTP:x.test;1'], "
	const virtual = "kind: VirtualServer\nname: x\nspec: {server: oslo-1, bindings: ['127.0.0.1:2555'], fqdn: own.test, "
	docs := []string{
		"kind: Account\nname: x\nspec: {password: 7654321}",
		connector + "smartHosts: [{ada: hunter}]}",
		`{"kind": "Account", "name": "x", "spec": {"password": "hunter\ud83d"}}`,
		connector + "credentials: {user: ada, passwordFile: hunter}}",
		virtual + "authentication: {windows: {keytabFile: '-----BEGIN PRIVATE KEY----- hunter'}}}",
		virtual + "authentication: {dovecotSocket: 'tcp://ada:hunter@auth.test'}}",
	}
	for _, host := range []string{
		"ada:hunter@relay.test", "ada:hunter@relay.test:587", "smtps://ada:hunter@relay.test:465", "[relay.test]:587 ada:hunter",
		"relay.test:587:ada:hunter", "relay.test:hunter", "own.test:hunter", "relay.test ada hunter", "relay.test?password=hunter",
		"ada:hun,hunter@relay.test", "ada:hunter\u200b@relay.test", "[ada:hunter]", "relay.test:7654321", "relay.test/ada/hunter",
	} {
		for _, doc := range []string{
			connector + "smartHosts: ['HOST']}",
			connector + "smartHosts: [relay.test], smartHostOrder: even, smartHostWeights: [{host: 'HOST'}]}",
			connector + "dequeue: {method: ETRN, domains: [x.test], host: 'HOST'}}",
			connector + "milters: [{address: 'HOST'}]}",
			virtual + "smartHost: 'HOST'}",
			virtual + "unresolvedHost: 'HOST'}",
			virtual + "outbound: {dnsServers: ['HOST']}}",
			virtual + "outbound: {sites: [{mx: 'HOST'}]}}",
			virtual + "tls: {acme: {agreeToTerms: true, url: 'HOST'}}}",
			"kind: MailRule\nname: x\nspec: {match: 'size > 1M', action: redirect, to: 'HOST'}",
			"kind: ForeignConnector\nname: x\nspec: {routingGroup: oslo, addressSpaces: ['FAX:*'], lmtp: {address: 'HOST'}}",
		} {
			docs = append(docs, strings.Replace(doc, "HOST", host, 1))
		}
	}
	for _, doc := range docs {
		if text := refusalOf(t, doc); text == "" || strings.Contains(text, "hunter") || strings.Contains(text, "7654321") {
			t.Errorf("%s\nis refused with %q", doc, text)
		}
	}
	if text := refusalOf(t, connector+"smartHosts: ['relay..test:25']}"); !strings.Contains(text, "relay..test:25") {
		t.Errorf("a mere mistake is not shown: %s", text)
	}
}

// Any field can be given the URL of a service by mistake.
func TestNoFieldRepeatsThePasswordOfAURL(t *testing.T) {
	const address = "smtps://ada:hunter@relay.test:465"
	var fill func(protoreflect.Message, int)
	fill = func(m protoreflect.Message, depth int) {
		for i := range m.Descriptor().Fields().Len() {
			switch fd := m.Descriptor().Fields().Get(i); {
			case fd.Kind() == protoreflect.StringKind && fd.IsList():
				m.Mutable(fd).List().Append(protoreflect.ValueOfString(address))
			case fd.Kind() == protoreflect.StringKind:
				m.Set(fd, protoreflect.ValueOfString(address))
			case fd.Message() == nil || fd.IsMap() || depth > 5:
			case fd.IsList():
				fill(m.Mutable(fd).List().AppendMutable().Message(), depth+1)
			default:
				fill(m.Mutable(fd).Message(), depth+1)
			}
		}
	}
	for _, kind := range directory.Kinds() {
		o := &directory.Object{Metadata: &directoryv1.Metadata{Kind: kind, Name: "x"}}
		fill(o.ProtoReflect().Mutable(directory.SpecField(kind)).Message(), 0)
		all := []*directory.Object{o}
		for _, p := range append(directory.Validate(all), directory.Warnings(all)...) {
			if strings.Contains(p.Error(), "hunter") {
				t.Error(p)
			}
		}
	}
}

// refusalOf is what reading or checking a document says against it.
func refusalOf(t *testing.T, doc string) string {
	_, err := document.DecodeYAML(strings.NewReader(doc), "t")
	if err == nil {
		err = directory.Invalid(directory.Validate(withDocuments(t, doc)))
	}
	if err == nil {
		return ""
	}
	return err.Error()
}
