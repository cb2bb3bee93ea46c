package doctor

import (
	"slices"
	"testing"
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/store/directory"
)

func failingAtProvider() FailingMail {
	return FailingMail{Node: "a", Path: mail.PathConnector, Connector: directory.Key{Kind: directory.KindSMTPConnector, Name: "m365"},
		Recipients: 30, Since: time.Date(2027, 1, 4, 9, 0, 0, 0, time.UTC), LastError: "550 5.5.0 mailbox unavailable"}
}

func TestFailingMailNamesTheOutcomeAndOneCommand(t *testing.T) {
	m := failingAtProvider()
	f := Complete([]string{MailFailing}, []Finding{m.Judge()}, "a")[0]
	const text = "Mail to 30 recipients has failed at the connector m365. No mail of a trusted client has been delivered through it " +
		"since 2027-01-04 at 09:00 UTC. Last error: 550 5.5.0 mailbox unavailable."
	if f.GetText() != text || f.GetObject() != "SMTPConnector/m365" || f.GetOutcome().GetKind() != Failing {
		t.Errorf("finding %v", f)
	}
	pastes := func(want string) {
		t.Helper()
		if got := m.Judge().Paste; got != want {
			t.Errorf("paste %q, want %q", got, want)
		}
	}
	pastes("postroadctl track find --state failed --since 7d")
	m.Kept = true
	pastes(`postroadctl message resend --filter 'connector = "m365" and submitter != stranger' --all-nodes`)
	if node := m.Judge().Remedy.GetNode(); node != "" {
		t.Errorf("the console's button resends only the mail of %s", node)
	}
	m.Path = mail.PathDirect
	pastes("postroadctl message resend --filter 'submitter != stranger' --node a")
}

func TestFailingMailFoldsIntoOneFault(t *testing.T) {
	const object = "SMTPConnector/m365"
	on := []string{object}
	effects := []Finding{failingAtProvider().Judge(), {Code: MailFailed, Result: Warn, Object: "failed mail of a", DependsOn: on},
		{Code: Badmail, Result: Warn, Object: "/data/badmail", DependsOn: on}}
	for name, c := range map[string]struct {
		other []Finding
		want  []string
	}{
		"alone":                {nil, []string{MailFailing}},
		"a hold":               {[]Finding{{Code: ProviderHold, Result: Fail, Object: object}}, []string{ProviderHold}},
		"a wrong password":     {[]Finding{{Code: SmartHostLogin, Result: Fail, Object: object}}, []string{SmartHostLogin}},
		"a hold of another":    {[]Finding{{Code: ProviderHold, Result: Fail, Object: "SMTPConnector/ses"}}, []string{ProviderHold, MailFailing}},
		"badmail of last week": {[]Finding{{Code: Badmail, Result: Warn, Object: "/data/old"}}, []string{MailFailing, Badmail}},
	} {
		codes := []string{ProviderHold, SmartHostLogin, MailFailing, MailFailed, Badmail}
		troubles, _ := Faults(Fold(Complete(codes, slices.Concat(effects, c.other), "a")))
		var got []string
		for _, g := range troubles {
			got = append(got, g.Cause.GetCode())
		}
		if !slices.Equal(got, c.want) || troubles[0].Impact() != Hurts {
			t.Errorf("%s: the causes are %v, want %v", name, got, c.want)
		}
	}
}

func TestTwoBridgeheadsThatFailHaveOneFault(t *testing.T) {
	a, b := failingAtProvider(), failingAtProvider()
	b.Node, b.Recipients, b.Kept = "b", 12, true
	codes := []string{MailFailing}
	shown := Condense(Fold(slices.Concat(Complete(codes, []Finding{a.Judge()}, "a"), Complete(codes, []Finding{b.Judge()}, "b"))))
	if len(shown) != 1 || !slices.Equal(shown[0].GetNodes(), []string{"a", "b"}) {
		t.Errorf("shown %v", shown)
	}
}
