package directory_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

func TestPublicPatterns(t *testing.T) {
	for want, patterns := range map[bool][]string{
		true: {"*", "*.com", "*.COM", "*.de", "*.uk", "*.co.uk", "*.ck", "*.za", "*.github.io", "*.рф", "*.xn--p1ai", "*.ｃｏｍ", "*.com。", "*.\u00ad",
			"**", "*.", "a.*", "*com", "*.com.", "*.*.com", "example.*.com"},
		false: {"com", "example.com", "*.example.com", "*.example.co.uk", "*.own.github.io", "*.www.ck", "a.*.example.com",
			"*.internal", "*.local", "*.corp", "*.lan", "*.example", "*.test", "*.corp.internal", "*.home.arpa"},
	} {
		for _, text := range patterns {
			if p, ok := directory.SMTPPattern(&directoryv1.AddressSpace{Pattern: text}); !ok || p.IsPublic() != want {
				t.Errorf("%q is read as %q, and public is not %t", text, p, want)
			}
		}
	}
}

// relaySite has one virtual server and one connector.
func relaySite(t *testing.T, listener, kind, connector string) []*directory.Object {
	return decodeAll(t, firstSite+fmt.Sprintf(
		"{kind: VirtualServer, name: mx, spec: {server: relay, %s}}\n---\n{kind: %s, name: out, spec: {routingGroup: office, %s}}", listener, kind, connector))
}

func openRelayWarnings(all []directory.Problem) []directory.Problem {
	return slices.DeleteFunc(all, func(w directory.Problem) bool { return !w.Has(directory.CodeOpenRelay) })
}

func TestWarningOfAnOpenRelayByConnector(t *testing.T) {
	const smtp, foreign = directory.KindSMTPConnector, directory.KindForeignConnector
	const com = "allowRelay: true, addressSpaces: ['*.com']"
	for name, c := range map[string]struct{ listener, kind, connector, want string }{
		"top-level domain": {"", smtp, com, "every domain in *.com. Spammers find an open relay within hours. Remove allowRelay"},
		"beside an own domain": {"", smtp, "allowRelay: true, addressSpaces: [partner.example, 'smtp:*.CO.uk;5']",
			"Remove *.co.uk from addressSpaces. If your own mail needs that route, give it a connector without allowRelay. [open-relay]"},
		"gateway":        {"", foreign, com + ", dropDirectory: /d", "`postroadctl patch ForeignConnector out allowRelay=`"},
		"behind a proxy": {"bindings: ['127.0.0.1:25'], protocol: {proxyNetworks: [127.0.0.1]}", smtp, com, "open relay"},

		"route only":       {"", smtp, "addressSpaces: ['*.com']", ""},
		"own domains":      {"", smtp, "allowRelay: true, addressSpaces: ['*.example.com', '*.corp']", ""},
		"disabled":         {"", smtp, com + ", disabled: true", ""},
		"disabled gateway": {"", foreign, com + ", dropDirectory: /d, disabled: true", ""},
		"confirmed":        {"", smtp, com + ", forceOpenRelay: true", ""},
		"other type":       {"", foreign, "allowRelay: true, addressSpaces: ['FAX:*'], dropDirectory: /d", ""},
		"loopback":         {"bindings: ['127.0.0.1:25']", smtp, com, ""},
		"inside clients":   {"preset: relay, clients: [10.0.0.0/8]", smtp, com, ""},
	} {
		objs := relaySite(t, c.listener, c.kind, c.connector)
		if problems := directory.Validate(objs); len(problems) > 0 {
			t.Errorf("%s is refused: %v", name, problems)
		}
		got := openRelayWarnings(directory.Warnings(objs))
		if (len(got) > 0) != (c.want != "") || !strings.Contains(fmt.Sprint(got), c.want) {
			t.Errorf("%s: the warnings are %v, want %q", name, got, c.want)
		}
	}
}

func TestOpenRelayIsAnnouncedWhenItIsNew(t *testing.T) {
	const inside, own, com = "clients: [10.0.0.0/8]", "addressSpaces: [partner.example]", "addressSpaces: [partner.example, '*.com']"
	site := func(listener, connector string) []*directory.Object {
		return relaySite(t, listener, directory.KindSMTPConnector, "allowRelay: true, "+connector)
	}
	for name, c := range map[string]struct {
		before, after []*directory.Object
		want          int
	}{
		"the pattern is added":     {site("", own), site("", com), 1},
		"a second one is added":    {site("", com), site("", "addressSpaces: [partner.example, '*.com', '*.de']"), 1},
		"the listener is opened":   {site(inside, com), site("", com), 1},
		"something else changes":   {site("", com), site("", com+", smartHosts: [a.example]"), 0},
		"the pattern is taken out": {site("", com), site("", own), 0},
	} {
		var changes []directory.Change
		for i := range c.before {
			changes = append(changes, directory.Change{Before: c.before[i], After: c.after[i]})
		}
		if got := openRelayWarnings(directory.NewWarnings(c.before, changes)); len(got) != c.want {
			t.Errorf("%s: the warnings are %v", name, got)
		}
	}
}

func TestOpenRelayInAPartOfAConfiguration(t *testing.T) {
	problems, _ := directory.CheckOffline(decodeAll(t, "{kind: SMTPConnector, name: out, spec: {allowRelay: true, addressSpaces: ['*.com']}}"))
	if !strings.Contains(fmt.Sprint(problems), "makes an open relay") {
		t.Errorf("a file without virtual servers has the problems %v", problems)
	}
}

func TestNewOpenRelayIsRefused(t *testing.T) {
	const smtp, foreign = directory.KindSMTPConnector, directory.KindForeignConnector
	const own, com = "allowRelay: true, addressSpaces: [partner.example]", "allowRelay: true, addressSpaces: ['*.com']"
	const refusal, forced = "allowRelay: with *.com makes an open relay", ", forceOpenRelay: true"
	for name, c := range map[string]struct{ kind, before, after, want string }{
		"top-level domain":     {smtp, own, com, refusal},
		"public suffix":        {smtp, own, "allowRelay: true, addressSpaces: ['smtp:*.CO.uk;5']", "with *.co.uk makes"},
		"allowRelay is set":    {smtp, "addressSpaces: ['*.com']", com, refusal},
		"a second suffix":      {smtp, com, "allowRelay: true, addressSpaces: ['*.com', '*.de']", "with *.de makes"},
		"added while disabled": {smtp, own, com + ", disabled: true", refusal},
		"enabled":              {smtp, com + ", disabled: true", com, refusal},
		"confirmation removed": {smtp, com + forced, com, refusal},
		"gateway":              {foreign, own + ", dropDirectory: /d", com + ", dropDirectory: /d", refusal},

		"confirmed":        {smtp, own, com + forced, ""},
		"own subdomains":   {smtp, own, "allowRelay: true, addressSpaces: ['*.example.com', '*.corp', '*.local']", ""},
		"route only":       {smtp, own, "addressSpaces: ['*.com']", ""},
		"stored":           {smtp, com, com + ", smartHosts: [a.example]", ""},
		"stored, disabled": {smtp, com, com + ", disabled: true", ""},
		"stays disabled":   {smtp, com + ", disabled: true", com + ", disabled: true, smartHosts: [a.example]", ""},
	} {
		_, err := directory.Overlay(relaySite(t, "", c.kind, c.before), relaySite(t, "", c.kind, c.after))
		if (err != nil) != (c.want != "") || !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s: got %v, want %q", name, err, c.want)
		}
	}
}
