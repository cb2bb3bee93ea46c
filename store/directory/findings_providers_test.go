package directory_test

import (
	"slices"
	"testing"

	"github.com/postroad/postroad/store/directory"
)

func TestFindingsAboutMicrosoft(t *testing.T) {
	const (
		token   = `credentials: {user: scan@example.com, oauth: {tenant: t.example, clientId: c, secretFile: /s}}`
		ending  = directory.CodePasswordEnding
		outside = directory.CodeOutsideRecipients
	)
	to := func(space, fields string) string {
		return "{kind: SMTPConnector, name: m365, spec: {routingGroup: oslo, addressSpaces: ['" + space + "'], " + fields + "}}"
	}
	for _, c := range []struct{ add, want string }{
		{to("*", "preset: microsoft365-submission, "+login), ending},
		{to("*", "preset: microsoft365-submission, smartHosts: ['[192.0.2.1]'], "+login), ending},
		{to("*", "smartHosts: ['[SMTP.Office365.com]:587'], "+login), ending},
		{to("*", "smartHosts: [relay.example.net, smtp-legacy.office365.com], "+login), ending},
		{to("*", "smartHosts: ['smtp.office365.us:587'], "+login), ending},
		{"{kind: VirtualServer, name: x, spec: {server: oslo-1, bindings: [':26'], smartHost: 'smtp.office365.com:587', outbound: {" + login + "}}}", ending},
		{to("*", "preset: microsoft365-submission, "+token), ""},
		{to("*", "preset: microsoft365-submission, disabled: true, "+login), ""},
		{to("*", "smartHosts: [smtp.notoffice365.com], "+login), ""},
		{to("*", "preset: microsoft365-hve, "+login), outside},
		{to("*", "smartHosts: ['smtp-hve.office365.com:587'], "+login), outside},
		{to("example.com", "preset: microsoft365-hve, "+login), ""},
	} {
		problems, warnings := directory.CheckOffline(withDocuments(t, c.add))
		if len(problems) > 0 {
			t.Errorf("%s: %v", c.add, problems)
		}
		for _, code := range []string{ending, outside} {
			if got := slices.ContainsFunc(warnings, func(w directory.Problem) bool { return w.Has(code) }); got != (code == c.want) {
				t.Errorf("%s: %s is %t in %v", c.add, code, got, warnings)
			}
		}
	}
}
