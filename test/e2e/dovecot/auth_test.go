//go:build integration

package dovecot

import (
	"crypto/tls"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/emersion/go-sasl"
	"github.com/emersion/go-smtp"

	"github.com/postroad/postroad/test/e2e/harness"
)

// A virtual server asks Dovecot about users that have no Account.
func TestAccountsOfDovecot(t *testing.T) {
	auth := harness.StartDovecotAuth(t, map[string]string{"carol@dovecot.test": "correct horse", "dave@dovecot.test": "b:c\\=ü"})
	org := strings.ReplaceAll(harness.Demo(t), "name: paris-1-smtp\nspec:", "name: paris-1-smtp\nspec:\n  authentication: {dovecotSocket: "+auth.AuthSocket()+"}")
	org = strings.ReplaceAll(org, "    maxMessageSize: 50MiB", "    maxMessageSize: 50MiB\n    authFailureDelay: 1ms") // we guess a lot
	c := harness.Up(t, org)
	for _, tc := range []struct {
		user, password string
		mechanism      func(user, password string) sasl.Client
		code           int // 0: let in
	}{
		{"carol@dovecot.test", "correct horse", plain, 0},
		{"carol@dovecot.test", "correct horse", sasl.NewLoginClient, 0},
		{"Carol@Dovecot.test", "correct horse", plain, 0},
		{"dave@dovecot.test", "b:c\\=ü", plain, 0},
		{"carol@dovecot.test", "wrong", plain, 535},
		{"carol@dovecot.test", "", plain, 535},
		{"nobody@dovecot.test", "correct horse", plain, 535},
		{"carol@dovecot.test\tadmin", "correct horse", plain, 535},
		{"alice", "demo-password", plain, 0}, // an Account of the directory, as ever
	} {
		client, err := smtp.DialStartTLS(c.Node("paris-1").SMTP, &tls.Config{InsecureSkipVerify: true})
		harness.Must(t, err)
		err = client.Auth(tc.mechanism(tc.user, tc.password))
		var refused *smtp.SMTPError
		if tc.code == 0 && err != nil || tc.code != 0 && (!errors.As(err, &refused) || refused.Code != tc.code) {
			t.Errorf("%q with %q: %v, want %d", tc.user, tc.password, err, tc.code)
		}
		if tc.code == 0 && strings.HasSuffix(tc.user, "dovecot.test") {
			// Whoever is known may relay.
			if err := client.Mail(strings.ToLower(tc.user), nil); err != nil {
				t.Error(err)
			}
			if err := client.Rcpt("x@outside.example", nil); err != nil {
				t.Errorf("%s may not relay: %v", tc.user, err)
			}
		}
		client.Close()
	}
	t.Run("mutt", func(t *testing.T) {
		for user, password := range map[string]string{"carol@dovecot.test": "correct horse", "alice": "demo-password"} {
			url := "smtp://" + user + "@" + c.Node("paris-1").SMTP
			subject := "mutt as " + user
			from := strings.Replace(user, "alice", "alice@example.test", 1) // users may send only from their own addresses
			harness.Mutt(t, url, password, c.Endpoints().Admin.CA, from, "alice@example.test", subject).OK(t)
			c.WaitMail(20*time.Second, "paris-1", "alice@example.test", subject)
		}
	})

	// While Dovecot cannot tell, nobody is told that the password is wrong.
	signIn := func() error {
		client, err := smtp.DialStartTLS(c.Node("paris-1").SMTP, &tls.Config{InsecureSkipVerify: true})
		harness.Must(t, err)
		defer client.Close()
		return client.Auth(plain("carol@dovecot.test", "correct horse"))
	}
	wantTemporary := func(when string, err error) {
		if refused, ok := errors.AsType[*smtp.SMTPError](err); !ok || refused.Code != 454 {
			t.Errorf("%s: %v, want 454", when, err)
		}
	}
	auth.LosePasswords()
	harness.Eventually(t, 20*time.Second, func() error {
		err := signIn()
		if err == nil {
			return errors.New("the passwords are still in Dovecot's memory")
		}
		wantTemporary("without its password database", err)
		return nil
	})
	auth.Stop()
	wantTemporary("without Dovecot", signIn())
}

func plain(user, password string) sasl.Client { return sasl.NewPlainClient("", user, password) }
