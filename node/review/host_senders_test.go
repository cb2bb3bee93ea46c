package review

import (
	"fmt"
	"strings"
	"testing"
)

func TestEntriesThatCompletedSendersDoNotMatch(t *testing.T) {
	completes := groupMX("completeAddresses: true")
	account := func(list string) string { return objectLine("Account", "shop", "dovecot: true, sendAs: ["+list+"]") }
	filter := func(list string) string { return objectLine("MessageFilter", "f", "senders: ["+list+"]") }
	connector := func(fields string) string { return groupConnector("apps", "addressSpaces: ['*'], "+fields) }
	const inOurDomain = "NAME@example.test"
	for _, c := range []struct{ before, after, want string }{
		{completes, completes + account("'@localhost'"), "from localhost to example.test; list each of them as NAME@localhost"},
		{completes, completes + account("'@b.example.test'"), "NAME@b.example.test"},
		{completes, completes + filter("root@localhost"), inOurDomain},
		{completes, completes + connector("senders: [webmaster@localhost]"), inOurDomain},
		{completes, completes + connector("restrictions: {acceptFrom: ['@localhost.localdomain']}"), inOurDomain},
		{completes, completes + connector("restrictions: {rejectFrom: [root@localhost]}"), inOurDomain},

		{completes, completes + account("webmaster@localhost, '@example.test', '@db.example.test'"), ""},
		{completes, completes + account("'*'"), ""},
		{completes, completes + filter("'@localhost'"), ""},
		{completes, completes + connector("senders: [webmaster@localhost, webmaster@example.test, '<>']"), ""},
		{completes + account("'@localhost'"), completes + account("'@localhost', shop@example.test"), ""},
		{groupMX(""), groupMX("") + account("'@localhost'"), ""},
	} {
		got := fmt.Sprint(only(t, (*comparison).access, accessChange(t, c.before, c.after)))
		if strings.Contains(got, "completeAddresses changes") != (c.want != "") || !strings.Contains(got, c.want) {
			t.Errorf("from\n%sto\n%sgot %q, want %q", c.before, c.after, got, c.want)
		}
	}
}
