package replay

import (
	"strings"
	"testing"

	"github.com/postroad/postroad/migration/maillog"
)

func TestSendersOfLocalPrograms(t *testing.T) {
	const (
		strict  = "{kind: Organization, name: corp, spec: {security: strict}}"
		allowed = "{kind: Server, name: relay, spec: {routingGroup: office, fqdn: relay.example.test, localSenders: [{user: www, sendAs: [shop@example.test]}]}}"
		shop    = "shop@example.test"
	)
	for name, c := range map[string]struct {
		objects              []string
		uid, written, logged string
		want, says           string
	}{
		"another address":        {[]string{strict}, "33", shop, shop, "elsewhere local_sender", `localSenders: [{user: "www", sendAs: ["shop@example.test"]}]`},
		"the cure":               {[]string{strict, allowed}, "33", shop, shop, "same", ""},
		"not strict":             {nil, "33", shop, shop, "same", ""},
		"root":                   {[]string{strict}, "0", shop, shop, "same", ""},
		"a foreign domain":       {[]string{strict}, "33", "a@example.org", "a@example.org", "same", ""},
		"the null sender":        {[]string{strict}, "33", "", "", "same", ""},
		"rewritten by Postfix":   {[]string{strict}, "33", "www", shop, "same", ""},
		"a log without pickup's": {[]string{strict}, "33", "", shop, "elsewhere local_sender", "shop@example.test"},
		"an unknown user":        {[]string{strict}, "1001", shop, shop, "not_judged login_name", `user: "1001"`},
		"cron of such a user":    {[]string{strict}, "1001", "kim", "kim@example.test", "same", ""},
	} {
		r := start(t, organization(t, c.objects...), Options{})
		r.now.logins.lookup = func(uid string) string { return strings.Replace(uid, "33", "www", 1) }
		m := logOf("", c.logged, "x@example.com", sent("smtp.provider.example", 587))
		m.Client = maillog.Client{User: c.uid, WrittenSender: c.written}
		r.Add(t.Context(), m)
		got, cause := verdictOf(r.Report(maillog.Summary{}))
		if got != c.want || !strings.Contains(cause.Cure, c.says) {
			t.Errorf("%s: %s, expected %s: %+v", name, got, c.want, cause)
		}
		if cause.Kind == Elsewhere && !strings.Contains(cause.Example.After, "from <www@example.test>") {
			t.Errorf("%s: the example is %q", name, cause.Example.After)
		}
	}
}
