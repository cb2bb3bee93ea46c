package directory_test

import (
	"strings"
	"testing"

	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

const someConnectors = `
{kind: Server, name: mail}
---
{kind: RoutingGroupConnector, name: wan}
---
{kind: SMTPConnector, name: internet, spec: {addressSpaces: ["SMTP:*"]}}
---
{kind: SMTPConnector, name: spare, spec: {addressSpaces: ["SMTP:*"], disabled: true}}
---
{kind: SMTPConnector, name: tunnel, spec: {connectedGroups: [{group: oslo}]}}
---
{kind: ForeignConnector, name: fax}
---
`

func TestAReferenceWithoutEffectIsAWarning(t *testing.T) {
	rule := func(spec string) string { return "{kind: MailRule, name: r, spec: {" + spec + "}}" }
	redirect := func(to string) string { return rule("match: size > 0, action: redirect, to: '" + to + "'") }
	rewrite := func(match string) string {
		return rule("match: " + match + ", action: rewrite, addresses: [{to: a@b.test}]")
	}
	for object, want := range map[string]string{
		redirect("connector:internet"):                   "",
		redirect("connector:fax"):                        "",
		redirect("internet:25"):                          "",
		redirect("connector:wan"):                        "usual route: wan is a RoutingGroupConnector",
		redirect("internet"):                             "usual route: internet is the name of a connector",
		redirect("connector:spare"):                      "mail waits: SMTPConnector/spare is disabled",
		redirect("connector:tunnel"):                     "mail waits: SMTPConnector/tunnel has no address space",
		rule("match: connector = WAN, action: hold"):     "",
		rule("match: connector ~ inter*, action: hold"):  "",
		rule("match: connector = intrnet, action: hold"): `no connector is called "intrnet"`,
		rule("match: node != mial, action: hold"):        `no server is called "mial"`,
		rewrite("connector = internet"):                  "",
		rewrite("connector = wan"):                       "never holds",
		rewrite("connector = fax"):                       "never holds",
		"{kind: Webhook, name: r, spec: {url: 'https://a.test/', secretFiles: [/s], filter: virtualserver = gone}}": `no virtual server is called "gone"`,
	} {
		objects, err := document.DecodeYAML(strings.NewReader(someConnectors+object), "test")
		if err != nil {
			t.Fatal(err)
		}
		about := func(problems []directory.Problem) (text string) {
			for _, p := range problems {
				if p.Name == "r" && p.Field != "guid" {
					text += p.Error()
				}
			}
			return text
		}
		if refused := about(directory.Validate(objects)); refused != "" {
			t.Errorf("%s is refused: %s", object, refused)
		}
		if got := about(directory.Warnings(objects)); !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%s: the warning is %q, want %q", object, got, want)
		}
	}
}
