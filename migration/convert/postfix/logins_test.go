package postfix

import (
	"strings"
	"testing"
)

func TestUsersLoginsAndDatabases(t *testing.T) {
	const local, sasl = "mydestination = localhost\nmyorigin = localhost\n", "smtpd_sasl_auth_enable = yes\n"
	const relay = "relay_domains = example.test\nrelay_recipient_maps = ldap:/etc/postfix/l.cf\n"
	const boxes = "virtual_transport = lmtp:[store.test]\nvirtual_mailbox_maps = ldap:/etc/postfix/l.cf\nvirtual_mailbox_domains = "
	const unlisted = "virtual_mailbox_maps, ldap:/etc/postfix/l.cf"
	for _, c := range []struct{ name, source, has, missing string }{
		{"stock names", local, "addresses: [root@localhost]", ""},
		{"the users that a folder lacks", local, "Before the switch: # - A folder has neither the users", ""},
		{"commands that Postfix forbade", local + "allow_mail_to_commands = forward\nalias_maps = hash:/etc/aliases\n-- aliases --\nlog: |a",
			"", "hash:/etc/aliases, line 1; allow_mail_to_commands"},
		{"a check that only warns", sasl + "smtpd_sasl_type = dovecot\nsmtpd_sender_restrictions = warn_if_reject reject_sender_login_mismatch",
			"because Postfix did not keep users to their own senders", ""},
		{"Dovecot users without senders", sasl + "smtpd_sasl_type = dovecot\nsmtpd_sender_restrictions = reject_sender_login_mismatch",
			"can now use the addresses of the login name", ""},
		{"users that no folder has", "mydestination = example.test", "", "mydestination"},
		{"an alias for a file", local + "alias_maps = hash:/etc/aliases\n-- aliases --\nlog: /var/log/mail.txt", "If /var/log/mail.txt is an mbox file", ""},
		{"an alias for two files", local + "alias_maps = hash:/etc/aliases\n-- aliases --\nlog: /a, /b", "", "hash:/etc/aliases, line 1"},
		{"a list that is missing", local + "alias_maps = hash:/etc/aliases\n-- aliases --\nlog: :include: /a", "", "hash:/etc/aliases, line 1"},
		{"two commands", local + "alias_maps = hash:/etc/aliases\n-- aliases --\nlog: |a, |b", "", "hash:/etc/aliases, line 1"},
		{"a command of another owner", local + "alias_maps = hash:/etc/postfix/lists\n-- lists --\nlog: |a", "", "hash:/etc/postfix/lists, line 1"},
		{"Dovecot's private socket", local + "mailbox_transport = lmtp:unix:private/dovecot-lmtp", "unix:/run/dovecot/lmtp", ""},
		{"a pipe for the users", local + "mailbox_transport = cyrus", "", "mailbox_transport"},
		{"unknown users by name", local + "local_recipient_maps =\nluser_relay = $user@example.net", "", "luser_relay"},
		{"a password at Microsoft 365", "relayhost = [smtp.office365.com]:587\nsmtp_sasl_auth_enable = yes\nsmtp_tls_security_level = encrypt\n" +
			"smtp_sasl_password_maps = static:scan@example.test:invented", "[password-ending]", ""},
		{"passwords elsewhere", sasl, "", "smtpd_sasl_auth_enable"},
		{"a password file", sasl + "-- logins.export --\nada invented", "anyAddress: true", ""},
		{"a check that no user reaches", sasl + "smtpd_sasl_type = dovecot\nsmtpd_sender_login_maps = inline:{a@example.test=a}\n" +
			"smtpd_sender_restrictions = permit_sasl_authenticated reject_sender_login_mismatch", "anyAddress: true", ""},
		{"an export", "virtual_alias_maps = tcp:localhost:2000\n-- tcp-localhost-2000.export --\na@example.test\tb@example.net", "b@example.net", ""},
		{"a query that cannot be turned round", "virtual_alias_maps = mysql:/etc/postfix/q.cf\n-- q.cf --\nquery = SELECT a FROM t WHERE b='%s' AND c=1 OR d=1",
			"postmap -q -", "virtual_alias_maps, mysql:/etc/postfix/q.cf"},
		{"LDAP", relay + "-- l.cf --\nserver_host = ldaps://dc.example.test\nsearch_base = dc=a\nquery_filter = (|(mail=%s)(proxyAddresses=smtp:%s))\n" +
			"bind_dn = a\nbind_pw = invented", "(|(mail=*)(proxyAddresses=*))", ""},
		{"user names in subdomains too", relay + "-- l.cf --\nsearch_base = dc=a\nquery_filter = (uid=%u)", "", "relay_recipient_maps, ldap:/etc/postfix/l.cf"},
		{"user names in one domain", boxes + "a.test\n-- l.cf --\nsearch_base = dc=a\nquery_filter = uid=%u", "addressDomain: a.test", ""},
		{"the default result", boxes + "a.test\n-- l.cf --\nsearch_base = dc=a\nquery_filter = mail=%s", "(&(mail=*)(maildrop=*))", ""},
		{"user names in two domains", boxes + "a.test b.test\n-- l.cf --\nsearch_base = dc=a\nquery_filter = uid=%u", "", unlisted},
		{"user names in one of two", boxes + "a.test b.test\n-- l.cf --\nsearch_base = dc=a\nquery_filter = uid=%u\ndomain = b.test", "addressDomain: b.test", ""},
		{"addresses in one of two", boxes + "a.test b.test\n-- l.cf --\nsearch_base = dc=a\nquery_filter = mail=%s\ndomain = b.test", "", unlisted},
		{"postsrsd", "virtual_alias_domains = example.test\nsender_canonical_maps = tcp:localhost:10001\nsender_canonical_classes = envelope_sender\n" +
			"recipient_canonical_maps = tcp:localhost:10002\nrecipient_canonical_classes = envelope_recipient,header_recipient", "kind: SRS", ""},
	} {
		r := converted(t, folderOf(t, usual+c.source+"\n"))
		text := strings.Join(strings.Fields(r.File()+r.Report()), " ")
		if got := strings.Join(missing(r), "; "); got != c.missing || !strings.Contains(text, c.has) || strings.Contains(text, "invented") {
			t.Errorf("%s: %q is missing in:\n%s", c.name, got, r.File())
		}
	}
}

func TestFileOfTheLocalService(t *testing.T) {
	r := converted(t, folderOf(t, usual+"mydestination = localhost\nmyorigin = localhost\nrecipient_delimiter = +-\nalias_maps = hash:/etc/aliases\n-- aliases --\nlog: |a\n"))
	if got := r.Files["local.yaml"]; got != "aliases:\n  log: a\ntagSeparators: '-'\n" {
		t.Errorf("local.yaml has %q", got)
	}
}
