package doctor

import (
	"testing"

	"github.com/postroad/postroad/store/directory"
)

func TestFailedMailIsNamed(t *testing.T) {
	keeps := directory.FailedMail{Keep: true}
	for name, c := range map[string]struct {
		facts  FailedMail
		result Result
		paste  string
	}{
		"kept mail": {FailedMail{Node: "paris-1", Settings: keeps, Messages: 2, LastError: "550 no"}, Warn, "postroadctl message resend --all --node paris-1"},
		"mistyped":  {FailedMail{Settings: keeps, Messages: 1, BadRecipients: true}, Pass, ""},
		"not bounced": {FailedMail{Node: "a", Settings: keeps, Messages: 1, BadRecipients: true, BouncesSuppressed: true}, Warn,
			"postroadctl message resend --all --node a"},
		"no room":    {FailedMail{Settings: keeps, Lost: 1}, Warn, ""},
		"unreadable": {FailedMail{Settings: keeps, Unreadable: "failed mail: permission denied"}, Fail, ""},
	} {
		if found := c.facts.Judge(); len(found) != 1 || found[0].Result != c.result || found[0].Paste != c.paste {
			t.Errorf("%s: %+v", name, found)
		}
	}
	if found := (FailedMail{Settings: keeps}).Judge(); found != nil {
		t.Error(found)
	}
}
