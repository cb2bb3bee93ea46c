package smtpd_test

import (
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/emersion/go-smtp"
	"go.uber.org/zap"

	"github.com/postroad/postroad/node/inbound/smtpd"
)

func TestProvisionalRefusalsAreTemporary(t *testing.T) {
	const (
		hello   = "EHLO client\r\n"
		mail    = "MAIL FROM:<a@example.com>\r\n"
		unknown = "RCPT TO:<unknown@example.com>\r\n"
		known   = "RCPT TO:<b@example.com>\r\n"
	)
	closed := &smtp.SMTPError{Code: 554, EnhancedCode: smtp.EnhancedCode{5, 7, 1}, Message: "Not from there"}
	for name, c := range map[string]struct {
		set           settings
		before, after string // what the client sends before and after the settings are confirmed
		want          string
	}{
		"recipient":       {before: hello + mail + unknown + known, want: "220 250 250 451 250"},
		"size":            {set: settings{size: 10}, before: hello + "MAIL FROM:<a@example.com> SIZE=11\r\n", want: "220 250 451"},
		"password":        {before: hello + "AUTH PLAIN AG5vYm9keQB3cm9uZw==\r\n", want: "220 250 454"},
		"connection":      {set: settings{greet: closed}, want: "421"},
		"order":           {before: hello + known, want: "220 250 503"},
		"syntax":          {before: hello + "MAIL FROM:<a@example.com> ODD=1\r\n", want: "220 250 555"},
		"afterwards":      {before: hello, after: mail + unknown, want: "220 250 / 250 550"},
		"its transaction": {before: hello + mail, after: unknown + "RSET\r\n" + mail + unknown, want: "220 250 250 / 451 250 250 550"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var confirmed atomic.Bool
				config := smtpd.Config{
					Hostname: "mail1.example.com", AllowInsecureAuth: true,
					Provisional: func() bool { return !confirmed.Load() },
				}
				client := piped(smtpd.New(config, &backend{log: &eventLog{}, set: c.set}, zap.NewNop()))
				got := ask(client, c.before)
				confirmed.Store(true)
				if c.after != "" {
					got += " / " + ask(client, c.after)
				}
				if got != c.want {
					t.Errorf("replies %s, want %s", got, c.want)
				}
				client.Close()
				<-client.done
			})
		})
	}
}
