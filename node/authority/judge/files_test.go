package judge

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/reflect/protoreflect"

	schema "github.com/postroad/postroad/proto"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

func TestASessionCannotSendAFileElsewhere(t *testing.T) {
	const login, names, moves = "credentials: {user: u, passwordFile: /a}", "may not name a file", "sends its password"
	for _, c := range []struct{ kind, before, after, want string }{
		{"SMTPConnector", "", "smartHosts: [a.test]", "<nil>"},
		{"SMTPConnector", "", "smartHosts: [a.test], " + login, "`passwordFile: /a`"},
		{"SMTPConnector", "smartHosts: [a.test], " + login, "smartHosts: [b.test], " + login, moves},
		{"SMTPConnector", "smartHosts: [a.test], " + login, "smartHosts: [b.test]", "<nil>"},
		{"SMTPConnector", login, "addressSpaces: ['*'], disabled: true, " + login, "<nil>"},
		{"SMTPConnector", "dequeue: {host: a.test, " + login + "}", "dequeue: {host: b.test, " + login + "}", moves},
		{"SMTPConnector", "credentials: {oauth: {secretFile: /a}}", "credentials: {oauth: {secretFile: /a, tokenUrl: 'https://b.test'}}", moves},
		{"DirectorySource", "", login, names},
		{"DirectorySource", login, "plaintext: true, " + login, moves},
		{"DirectorySource", login, "paused: true, " + login, "<nil>"},
		{"DirectorySource", login, "", "<nil>"},
		{"VirtualServer", "outbound: {" + login + "}", "smartHost: b.test, outbound: {" + login + "}", moves},
		{"VirtualServer", "tls: {keyFile: /k}, outbound: {" + login + "}", "relay: {networks: [10.0.0.0/8]}, tls: {keyFile: /k}, outbound: {" + login + "}", "<nil>"},
		{"MailRule", "", "action: redirect, to: 'unix:/a'", "`to: unix:/a`"},
		{"MailRule", "action: redirect, to: 'unix:/a'", "action: redirect, to: 'unix:/a', match: size > 1M", "<nil>"},
		{"ForeignConnector", "lmtp: {address: 'a.test:24'}", "lmtp: {address: 'unix:/a'}", names},
		{"VirtualServer", "", "authentication: {dovecotSocket: /a}", names},
		{"VirtualServer", "", "milters: [{address: /a}]", "`address: /a`"},
		{"VirtualServer", "", "milters: [{address: 'local:/a'}]", names},
		{"VirtualServer", "", "milters: [{address: 'UNIX:/a'}]", names},
		{"VirtualServer", "", "milters: [{address: ' Local:///a'}]", names},
		{"VirtualServer", "", "milters: [{address: 'inet:a.test:1', name: /a}]", "<nil>"},
		{"VirtualServer", "milters: [{address: /a}]", "milters: [{address: 'a.test:1'}, {address: 'unix:/a'}]", "<nil>"},
		{"VirtualServer", "", "checks: [{policyService: {address: /a}}]", names},
		{"VirtualServer", "", "badmailDirectory: /a", "`badmailDirectory: /a`"},
		{"VirtualServer", "", "protocolLog: {directory: /a}", names},
		{"VirtualServer", "protocolLog: {directory: /a}", "greeting: hello, protocolLog: {directory: /a}", "<nil>"},
		{"ForeignConnector", "dropDirectory: /a", "dropDirectory: /b", names},
		{"ForeignConnector", "", "lmtp: {address: /a}", names},
		{"Server", "", "localDelivery: {maildir: {root: /a}}", names},
		{"Server", "localMilters: [{address: 'unix:/a'}]", "localDelivery: {lmtp: {address: 'unix:/a'}}", names},
		{"Channel", "urlFile: /a", "urlFile: /b", names},
		{"Webhook", "secretFiles: [/a]", "secretFiles: [/a, /b]", "`secretFiles: /b`"},
		{"Webhook", "secretFiles: [/a]", "secretFiles: [/a], urlFile: /a", names},
	} {
		object := func(spec string) *directory.Object {
			if spec == "" {
				return nil
			}
			objs, err := document.DecodeYAML(strings.NewReader(fmt.Sprintf("{kind: %s, name: x, spec: {%s}}", c.kind, spec)), "test")
			if err != nil {
				t.Fatal(err)
			}
			return objs[0]
		}
		err := SessionMay(Case{Config: map[directory.Key]*directory.Object{}, Changes: []directory.Change{{Before: object(c.before), After: object(c.after)}}})
		if !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s from {%s} to {%s}: got %v, want %s", c.kind, c.before, c.after, err, c.want)
		}
	}
}

// A field whose name or comment speaks of a path must be judged as one, or be listed here.
func TestEveryPathOfTheSchemaIsJudged(t *testing.T) {
	noPaths := []protoreflect.Name{"Metadata.guid", "Metadata.label", "Metadata.generated", "VirtualServer.ndr_copy_to", "Webhook.url"}
	ofPaths := regexp.MustCompile(`(?i)\b(paths?|files?|folders?|sockets?|dir)\b|unix:|Example: \W?/`)
	object := new(directory.Object).ProtoReflect().Descriptor()
	comments := schema.Comments(object.ParentFile())
	judged := 0
	seen := map[protoreflect.FullName]bool{}
	var walk func(protoreflect.MessageDescriptor)
	walk = func(message protoreflect.MessageDescriptor) {
		if seen[message.FullName()] {
			return
		}
		seen[message.FullName()] = true
		for i := range message.Fields().Len() {
			field := message.Fields().Get(i)
			if field.Message() != nil {
				walk(field.Message())
			}
			if field.Kind() != protoreflect.StringKind {
				continue
			}
			name := message.Name() + "." + field.Name()
			words := strings.ReplaceAll(string(field.Name()), "_", " ") + " " + comments[field.FullName()]
			_, isJudged := pathIn(field, "/a")
			switch {
			case isJudged:
				judged++
			case ofPaths.MatchString(words) && !slices.Contains(noPaths, name):
				t.Errorf("%s may name a path; add it to pathIn, or to noPaths if it cannot", name)
			}
		}
	}
	walk(object)
	if judged < 25 {
		t.Errorf("the walk has met only %d fields with a path", judged)
	}
}
