package schedule

import (
	"testing"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/codes"
)

func TestWhoseFaultAnOutcomeIs(t *testing.T) {
	smart, node, mx := &link{hop: mail.Hop{Kind: mail.HopSmartHost}}, &link{hop: mail.Hop{Kind: mail.HopNode}}, &link{hop: mail.Hop{Kind: mail.HopMX}}
	provider := &link{hop: smart.hop, throttling: throttling{account: &site{}}}
	joined := &link{hop: mail.Hop{Kind: mail.HopSmartHost, Options: mail.HopOptions{Joins: true}}}
	noDirectory := withStatus(mail.StatusDirectory, saysLater)
	for name, c := range map[string]struct {
		link      *link
		outcome   mail.Outcome
		culprit   codes.Culprit
		early     int
		failsOver bool
	}{
		"no answer":                  {smart, noAnswer, codes.TheHost, anyNumber, false},
		"a lost connection":          {smart, hangsUp, codes.TheHost, anyNumber, true},
		"a failed lookup":            {smart, mail.Defer(mail.StatusDirectory, ""), codes.TheHost, anyNumber, false},
		"an unknown domain":          {mx, mail.Fail(mail.Status{Class: 5, Subject: 1}, ""), codes.TheRecipient, 0, false},
		"our own failure":            {smart, noToken, codes.Nobody, 0, false},
		"a quarantine":               {smart, mail.Outcome{Result: mail.Deferred, Reply: saysError.Reply, Quarantine: true}, codes.Nobody, 0, false},
		"a discarded message":        {smart, mail.Outcome{Result: mail.Failed, Reply: saysNo.Reply, Discarded: true}, codes.Nobody, 0, false},
		"stalled content":            {smart, mail.Outcome{Result: mail.Deferred, Status: mail.StatusDropped, Stalled: true}, codes.Nobody, 0, true},
		"a delivery":                 {smart, mail.Outcome{Result: mail.Delivered, Status: mail.Status{Class: 2, Subject: 1}}, codes.Nobody, 0, false},
		"421":                        {smart, saysClosing, codes.TheHost, anyNumber, true},
		"421 at a provider":          {provider, saysClosing, codes.Unexplained, 1, true},
		"451 at a provider":          {provider, saysError, codes.TheHost, anyNumber, true},
		"throttling":                 {provider, saysSlowDown, codes.OurRate, 0, false},
		"451 at AUTH":                {smart, withStatus(statusCredentials, saysError), codes.Unexplained, 1, true},
		"an unknown 4yz":             {smart, noDirectory, codes.Unexplained, 1, true},
		"4yz of an MX host":          {mx, saysLater, codes.Unexplained, 0, true},
		"a node's directory":         {node, noDirectory, codes.TheHost, anyNumber, true},
		"4yz of a joined host":       {joined, saysLater, codes.Unexplained, 0, true},
		"mail that may be sent":      {smart, afterTheEnd(saysLater), codes.Unexplained, 0, false},
		"an unknown 5yz":             {smart, saysNo, codes.Unexplained, 0, false},
		"a login":                    {smart, saysLogIn, codes.TheAccount, 0, true},
		"a permission":               {smart, saysNoPermission, codes.TheAccount, 0, true},
		"greylisting":                {smart, saysGreylisted, codes.TheRecipient, 0, false},
		"a mailbox":                  {smart, atRcpt(said("450 4.2.0 Not now")), codes.AnAddress, 0, false},
		"a domain that is not found": {smart, saysNoDomain, codes.AnAddress, 0, true},
		"421 under a site rule":      {&link{hop: mx.hop, throttling: throttling{site: &site{}}}, saysClosing, codes.Unexplained, 0, false},
		"a quota":                    {smart, saysQuota, codes.TheAccount, 0, false},
	} {
		f := c.link.faultOf(&c.outcome)
		if failsOver := f.step != stays; f.culprit != c.culprit || f.early != c.early || failsOver != c.failsOver {
			t.Errorf("%s: culprit %d, %d early retries, failsOver: %v", name, f.culprit, f.early, failsOver)
		}
	}
}

func TestWhichOutcomesConcernTheConnection(t *testing.T) {
	for name, c := range map[string]struct {
		outcome          mail.Outcome
		broken, deferred bool
	}{
		"no answer":         {noAnswer, true, false},
		"a lost connection": {hangsUp, true, false},
		"a protocol error":  {mail.Defer(mail.Status{Class: 4, Subject: 5}, ""), true, false},
		"421":               {saysClosing, true, true},
		"451":               {saysError, false, true},
		"a final failure":   {mail.Outcome{Result: mail.Failed, Reply: saysClosing.Reply}, false, false},
		"a filter's 421":    {mail.Outcome{Result: mail.Deferred, Reply: saysClosing.Reply, Quarantine: true}, false, false},
		"stalled content":   {mail.Outcome{Result: mail.Deferred, Status: mail.StatusDropped, Stalled: true}, false, false},
	} {
		if broken, deferred := Broken(c.outcome), allDeferred([]mail.Outcome{c.outcome}); broken != c.broken || deferred != c.deferred {
			t.Errorf("%s: broken %v, deferred by the host %v", name, broken, deferred)
		}
	}
}
