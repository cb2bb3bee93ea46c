//go:build integration

package console

import (
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
)

func (d demo) TestFormsForAPIKeys(t *testing.T) {
	d.Apply("{kind: Account, name: billing, spec: {password: Correct-Horse-7}}").OK(t)
	t.Cleanup(func() { d.Ctl("delete", "Account", "billing") })
	k := d.desk(t)
	k.begin("Add an API key")
	k.review("account", "billing", "name", "web-1")
	k.Press("Apply")
	k.See("billing has the new API key web-1")
	k.picture()
	var key string
	k.Eval(`document.getElementById("api-key").textContent`, &key)
	signIn := func() string {
		return harness.Command(t, "", "swaks", "--server", d.Node("berlin-1").SMTP, "--tls", "--quit-after", "AUTH",
			"--auth", "PLAIN", "--auth-user", "billing", "--auth-password", key).Stdout
	}
	d.Settle()
	harness.Has(t, signIn(), "235 2.7.0")

	k.Press("See the account's keys")
	k.See("web-1", "127.0.0.1")
	k.Press("Revoke…")
	k.review()
	k.See("Last use:", " ago")
	k.apply()
	d.Settle()
	harness.Has(t, signIn(), "535 5.7.8")
	harness.Has(t, d.Output()+d.Ctl("directory", "log", "-o", "json").OK(t).Stdout, "!"+key)
}
