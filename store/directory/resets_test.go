package directory_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

func TestResets(t *testing.T) {
	object := func(kind, spec string) *directory.Object {
		objs, err := document.DecodeYAML(strings.NewReader(fmt.Sprintf("kind: %s\nname: x\nspec: {%s}\n", kind, spec)), "test")
		if err != nil {
			t.Fatal(err)
		}
		return objs[0]
	}
	for name, c := range map[string]struct{ kind, before, after, want string }{
		"new values":     {"VirtualServer", "fqdn: a.test, retry: {first: 90s}", "fqdn: b.test, hopCount: 20, retry: {first: 500ms}", ""},
		"whole block":    {"VirtualServer", "tls: {certificateFile: /c, keyFile: /k}", "hopCount: 20", "tls.certificateFile, tls.keyFile to their defaults"},
		"part of block":  {"VirtualServer", "retry: {first: 1m, second: 1m}", "retry: {first: 1m}", "retry.second to its default"},
		"empty block":    {"VirtualServer", "senderAuthentication: {}", "", "senderAuthentication to its default"},
		"switch":         {"VirtualServer", "reverseLookup: true", "", "reverseLookup to its default"},
		"explicit zero":  {"SMTPConnector", "detection: {glitchRetries: 0}", "", "detection.glitchRetries to its default"},
		"whole list":     {"VirtualServer", "milters: [{address: 'a:1'}]", "", "milters to its default"},
		"shorter list":   {"RecipientPolicy", "domains: [{domain: a.test, shared: true}, {domain: b.test}]", "domains: [{domain: b.test}]", ""},
		"entry of list":  {"RecipientPolicy", "domains: [{domain: a.test, shared: true}]", "domains: [{domain: b.test}, {domain: a.test}]", "domains[1].shared to its default"},
		"unnamed milter": {"VirtualServer", "milters: [{address: 'a:1', onFailure: accept}, {address: 'b:1'}]", "milters: [{address: 'b:1'}, {address: 'a:1'}]", "milters[1].onFailure to its default"},
		"same entries":   {"MailRule", "headers: [{replace: From, value: a}, {remove: X}]", "headers: [{replace: From, value: a}, {remove: X}]", ""},
		"one more entry": {"MailRule", "headers: [{remove: X}]", "headers: [{replace: From, value: a}, {remove: X}]", ""},
		"twins":          {"VirtualServer", "checks: [{code: 550}, {dryRun: true}]", "checks: [{code: 554}, {dryRun: true, reply: a}]", ""},
		"one twin":       {"VirtualServer", "checks: [{code: 550, dryRun: true}, {code: 554}]", "checks: [{code: 550}, {code: 554}]", "checks[0].dryRun to its default"},
		"other choice":   {"Recipient", "mailbox: {homeServer: a}", "contact: {targetAddress: a@b.test}", ""},
	} {
		before, after := object(c.kind, c.before), object(c.kind, c.after)
		got := ""
		for _, p := range directory.Resets([]directory.Change{{Before: before, After: after}, {After: after}, {Before: before}}) {
			fields, _, _ := strings.Cut(strings.TrimPrefix(p.Rule, "resets "), ", because")
			got += fields
		}
		if got != c.want {
			t.Errorf("%s: resets %q, want %q", name, got, c.want)
		}
	}
}
