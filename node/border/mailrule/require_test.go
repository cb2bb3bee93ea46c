package mailrule

import (
	"testing"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/mail"
)

func TestRequireRulesSeeEveryAddressThatMailHasHad(t *testing.T) {
	rules := RequirementsOf(configurationOf(t,
		"match: sender = @finance.test and recipient != @inside.test, action: require, tls: verified",
		"match: recipient = ceo@inside.test, action: require, tls: verified",
		"match: size > 0, action: hold"))
	address := func(text string) mail.Address {
		a, _ := mail.ParseAddress(text)
		return a
	}
	judge := func(r *Rule, env *mail.Envelope, to string) filter.Verdict {
		return r.Filter.Judge(&Message{Envelope: env, Recipient: address(to)})
	}
	cfo, other, ceo := address("cfo@finance.test"), address("a@other.test"), address("ceo@inside.test")
	for name, c := range map[string]struct {
		env  mail.Envelope
		want mail.Names
	}{
		"other mail":             {mail.Envelope{From: other}, ""},
		"the sender":             {mail.Envelope{From: cfo}, "r0"},
		"the author of a list":   {mail.Envelope{From: other, Author: cfo}, "r0"},
		"before rewriting":       {mail.Envelope{From: other, RewriteTrail: mail.TrailLost + cfo.String()}, "r0"},
		"forwarded":              {mail.Envelope{From: cfo, Recipients: []mail.Recipient{{Address: ceo}}}, "r0,r1"},
		"forwarded earlier":      {mail.Envelope{From: other, Recipients: []mail.Recipient{{Address: other, OriginalTo: ceo}}}, "r1"},
		"a bounce":               {mail.Envelope{System: true, Recipients: []mail.Recipient{{Address: ceo}}}, ""},
		"a journal report":       {mail.Envelope{System: true, Required: "gone,r1"}, "r1"},
		"too many for its field": {mail.Envelope{Required: mail.TooManyNames}, mail.TooManyNames},
	} {
		if got := rules.For(Question{Envelope: &c.env}, mail.Target{Address: other}, judge); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestRequireRulesAreParsedOnceForEachConfiguration(t *testing.T) {
	const rule = "match: size > 0, action: require, tls: verified"
	var cache RequirementsCache
	conf := configurationOf(t, rule)
	if first, again := cache.Of(conf), cache.Of(conf); first.Rules[0].Filter != again.Rules[0].Filter {
		t.Error("the rule was parsed again")
	}
	if got := cache.Of(configurationOf(t, rule, rule)); len(got.Rules) != 2 {
		t.Errorf("after a change: %+v", got)
	}
}

func TestRedirectsToAnAddressAndToARouteBothApply(t *testing.T) {
	const address, route, hold = "match: size > 0, action: redirect, to: qa@x.test", "match: size > 0, action: redirect, to: 'h:25'", "match: size > 0, action: hold"
	for _, c := range []struct {
		specs            []string
		first, afterward string // the rule for the message, and for the redirected one
	}{
		{[]string{route, address}, "r1", "r0"},
		{[]string{address, route}, "r0", "r1"},
		{[]string{route, hold, address, route}, "r2", "r0"},
		{[]string{address, hold}, "r0", ""},
		{[]string{hold, address, route}, "r0", "r0"},
		{[]string{route, route}, "r0", "r0"},
	} {
		rules := ReadAll(configurationOf(t, c.specs...), nil)
		for i, want := range []string{c.first, c.afterward} {
			q, got := Question{Envelope: &mail.Envelope{Redirected: i > 0}}, ""
			if rule, applies := Choose(rules, q, func(*Rule) filter.Verdict { return filter.Yes }, nil); applies {
				got = rule.Name
			}
			if got != want {
				t.Errorf("%q, message %d: got %q, want %q", c.specs, i, got, want)
			}
		}
	}
}
