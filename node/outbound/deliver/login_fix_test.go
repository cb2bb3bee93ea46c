package deliver

import (
	"strings"
	"testing"

	"github.com/postroad/postroad/node/mail"
)

func TestTheFixForATemporaryErrorAtAuthIsToWait(t *testing.T) {
	for text, waits := range map[string]bool{
		"454 4.7.0 Too many login attempts, please try again later. - gsmtp": true,
		"454 4.7.0 Temporary authentication failure":                         true,
		"432 4.7.12 A password transition is needed":                         false,
		"535 5.7.8 Username and Password not accepted. - gsmtp":              false,
	} {
		reply, _ := mail.ParseReply(text)
		p := new(peer)
		p.hop.Options = mail.HopOptions{Preset: "gmail", Account: "scan@example.com", PasswordFile: "/etc/postroad/gmail.secret"}
		e := refuse(mail.FromReply(reply, ""))
		_ = New(Options{}).withLoginCure(p, e)
		if strings.HasPrefix(e.Cure(), "wait") != waits {
			t.Errorf("%s: the fix is %q", text, e.Cure())
		}
	}
}
