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
		if strings.HasPrefix(e.fix.Steps, "wait") != waits {
			t.Errorf("%s: the fix is %q", text, e.fix.Steps)
		}
	}
}

func TestARefusedPasswordHasOneCommand(t *testing.T) {
	const reconfigure = "sudo postroad reconfigure --provider-secret-file provider.secret"
	for _, c := range []struct{ connector, reply, steps, command string }{
		{"internet", "535 5.7.8 Username and Password not accepted", "save the correct password of scan@example.com", reconfigure},
		{"backup", "535 5.7.8 Username and Password not accepted", "enter the correct password", "sudoedit /etc/postroad/gmail.secret"},
		{"internet", "534 5.7.9 Application-specific password required", "create an app password for scan@example.com; then save", reconfigure},
		{"internet", "535 5.7.139 Authentication unsuccessful, the user credentials were incorrect.", "save the correct password", reconfigure},
		{"internet", "535 5.7.139 Authentication unsuccessful, basic authentication is disabled.", "Microsoft 365 has passwords for SMTP off", ""},
	} {
		reply, _ := mail.ParseReply(c.reply)
		p := new(peer)
		p.hop.ConnectorName = c.connector
		p.hop.Options = mail.HopOptions{Account: "scan@example.com", PasswordFile: "/etc/postroad/gmail.secret"}
		e := refuse(mail.FromReply(reply, ""))
		_ = New(Options{}).withLoginCure(p, e)
		if steps, command := e.Fix(); !strings.HasPrefix(steps, c.steps) || command != c.command || strings.Contains(e.Error(), "sudo") {
			t.Errorf("%s: the error is %q, and the fix is %q", c.reply, e, e.fix)
		}
	}
}

func TestCredentialsOfMailManagerAreNamed(t *testing.T) {
	const ses = "email-smtp.eu-west-1.amazonaws.com"
	for _, c := range []struct{ host, user, reply, steps string }{
		{ses, "inp-example", "535 Authentication Credentials Invalid", "create IAM SMTP credentials, whose user name begins with AKIA"},
		{ses, "inp-example", "454 Temporary authentication failure", "wait"},
		{ses, "AKIAEXAMPLE", "535 Authentication Credentials Invalid", "enter the correct password"},
		{"example.mail-manager-smtp.amazonaws.com", "inp-example", "535 Authentication Credentials Invalid", "enter the correct password"},
	} {
		reply, _ := mail.ParseReply(c.reply)
		p := new(peer)
		p.at.host = c.host
		p.hop.Options = mail.HopOptions{Preset: "amazon-ses", Account: c.user, PasswordFile: "/etc/postroad/ses"}
		e := refuse(mail.FromReply(reply, ""))
		_ = New(Options{}).withLoginCure(p, e)
		if !strings.HasPrefix(e.fix.Steps, c.steps) {
			t.Errorf("%+v: the fix is %q", c, e.fix.Steps)
		}
	}
}
