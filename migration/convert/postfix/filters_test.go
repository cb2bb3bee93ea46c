package postfix

import (
	"slices"
	"strings"
	"testing"
)

func TestFilters(t *testing.T) {
	const (
		site     = usual + "mynetworks = 127.0.0.0/8 10.7.0.0/16\nrelayhost = [out.isp.test]\nmydestination =\n"
		amavis   = "content_filter = amavis:[127.0.0.1]:10024\n"
		services = "-- master.cf --\nsmtp inet n - y - - smtpd\nsmtp unix - - y - - smtp\ncleanup unix n - y - 0 cleanup\n" +
			"amavis unix - - y - 2 lmtp\nspam unix - n n - - pipe user=spamd argv=/usr/bin/spamc\n"
		back    = services + "localhost:10025 inet n - y - - smtpd -o content_filter= -o receive_override_options=no_header_body_checks\n"
		aliases = "virtual_alias_maps = inline:{a@isp.test=b@isp.test}\nreceive_override_options = no_address_mappings\n"
	)
	for _, c := range []struct{ name, source, has, missing string }{
		{"strangers reach the filter", amavis + back, "scanner: inbound", ""},
		{"only this host does", amavis + "inet_interfaces = 127.0.0.1\ninet_protocols = ipv4\nmynetworks = 127.0.0.0/8\n" + back, "scanner: outbound", ""},
		{"another port for local programs", amavis + back + "localhost:2525 inet n - y - - smtpd -o content_filter=\n", "relay: {networks: [127.0.0.0/8]}", ""},
		{"sendmail is not filtered", amavis + back + "pickup unix n - y 60 1 pickup -o content_filter=\n", "-smtp\n  action: redirect", ""},
		{"a filter behind a pipe", "content_filter = spam\n" + services, "unix:/run/postroad-local/lmtp-spam", ""},
		{"a filter whose user also delivers", "content_filter = spam\ndefault_transport = lda\n" + services + "lda unix - n n - - pipe user=spamd argv=/lda\n",
			"", "content_filter, user spamd"},
		{"a filter without a host", "content_filter = smtp:\n" + services, "", "content_filter"},
		{"a filter that requires TLS", "content_filter = smtp:[192.0.2.9]:10024\nsmtp_tls_security_level = encrypt\n" + services, "192.0.2.9:10024",
			"smtp_tls_security_level, for the content filter"},
		{"generic maps behind the filter", amavis + "smtp_generic_maps = inline:{a@isp.test=b@isp.test}\n" + back, "",
			"content_filter, with routes by sender or generic maps"},
		{"aliases behind the filter", amavis + aliases + back, "", ""},
		{"aliases on neither side", aliases + services, "", "receive_override_options"},
		{"Received is removed before the filter", amavis + "header_checks = regexp:{{/^Received:/ IGNORE}}\n" + back, "spec:\n  action: rewrite", ""},
		{"a refusal behind the filter", amavis + "header_checks = regexp:{{/^X-Spam:/ REJECT}}\n" + strings.Replace(back, "no_header_body_checks", "", 1), "action: bounce", ""},
		{"attachments are checked only behind the filter", amavis + "mime_header_checks = regexp:{{/name=.*exe/ REJECT}}\n" +
			"receive_override_options = no_header_body_checks\n" + strings.Replace(back, "no_header_body_checks", "", 1), "only behind the content filter", "mime_header_checks"},
		{"attachments are checked before the filter", amavis + "mime_header_checks = regexp:{{/name=.*exe/ REJECT}}\n" + back, "mime-header", ""},
		{"a table that holds mail after warn_if_reject", "smtpd_helo_restrictions = warn_if_reject check_helo_access inline:{pc.test=HOLD}\n" + services, "action: HOLD}", ""},
		{"a socket in the chroot", "smtpd_milters = unix:/dkim/sock\n" + services, "unix:/var/spool/postfix/dkim/sock", ""},
		{"a milter for sendmail", "non_smtpd_milters = unix:/dkim/sock\n" + strings.Replace(services, "n - y - 0", "n - n - 0", 1), `localMilters: [{address: "unix:/dkim/sock"}]`, ""},
	} {
		r := converted(t, folderOf(t, site+c.source))
		if got := strings.Join(slices.Compact(missing(r)), "; "); got != c.missing || !strings.Contains(r.File(), c.has) {
			t.Errorf("%s: expected %q to be missing and %q to be there:\n%s", c.name, c.missing, c.has, r.File())
		}
	}
}

func TestNullSenderOfAFilter(t *testing.T) {
	for option, want := range map[string]string{"-f ${sender}": "", "-f${sender}": "MAILER-DAEMON"} {
		s := &service{arguments: strings.Fields("user=spamd argv=/filter " + option + " ${recipient}")}
		if got, lacks := s.pipe("", true); got.NullSender != want || lacks != "" {
			t.Errorf("%s: the null sender is %q, want %q; lacks %q", option, got.NullSender, want, lacks)
		}
	}
}
