package postfix

import (
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/postroad/postroad/migration/convert"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

func TestRowsAreWellFormed(t *testing.T) {
	c := &converter{source: &source{}}
	c.main = view{converter: c}
	features := c.features()
	if _, err := logicalLines(parametersFile); err != nil || len(rows) == 0 {
		t.Fatal(err)
	}
	for _, r := range rows {
		_, isFeature := features[r.feature]
		if !slices.Contains(list("needs lacks tunes paces same read"), r.kind) || isFeature != (r.kind == "needs") ||
			(r.cure != "") != (r.kind == "lacks") || !strings.HasSuffix(r.detail, ".") {
			t.Errorf("malformed row: %+v", r)
		}
		for _, pattern := range r.names {
			if _, err := path.Match(pattern, ""); err != nil {
				t.Errorf("%s: %v", pattern, err)
			}
		}
	}
}

// differential lists the parameters that the cases of test/e2e/migration set in a running Postfix.
func differential(t *testing.T) map[string]bool {
	files, err := filepath.Glob("../../../test/e2e/migration/testdata/*/*.txtar")
	must(t, err)
	set := map[string]bool{}
	for _, file := range files {
		text, err := os.ReadFile(file)
		must(t, err)
		for _, section := range strings.Split("\n"+string(text), "\n-- ") {
			if !strings.HasPrefix(section, "main.cf --") && !strings.HasPrefix(section, "master.cf --") {
				continue
			}
			for _, m := range regexp.MustCompile(`(?m)(?:^|-o (?:\{ )?)(\w+) ?=`).FindAllStringSubmatch(section, -1) {
				set[m[1]] = true
			}
		}
	}
	return set
}

// otherValues are values that a parameter might have in place of its default.
func otherValues(name, usual string) []string {
	if n, err := strconv.Atoi(usual); err == nil {
		return []string{strconv.Itoa(n + 1)}
	} else if _, isTime := parseTime(usual, 1); isTime {
		return []string{"7s"}
	} else if usual == "yes" || usual == "no" {
		return []string{"yes", "no"}
	}
	values := []string{"", "yes", "no", "7", "ada@example.net", "example.net", "192.0.2.1", "/etc/postfix/file", "inline:{ada@example.test=bob@example.net}"}
	if strings.HasSuffix(name, "_checks") {
		values = append(values, "regexp:{{/^(Subject|MIME-Version):/ IGNORE}}")
	}
	return values
}

// unearned tries the parameters that match a pattern.
func unearned(t *testing.T, cases map[string]bool, pattern string) (claims []string) {
	const site = usual + "mydestination = localhost\nrelay_domains = example.test\nrelayhost = [out.example.net]\nrecipient_delimiter = +\n" +
		"mynetworks = 10.0.0.0/8\nsmtp_tls_security_level = secure\nsmtpd_tls_security_level = may\nsmtpd_milters = inet:127.0.0.1:8891\n" +
		"smtp_sasl_auth_enable = yes\nsmtp_sasl_password_maps = static:a:b\nalias_maps =\nlocal_recipient_maps =\n"
	all := assignments(postconf(t, folderOf(t, usual), "-d"))
	convertSite := func(text string) (*source, *convert.Result, error) {
		s, err := collectedSource(host{ConfigDirectory: "/", Defaults: all}, func(name string) ([]byte, error) {
			if name != "/main.cf" {
				return nil, fs.ErrNotExist
			}
			return []byte(text), nil
		})
		must(t, err)
		r, err := s.convert(convert.Target{})
		return s, r, err
	}
	s, r, err := convertSite(site)
	if err != nil || missing(r) != nil {
		t.Fatalf("the site itself does not convert: %v %q", err, missing(r))
	}
	v := view{converter: &converter{source: s}}
	reasons := []string{usualValue, emptyTables}
	for _, r := range rows {
		if r.kind == "needs" || r.kind == "tunes" || r.kind == "paces" {
			reasons = append(reasons, r.detail)
		}
		for _, pattern := range r.names {
			if name, _, _ := strings.Cut(pattern, "="); (r.kind == "same" || r.kind == "read") && name[0] != '@' && !cases[name] {
				claims = append(claims, fmt.Sprintf("%s is in a row of the kind %s, but no differential case sets it", name, r.kind))
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if tried, _ := path.Match(pattern, name); !tried {
			continue
		}
		general := regexp.MustCompile(`^[\w-]+(_destination_recipient_limit)$`).ReplaceAllString(name, "default$1")
		if cases[general] || slices.ContainsFunc(rows, func(r row) bool { return (r.kind == "tunes" || r.kind == "paces") && v.covers(r, name) }) {
			continue
		}
		for _, value := range otherValues(name, all[name]) {
			_, r, err := convertSite(site + name + " = " + value + "\n")
			if err != nil || missing(r) != nil {
				continue
			}
			if i := slices.IndexFunc(r.Findings, func(f convert.Finding) bool {
				return (f.Setting == name || strings.HasPrefix(f.Setting, name+", ")) && !slices.Contains(reasons, f.Detail)
			}); i >= 0 && !strings.EqualFold(v.get(name), value) {
				claims = append(claims, fmt.Sprintf("%s = %s is called %s (%s), but it has neither a differential case nor a row that gives the reason",
					name, value, r.Findings[i].Verdict, r.Findings[i].Detail))
				break
			}
		}
	}
	return claims
}

func TestNeverSilentlyDifferent(t *testing.T) {
	const site = usual + "mynetworks = 10.7.0.0/16\nrelayhost = [out.isp.test]\n"
	for _, c := range []struct{ name, source, missing string }{
		{"a namesake", "smtpd_client_restrictions = check_client_access hash:/etc/mail/access\n-- access --\n# ACCESS(5)", "smtpd_client_restrictions, hash:/etc/mail/access"},
		{"two files of aliases", "mydestination = localhost\nalias_maps = hash:/etc/aliases hash:/etc/postfix/aliases\n-- aliases --\na: b@isp.test", "alias_maps, hash:/etc/aliases"},
		{"empty tables", "relocated_maps = lmdb:/etc/postfix/e\nmime_header_checks = regexp:/etc/postfix/e\nbody_checks = pcre:/etc/postfix/e\n-- e --\n# none", ""},
		{"a table that is missing", "body_checks = pcre:/etc/postfix/e", "body_checks"},
		{"features that are off", "smtpd_sasl_type = dovecot\nlmtp_tcp_port = 2024\npostscreen_greet_action = enforce\nhome_mailbox = Maildir/", ""},
		{"the usual value", "soft_bounce = no\nqueue_run_delay = 5m\nsmtp_line_length_limit = 998", ""},
		{"a limit that changes mail", "smtp_line_length_limit = 200\nheader_size_limit = 100", "smtp_line_length_limit; header_size_limit"},
		{"a limit that only bounds memory", "header_size_limit = 51200", ""},
		{"aliases that only sendmail reaches", "mydestination = localhost\nlocal_recipient_maps = inline:{a=OK}\nalias_maps = hash:/etc/aliases\n-- aliases --\nb: b@isp.test",
			"local_recipient_maps"},
		{"a pattern that makes every domain virtual", "virtual_alias_maps = regexp:{{/.*/ a@isp.test}}", "regexp table, line 1"},
		{"a domain that is renamed twice", "virtual_alias_maps = inline:{@a.test=@b.test, @b.test=@c.test}", "virtual_alias_maps, @a.test"},
		{"only IPv6", "inet_protocols = ipv6", "inet_protocols"},
		{"a source address for IPv6 alone", "smtp_bind_address6 = 2001:db8::1", "smtp_bind_address6"},
		{"subdomains without MTA-STS", "smtp_tls_policy_maps = inline:{.a.test=may} socketmap:inet:127.0.0.1:8461:postfix", "inline table"},
		{"a port in an address", "smtp_bind_address = 0.0.0.0:2525", "smtp_bind_address"},
		{"a name like that of a service", "submission_checks = permit_mynetworks, reject\n-- master.cf --\nsmtp unix - - n - - smtp\n" +
			"submission inet n - n - - smtpd -o smtpd_client_restrictions=$submission_checks", ""},
		{"a key in place of its file", "smtpd_use_tls = yes\ntls_server_sni_maps = inline:{a.test=LS0tLS1CRUdJTg}", "inline"},
		{"two certificates", "smtpd_use_tls = yes\nsmtpd_tls_cert_file = /rsa.pem\nsmtpd_tls_eccert_file = /ec.pem", ""},
		{"a postscreen that tests after the greeting", "postscreen_pipelining_enable = yes\n-- master.cf --\nsmtp unix - - n - - smtp\n" +
			"smtp inet n - n - 1 postscreen\nsmtpd pass - - n - - smtpd", "postscreen_pipelining_enable"},
		{"a service that may hold mail in a trial", "smtpd_client_restrictions = warn_if_reject check_policy_service inet:127.0.0.1:10040", "smtpd_client_restrictions"},
		{"an exception among attachments", "mime_header_checks = regexp:{ {/name=.*safe/ DUNNO} {/name=.*exe/ REJECT} }", "regexp table, line 2"},
		{"an exception for any line", "header_checks = regexp:{ {/friend/ DUNNO} {/^Subject: .*pills/ REJECT} }", "regexp table, line 2"},
		{"an edit of attachments", "header_checks = regexp:{ {/^Content-D/ IGNORE} }", "regexp table, line 1"},
		{"other characters than NUL", "message_strip_characters = \\1", "message_strip_characters"},
		{"no later checks while DNS fails", "smtpd_sender_restrictions = reject_unknown_sender_domain\nunknown_address_tempfail_action = defer", "unknown_address_tempfail_action"},
		{"a temporary refusal", "mydestination = localhost\nunknown_local_recipient_reject_code = 450", "unknown_local_recipient_reject_code"},
		{"only TLS 1.3", "smtp_tls_security_level = encrypt\nsmtp_tls_mandatory_protocols = >=TLSv1.3", "smtp_tls_mandatory_protocols"},
		{"TLS 1.3 forbidden", "smtpd_tls_security_level = may\nsmtpd_tls_protocols = !TLSv1.3", "smtpd_tls_protocols"},
		{"both versions by name", "smtpd_tls_security_level = may\nsmtpd_tls_protocols = TLSv1.2:TLSv1.3", ""},
		{"versions for required TLS", "smtpd_tls_security_level = encrypt\nsmtpd_tls_mandatory_protocols = TLSv1", "smtpd_tls_mandatory_protocols"},
		{"versions that no service uses", "smtpd_tls_security_level = may\nsmtpd_tls_mandatory_protocols = >=TLSv1.3", ""},
		{"versions in a policy", "smtp_tls_policy_maps = inline:{{[out.isp.test]=encrypt protocols=>=TLSv1.3}}", "inline table"},
		{"notices besides bounces", "notify_classes = bounce, policy", "notify_classes, policy"},
		{"another separator at the host's name", "mydestination = localhost\nrecipient_delimiter = -", "recipient_delimiter"},
		{"Postfix's words in Received", "header_checks = regexp:{ {/^Received:.*\\(Postfix\\)/ IGNORE} }", "regexp table, line 1"},
		{"a pipe that needs the client", "default_transport = x\n-- master.cf --\nsmtp inet n - n - - smtpd\n" +
			"x unix - n n - - pipe user=x argv=/x ${client_address}", "service x in master.cf; "},
		{"a pipe that changes line ends", "default_transport = x\n-- master.cf --\nsmtp inet n - n - - smtpd\n" +
			"x unix - n n - - pipe eol=\\r\\n user=x argv=/x", "service x in master.cf; "},
		{"a filter that runs as nobody", "-- master.cf --\nsmtp unix - - n - - smtp\nsmtp inet n - n - - smtpd -o content_filter=x\n" +
			"x unix - n n - - pipe user=nobody argv=/x", "content_filter of service smtp"},
		{"subdomains for a pipe", "relay_domains = a.test\nrelay_transport = x\n-- master.cf --\nsmtp unix - - n - - smtp\nsmtp inet n - n - - smtpd\n" +
			"x unix - n n - - pipe user=x argv=/x", ""},
		{"a mailbox without an owner", "virtual_mailbox_base = /v\nvirtual_mailbox_domains = a.test\nvirtual_mailbox_maps = inline:{a@a.test=a/}", "inline table"},
		{"a fallback that only sendmail reaches", "mydestination = localhost\nfallback_transport = smtp:[a.test]", "fallback_transport"},
		{"a code for a list that is empty", "local_recipient_maps =\nunknown_local_recipient_reject_code = 450", ""},
		{"a verification that accepts all", "smtpd_sender_restrictions = reject_unverified_sender\nunverified_sender_reject_code = 250", "smtpd_sender_restrictions"},
		{"a verification by another route", "smtpd_sender_restrictions = reject_unverified_sender\naddress_verify_relayhost = [a.test]", "address_verify_relayhost"},
		{"an exception for some lines of the body", "body_checks = regexp:{ {/friend/ OK} {/pills/ REJECT} }", "regexp table, line 2"},
		{"an edit of the body", "body_checks = regexp:{ {/secret/ IGNORE} }", "regexp table, line 1"},
		{"relaying by a pattern", "smtpd_relay_restrictions = check_client_access regexp:{{/^10/ OK}} reject_unauth_destination", "smtpd_relay_restrictions"},
		{"an empty table of certificates", "smtpd_client_restrictions = check_ccert_access hash:/etc/postfix/e\n-- e --\n# none", ""},
		{"certificates that count", "smtpd_tls_ask_ccert = yes\nsmtpd_client_restrictions = permit_tls_all_clientcerts", "smtpd_client_restrictions"},
		{"no password mechanism", "smtp_sasl_auth_enable = yes\nsmtp_sasl_mechanism_filter = !plain, !login, static:all", "smtp_sasl_mechanism_filter"},
		{"an optional choice", "transport_maps = regexp:{{/@(a|b)?c\\.test$$/ smtp:[d.test]}}", "regexp table, line 1"},
		{"a command in Dovecot's address", "smtpd_sasl_auth_enable = yes\nsmtpd_sasl_type = dovecot\nsmtpd_sasl_path = inet:a:1 ; /bin/id", "smtpd_sasl_path"},
		{"no DNS and no smart host", "relayhost =\ndisable_dns_lookups = yes", "disable_dns_lookups"},
	} {
		if got := strings.Join(slices.Compact(missing(converted(t, folderOf(t, site+c.source+"\n")))), "; "); !strings.HasPrefix(got, c.missing) || c.missing == "" && got != "" {
			t.Errorf("%s: %q is missing, expected %q", c.name, got, c.missing)
		}
	}
	if _, err := Convert(folderOf(t, site+"myhostname = /etc/mailname\n"), convert.Target{}); err == nil || !strings.Contains(err.Error(), "does not start") {
		t.Errorf("a file in myhostname gives %v", err)
	}
	joined := folderOf(t, site+"smtpd_tls_security_level = encryptmyhostname = gw.firm.test\n")
	if _, err := Convert(joined, convert.Target{}); err == nil || !strings.Contains(err.Error(), "must be one of none, may, encrypt") {
		t.Errorf("two lines that have been joined give %v", err)
	}
}

func TestReportNamesTheDifferencesThatRemain(t *testing.T) {
	for source, want := range map[string]string{
		"inet_protocols = ipv4": "still uses IPv6",
		"-- master.cf --\nsmtp unix - - n - - smtp -o inet_protocols=ipv4":           "still uses IPv6",
		"body_checks = regexp:{{/pills/ REJECT}}":                                    "not mail from sendmail",
		"header_checks = regexp:{{/^Received:/ IGNORE}}":                             "your own mailboxes keep them",
		"smtpd_use_tls = yes\nsmtpd_tls_protocols = TLSv1.2":                         "does not name 1.3",
		"smtp_use_tls = yes\nsmtp_tls_protocols = TLSv1.2":                           "does not name 1.3",
		"smtp_tls_policy_maps = inline:{{a.test=encrypt protocols=TLSv1.2}}":         "also TLS 1.3",
		"smtp_destination_rate_delay = 7s":                                           "rounded down",
		"smtp_tls_security_level = dane\nsmtp_tls_policy_maps = inline:{a.test=may}": "exemptDomains",
	} {
		if r := converted(t, folderOf(t, usual+source+"\n")); missing(r) != nil || !strings.Contains(fmt.Sprint(r.Findings), want) {
			t.Errorf("%q misses %q, or lacks %q:\n%s", source, missing(r), want, r.Report())
		}
	}
}

// The parameter needs a later Postfix than the differential test has.
func TestHiddenClientIsNotClaimed(t *testing.T) {
	r := converted(t, folderOf(t, usual+"smtpd_hide_client_session = yes\n"))
	if !slices.Contains(missing(r), "smtpd_hide_client_session") || !strings.Contains(r.File(), "replace: Received") {
		t.Error(r.File())
	}
}

func TestLongConditionsAreFolded(t *testing.T) {
	r := converted(t, folderOf(t, usual+"smtpd_sender_restrictions = check_sender_access inline:{b.test=REJECT,c.test=REJECT,d.test=REJECT,e.test=REJECT,f.test=REJECT}\n"))
	objects, err := document.DecodeYAML(strings.NewReader(r.File()), "file")
	must(t, err)
	match := func(objects []*directory.Object) string {
		return objects[slices.IndexFunc(objects, func(o *directory.Object) bool { return o.GetMailRule() != nil })].GetMailRule().GetMatch()
	}
	if want := match(r.Objects()); match(objects) != want || len(want) < 200 || regexp.MustCompile(`.{121}`).MatchString(r.File()) {
		t.Errorf("the condition %s is written as:\n%s", want, r.File())
	}
}
