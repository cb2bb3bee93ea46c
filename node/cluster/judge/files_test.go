package judge

import (
	"fmt"
	"strings"
	"testing"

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
