//go:build integration

package install

import (
	_ "embed"
	"encoding/base64"
	"fmt"
	"strings"
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
)

//go:embed testdata/host.sh
var mailHost string

// Debian's programs find /usr/sbin/sendmail by themselves, and what they send arrives whole: also
// from a user without rights, to names without a domain, and while the node does not run.
func TestPrograms(t *testing.T) {
	t.Parallel()
	const (
		fromAda  = "Return-Path: <ada@example.test>\n"
		fromRoot = "Return-Path: <root@example.test>\n"
		dot      = "\none\n.\ntwo\n"
	)
	programs := []struct {
		name, script string
		want         []string
	}{
		{"cron", `printf '%s\n' "@reboot root printf 'half\rdone\none\n.\ntwo\n' # by cron" >/etc/cron.d/job; cron -f &`,
			[]string{fromRoot, "(from userid 0)", "From: root@example.test (Cron Daemon)\n", "To: root@example.test\n", "\nhalf done" + dot}},
		{"mailx", `as ada bsd-mailx -s 'by mailx' -b bob ada <text`,
			[]string{fromAda, "From: ada@example.test\n", "To: ada@example.test\n", dot}},
		{"mutt", `as ada mutt -s 'by mutt' -a /etc/hosts -- bob ada <text`,
			[]string{fromAda, "To: bob@example.test, ada@example.test\n", "multipart/mixed", dot}},
		{"PHP", `as www-data php -r 'exit(mail("Example, Bob <bob@example.test>", "by PHP: grüße", file_get_contents("php://stdin"), ["From" => "shop@example.test"], "-fbounces@example.test") ? 0 : 1);' <text`,
			[]string{"Return-Path: <bounces@example.test>\n", "(from userid 33)", "From: shop@example.test\n", "grüße\n", dot}},
		{"Perl", `as ada perl -MMIME::Lite -e 'MIME::Lite->new(From => "ada", To => "ada, bob", Subject => "by Perl", Path => "text")->send or die'`,
			[]string{fromAda, "X-Mailer: MIME::Lite", dot}},
		{"git", `as ada sh -ec 'git init -q; git config user.name Ada; git config user.email ada@example.test; git add text; git commit -qm "by git"
			git send-email --quiet --confirm=never --to bob@example.test --root HEAD'`,
			[]string{fromAda, "From: Ada <ada@example.test>\n", "\n+one\n+.\n+two\n"}},
		{"logwatch", `mkdir -p /var/cache/logwatch; logwatch --output mail --service zz-sys --subject 'by logwatch'`,
			[]string{fromRoot, "To: root@example.test\n", "Logwatch End"}},
		{"swaks", `as ada swaks --silent 2 --pipe '/usr/sbin/sendmail -bs' --from ada --to root --h-Subject 'by swaks' --body @text`,
			[]string{fromAda, dot}},
	}
	script := mailHost + `printf 'one\n.\ntwo\n' >text; chmod 644 text` + "\n"
	for _, p := range programs {
		script += p.script + "\n"
	}
	script += `
code() { "$@" </dev/null >/dev/null 2>&1 && echo 0 || echo $?; }
say codes "$(code newaliases) $(code sendmail) $(code sendmail -t) $(code mailq) $(code postroad sendmail)"
say others "$(code as ada ls /var/lib/postroad/pickup)"
start_node
`
	for _, p := range programs {
		script += fmt.Sprintf("received %s\n", p.name)
	}
	r := on(t, build(t, "deb", "1.0.0"), script+`
as ada /usr/sbin/sendmail pat@partner.example <text
await sh -c 'mailq | grep ada@example.test | grep partner.example'
say verified "$(sendmail -bv ada@example.test | tail -n 1)"
`).OK(t)

	got := said(r)
	for _, p := range programs {
		raw, err := base64.StdEncoding.DecodeString(got[p.name])
		message := strings.ReplaceAll(string(raw), "\r\n", "\n")
		if err != nil || strings.Count(message, "Return-Path:") != 1 || strings.Contains(message, "Bcc:") {
			t.Errorf("%s: want one message, without Bcc: %v\n%s", p.name, err, message)
		}
		harness.Has(t, message, append(p.want, "\nDate: ")...)
	}
	for key, want := range map[string]string{"codes": "0 64 65 69 1", "others": "2", "verified": "ada@example.test is mailbox ada on server mail"} {
		if got[key] != want {
			t.Errorf("%s: %q, want %q", key, got[key], want)
		}
	}
}
