package postfix

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"

	"github.com/postroad/postroad/migration/convert"
	"github.com/postroad/postroad/store/directory/document"
)

var update = flag.Bool("update", false, "write the golden files anew")

const usual = "compatibility_level = 3.6\nmyhostname = relay.example.test\nmydestination =\n"

// folderOf writes main.cf, and after each line "-- NAME --" another file.
func folderOf(t testing.TB, text string) string {
	t.Helper()
	folder := t.TempDir()
	name := "main.cf"
	files := map[string]string{}
	for line := range strings.Lines(text) {
		if words := strings.Fields(line); len(words) == 3 && words[0] == "--" && words[2] == "--" && !strings.ContainsAny(words[1], "/\x00") && len(words[1]) < 50 && words[1][0] != '.' {
			name = words[1]
		} else {
			files[name] += line
		}
	}
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(folder, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return folder
}

func converted(t *testing.T, path string) *convert.Result {
	t.Helper()
	r, err := Convert(path, convert.Target{})
	if err == nil {
		err = r.Finish()
	}
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func missing(r *convert.Result) (settings []string) {
	for _, f := range r.Findings {
		if f.Verdict == convert.NotPossible {
			settings = append(settings, f.Setting)
		}
	}
	return settings
}

func TestSamples(t *testing.T) {
	for _, name := range []string{"provider", "by-sender"} {
		r := converted(t, filepath.Join("testdata", name))
		got := r.File() + "\n" + r.Report()
		golden := filepath.Join("testdata", name+".golden")
		if *update {
			if err := os.WriteFile(golden, []byte(got), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		if want, err := os.ReadFile(golden); err != nil || got != string(want) {
			t.Errorf("%s differs from %s (%v):\n%s", name, golden, err, got)
		}
		if strings.Contains(got, "invented") || len(r.Passwords) == 0 || !strings.HasPrefix(r.Passwords[0].Text, "invented") {
			t.Errorf("%s: the passwords are in the output, or not in their files", name)
		}
	}
}

func TestFilesAsPeopleSaveThem(t *testing.T) {
	crlf := func(b []byte) []byte { return bytes.ReplaceAll(b, []byte("\n"), []byte("\r\n")) }
	utf16 := func(order unicode.Endianness, mark unicode.BOMPolicy) func([]byte) []byte {
		return func(b []byte) []byte {
			b, _ = unicode.UTF16(order, mark).NewEncoder().Bytes(crlf(b))
			return b
		}
	}
	for name, save := range map[string]func([]byte) []byte{
		"CRLF":               crlf,
		"byte-order mark":    func(b []byte) []byte { return append([]byte("\uFEFF"), b...) },
		"UTF-16":             utf16(unicode.LittleEndian, unicode.UseBOM),
		"UTF-16, big-endian": utf16(unicode.BigEndian, unicode.UseBOM),
		"Latin-1 comment":    func(b []byte) []byte { return append(b, "# ge\xe4ndert\n"...) },
		"no last line end":   bytes.TrimSpace,
		"trailing blanks":    func(b []byte) []byte { return bytes.ReplaceAll(b, []byte("\n"), []byte(" \t\n")) },
	} {
		for _, sample := range []string{"testdata/provider", "testdata/by-sender"} {
			folder := t.TempDir()
			files, _ := filepath.Glob(sample + "/*")
			for _, file := range files {
				text, err := os.ReadFile(file)
				if err = errors.Join(err, os.WriteFile(filepath.Join(folder, filepath.Base(file)), save(text), 0o600)); err != nil {
					t.Fatal(err)
				}
			}
			if got, want := converted(t, folder), converted(t, sample); got.File() != want.File() || !slices.Equal(got.Passwords, want.Passwords) {
				t.Errorf("%s, %s:\n%s", sample, name, got.File())
			}
		}
	}
}

func TestWhoMayRelay(t *testing.T) {
	const open = "open relay"
	const sharedAccess = "-- access --\n10.0.0.1 REJECT\n10.9 OK\nspam@example.net REJECT\nsales@ REJECT\n<> REJECT\nfriend@example.net OK"
	for _, c := range []struct{ name, source, networks, missing string }{
		{"the first match counts", "mynetworks = 10.0.0.1, !10.0.0.0/25, 10.0.0.0/24, !10.0.0.200", "10.0.0.1 10.0.0.128/25", ""},
		{"a file and a table", "mynetworks = !/etc/postfix/not, cidr:/etc/postfix/nets\n-- not --\n10.1.0.0/17 # guests\n-- nets --\n10.1.0.0/16 OK", "10.1.128.0/17", ""},
		{"an exclusion that is missing", "mynetworks = 10.0.0.1 !/etc/postfix/not 10.1.0.0/16", "10.0.0.1", "mynetworks, /etc/postfix/not"},
		{"an exclusion by name", "mynetworks = !bad.example.test 10.1.0.0/16", "", "mynetworks, bad.example.test"},
		{"host bits", "mynetworks = 10.0.0.1 10.1.2.3/16 10.2.0.0/16", "10.0.0.1", "mynetworks, 10.1.2.3/16"},
		{"networks in a hash table", "mynetworks = hash:/etc/postfix/nets\n-- nets --\n10.1.0.0/16 OK\n10.0.0.1 OK", "10.0.0.1", ""},
		{"mapped addresses", "mynetworks = [::ffff:10.0.0.0]/104 [2001:db8::]/32", "2001:db8::/32", ""},
		{"IPv4 only", "inet_protocols = ipv4\nmynetworks = 10.0.0.1 [2001:db8::]/32", "10.0.0.1", ""},
		{"style host", "", "127.0.0.1 ::1", ""},
		{"style subnet", "compatibility_level = 0", "127.0.0.0/8 ::1", "mynetworks_style (default)"},
		{"a refusal comes first", "mynetworks = 10.0.0.0/24\nsmtpd_client_restrictions = check_client_access cidr:{ {10.0.0.0/25 REJECT} }", "10.0.0.128/25", ""},
		{"OK ends only its own list", "mynetworks = 10.0.0.1\nsmtpd_client_restrictions = check_client_access inline:{10.9=OK}", "10.0.0.1", ""},
		{"OK before the relay check", "smtpd_relay_restrictions = check_client_access inline:{10.9=OK}, reject_unauth_destination", "10.9.0.0/16", ""},
		{"both lists count", "mynetworks = 10.0.0.1\nsmtpd_recipient_restrictions = reject_unauth_destination, permit_mynetworks", "", ""},
		{"a class", "smtpd_restriction_classes = ours\nours = permit\nsmtpd_relay_restrictions = check_client_access inline:{10.9=ours}, reject", "10.9.0.0/16", ""},
		{"a policy service comes first", "mynetworks = 10.0.0.1\nsmtpd_client_restrictions = check_policy_service inet:127.0.0.1:10023", "10.0.0.1", ""},
		{"a name before the relay check", "smtpd_relay_restrictions = check_client_access inline:{example.net=OK}, reject_unauth_destination", "", "smtpd_relay_restrictions, inline table"},
		{"a HELO name that anybody can claim", "smtpd_relay_restrictions = check_helo_access inline:{example.net=OK}, reject_unauth_destination", open, ""},
		{"a database of clients", "mynetworks = 10.0.0.1\nsmtpd_client_restrictions = check_client_access mysql:/etc/postfix/c.cf", "", "smtpd_client_restrictions, mysql:/etc/postfix/c.cf"},
		{"listed senders only", "mynetworks = 10.0.0.1\nsmtpd_sender_restrictions = check_sender_access inline:{example.test=OK}, reject", "10.0.0.1", ""},
		{"listed recipients from anybody", "mynetworks = 10.0.0.1\nsmtpd_relay_restrictions = permit_mynetworks, check_recipient_access inline:{example.net=OK}, reject", "10.0.0.1", "smtpd_relay_restrictions, inline table"},
		{"one table for clients and senders", "mynetworks = 10.0.0.0/31\nsmtpd_client_restrictions = check_client_access hash:/etc/postfix/access\n" +
			"smtpd_sender_restrictions = check_sender_access hash:/etc/postfix/access\n" + sharedAccess, "10.0.0.0", ""},
		{"that table before the relay check", "smtpd_relay_restrictions = check_client_access hash:/etc/postfix/access, " +
			"check_sender_access hash:/etc/postfix/access, reject_unauth_destination\n" + sharedAccess, open, ""},
		{"only its clients before the relay check", "smtpd_relay_restrictions = check_client_access hash:/etc/postfix/access, reject_unauth_destination\n" +
			"smtpd_sender_restrictions = check_sender_access hash:/etc/postfix/access\n" + sharedAccess, "10.9.0.0/16", ""},
		{"only the host can connect", "inet_interfaces = loopback-only\nmynetworks = 0.0.0.0/0", "127.0.0.0/8", ""},
		{"all addresses", "mynetworks = 0.0.0.0/0", open, ""},
		{"all addresses in halves", "mynetworks = 0.0.0.0/1 128.0.0.0/1", open, ""},
		{"all of IPv6", "mynetworks = [::]/0", open, ""},
		{"a static table", "mynetworks = static:all", open, ""},
		{"all domains", "relay_domains = static:all", open, ""},
		{"permit", "smtpd_relay_restrictions = permit, reject", open, ""},
		{"no restrictions", "smtpd_relay_restrictions =", open, ""},
		{"a sender that anybody can claim", "smtpd_relay_restrictions = check_sender_access inline:{example.test=OK}, reject_unauth_destination", open, ""},
		{"one service", "-- master.cf --\nsmtp inet n - n - - smtpd\n2525 inet n - n - - smtpd -o mynetworks=0.0.0.0/0", open, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			folder := folderOf(t, usual+c.source+"\n")
			if c.networks == open {
				if _, err := Convert(folder, convert.Target{}); !errors.As(err, new(*convert.OpenRelayError)) {
					t.Fatalf("the error is %v", err)
				}
				return
			}
			r := converted(t, folder)
			if got := strings.Join(r.Objects()[2].GetVirtualServer().GetRelay().GetNetworks(), " "); got != c.networks {
				t.Errorf("%q may relay, expected %q", got, c.networks)
			}
			if got := strings.Join(slices.Compact(missing(r)), "; "); got != c.missing {
				t.Errorf("%q is missing, expected %q", got, c.missing)
			}
		})
	}
}

// These settings are not among those that test/e2e/migration tries with a real Postfix.
func TestSettings(t *testing.T) {
	const login = "smtp_sasl_auth_enable = yes\n"
	for _, c := range []struct{ name, source, want, missing string }{
		{"defaults", "", "maxMessageSize: 10000KiB", ""},
		{"short lifetime", "maximal_queue_lifetime = 5m\ndelay_warning_time = 1", "retry: {first: 5m, delayNotice: 1h, expiration: 5m}", ""},
		{"MX name with a port", "relayhost = example.net:587", "outbound: {port: 587, mtaSts: false}", ""},
		{"MX name with a port, and LMTP", "relayhost = example.net:587\ntransport_maps = inline:{example.org=lmtp:[192.0.2.1]}", "outbound: {port: 587, mtaSts: false}", ""},
		{"MX names with two ports", "relayhost = example.net:587\ntransport_maps = inline:{example.org=smtp:}", "'[example.net]:587'", "relayhost, example.net:587"},
		{"several hosts", "relayhost = [a.example.net], [2001:db8::1]:smtp\nsmtp_fallback_relay = 192.0.2.1", "['[a.example.net]', '[2001:db8::1]', '[192.0.2.1]']", ""},
		{"static password", "relayhost = [example.net]\n" + login + "smtp_sasl_password_maps = static:me:invented$$1", "user: me", ""},
		{"a password for any certificate", "relayhost = [example.net]\n" + login + "smtp_sasl_password_maps = static:me:invented", "tls: opportunistic", ""},
		{"a password for a verified host", "relayhost = [example.net]\nsmtp_tls_security_level = verify\n" + login + "smtp_sasl_password_maps = static:me:invented",
			"tls: verified", ""},
		{"no MTA-STS", "", "outbound: {mtaSts: false}", ""},
		{"an MTA-STS resolver", "smtp_tls_policy_maps = socketmap:inet:127.0.0.1:8461:postfix", "outbound: {mtaSts: true}", ""},
		{"password for an MX host", login + "smtp_sasl_password_maps = inline:{mx.example.net=me:invented}", "", "inline table, entry 1"},
		{"TLS by domain", "smtp_tls_policy_maps = inline:{.bank.example=secure}", "tls: verified\n  certificateNames: [nexthop, dot-nexthop]", ""},
		{"fingerprint", "smtp_tls_security_level = fingerprint", "tls: verified", "smtp_tls_security_level"},
		{"client certificate", "relayhost = [example.net]\nsmtp_tls_cert_file = /etc/c.pem", "tls: opportunistic", ""},
		{"simple patterns", "transport_maps = pcre:{ {/@example\\.org$$/ :[a.example]} {/^x.*y/ :[b.example]} {/./ :[c.example]} }", "addressSpaces: [example.org]", "pcre table, line 2; pcre table, line 3 and all later lines"},
		{"a pipe without a user", "transport_maps = inline:{fax.example=fax:}\n-- master.cf --\nsmtp unix - - n - - smtp\nfax unix - n n - - pipe argv=/bin/fax -o x", "state: stopped", "service fax in master.cf; transport_maps, fax.example"},
		{"look-ahead", "sender_canonical_maps = pcre:/etc/postfix/c\n-- c --\n/^a@/ b@example.net\n/^(?!c)/ d@example.net\n/./ e@example.net", "[{pattern: ^a@, to: b@example.net}]", "pcre:/etc/postfix/c, line 2; pcre:/etc/postfix/c, line 3 and all later lines"},
		{"a file among the targets", "mydestination = localhost\n-- aliases --\nticket: a@example.net, \"|/bin/rt x\", /var/log/x\nroot: Ada <a@example.net>", "root@localhost", "hash:/etc/aliases, line 1"},
		{"a user's mailbox", "mydestination = $myhostname\n-- aliases --\nroot: ada", "mailbox: {homeServer: relay}", ""},
		{"a loop of aliases", "virtual_alias_maps = inline:{ {a@x.example=b@x.example c@x.example} {b@x.example=a@x.example d@x.example} }", "submitter = stranger and (recipient = ", "virtual_alias_maps, b@x.example"},
		{"attachments", "header_checks = regexp:{ {/^Content-Type:.*exe/ REJECT} {/viagra/ REJECT} {/^Subject:.*x/ HOLD} }", `mime-header =~ "viagra"`, ""},
		{"copies", "always_bcc = archive@example.net\nsender_bcc_maps = inline:{@example.test=boss@example.net}", "match: sender ~ *@example.test", ""},
		{"rate limit", "smtpd_client_message_rate_limit = 30\nmynetworks = 10.0.0.1", "messages: 30", ""},
		{"defects in a row", "smtpd_helo_restrictions = permit_mynetworks reject_invalid_hostname\nsmtpd_sender_restrictions = permit_mynetworks reject_unknown_sender_domain",
			"{match: submitter = stranger, refuse: [invalid-helo, unknown-sender-domain]}", ""},
		{"a class with many exceptions", "smtpd_restriction_classes = few\nfew = check_recipient_access inline:{one.example=OK two.example=OK three.example=OK}, reject\n" +
			"smtpd_sender_restrictions = check_sender_access inline:{intern@example.test=few}", "{match: sender = intern@example.test, list: sender, action: REJECT}", ""},
		{"a spawned policy service", "smtpd_recipient_restrictions = check_policy_service unix:private/spf\n-- master.cf --\nsmtp inet n - n - - smtpd\nsmtp unix - - n - - smtp\n" +
			"spf unix - n n - 0 spawn user=nobody argv=/usr/bin/policyd-spf", "unix:/run/policy-spf.sock", ""},
		{"a policy service on the host", "smtpd_recipient_restrictions = check_policy_service inet:127.0.0.1:10023", "inet:127.0.0.1:10023 must run on relay", ""},
		{"Debian's certificate", "smtpd_tls_security_level = encrypt\nsmtpd_tls_cert_file = " + snakeOil + "\nsmtpd_tls_key_file = /etc/ssl/private/ssl-cert-snakeoil.key",
			"tls: {required: true}", ""},
		{"answers of a block list", "smtpd_client_restrictions = reject_rbl_client bl.example=127.0.0.[2..3;9]", "codes: [127.0.0.2/31, 127.0.0.9]", ""},
		{"submission", "smtpd_tls_cert_file = /etc/c.pem\n-- master.cf --\nsmtp unix - - n - - smtp\nsubmission inet n - n - - smtpd\n -o smtpd_tls_security_level=encrypt -o smtpd_sasl_auth_enable=yes\n -o { smtpd_client_restrictions = permit_sasl_authenticated, reject }",
			"and submitter = stranger", "smtpd_sasl_auth_enable of service submission in master.cf"},
		{"unknown names", "hosts = [example.net]\nrelayhost = $hosts\nrelay_host = x\ncontent_filter = scan:[127.0.0.1]:10024", "'[example.net]'", "content_filter; relay_host"},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := converted(t, folderOf(t, usual+c.source+"\n"))
			if !strings.Contains(r.File(), c.want) || strings.Contains(r.File()+r.Report(), "invented") {
				t.Errorf("the file lacks %q, or has a password:\n%s", c.want, r.File())
			}
			if got := strings.Join(missing(r), "; "); got != c.missing {
				t.Errorf("%q is missing, expected %q", got, c.missing)
			}
		})
	}
}

func TestBadInput(t *testing.T) {
	for source, want := range map[string]string{
		"-- other --\nx":                            "has no main.cf",
		"a\x00=\x00b\x00":                           "UTF-16 without a byte-order mark; save it as UTF-8",
		"# nothing":                                 "sets no parameter",
		usual + "secret words":                      "line 4 is neither NAME = VALUE nor a service",
		usual + "relayhost = \xff":                  "line 4 is neither UTF-8 nor UTF-16",
		usual + "relayhost = $a\na = $relayhost":    "relayhost: its $name references form a loop",
		usual + "relayhost = ${a":                   "is not closed",
		usual + "message_size_limit = 10M":          `message_size_limit is "10M", must be a number`,
		usual + "smtp/inet/mynetworks = 10.0.0.0/8": "put the output of postconf -M before",
		usual + "smtpd_restriction_classes = a\na = a\nsmtpd_client_restrictions = a": "form a loop",
	} {
		if _, err := Convert(folderOf(t, source), convert.Target{}); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%q: the error is %v, expected %q", source, err, want)
		}
	}
}

// A copy of another host's folder must not be mixed with the files of this host.
func TestTablesOutsideTheFolder(t *testing.T) {
	root := folderOf(t, "-- aliases --\nroot: outside@example.net\n")
	for _, folder := range []string{"postfix", "copy"} {
		main := usual + "mydestination = localhost\nconfig_directory = " + root + "/postfix\nalias_maps = hash:" + root + "/aliases\n"
		if err := os.Rename(folderOf(t, main), filepath.Join(root, folder)); err != nil {
			t.Fatal(err)
		}
		if read := strings.Contains(converted(t, filepath.Join(root, folder)).File(), "outside@"); read != (folder == "postfix") {
			t.Errorf("%s: the file outside was read: %v", folder, read)
		}
	}
}

func TestLongTables(t *testing.T) {
	const n = 3000
	var text strings.Builder
	text.WriteString(usual + "relay_domains = example.test\nrelay_recipient_maps = hash:/etc/postfix/users\ntransport_maps = hash:/etc/postfix/ways\n" +
		"smtpd_client_restrictions = check_client_access cidr:/etc/postfix/clients, check_sender_access hash:/etc/postfix/senders\n")
	for name, format := range map[string]string{"users": "u%d.%d@example.test OK", "ways": "d%d.%d.example :[192.0.2.1]", "clients": "10.%d.%d.1 REJECT", "senders": "s%d.%d.example REJECT"} {
		text.WriteString("-- " + name + " --\n")
		for i := range n {
			fmt.Fprintf(&text, format+"\n", i/250, i%250)
		}
	}
	r := converted(t, folderOf(t, text.String()))
	if file := r.File(); len(missing(r)) > 0 || strings.Count(file, "client = ") != n || strings.Count(file, "sender ~ ") != 2*n || len(r.Items) > n+n/20 {
		t.Errorf("%d objects; missing: %q", len(r.Items), missing(r))
	}
}

// Whatever the source is, the file can be read again, and every parameter has a finding.
func FuzzConvert(f *testing.F) {
	for _, sample := range []string{"provider", "by-sender"} {
		files, _ := filepath.Glob("testdata/" + sample + "/*")
		var all []byte
		for _, file := range files {
			text, _ := os.ReadFile(file)
			all = fmt.Appendf(all, "-- %s --\n%s", filepath.Base(file), text)
		}
		f.Add(string(all))
	}
	f.Add(usual + "header_checks = pcre:/t\ncanonical_maps = regexp:/t\nvirtual_alias_maps = hash:/t\nalias_maps = hash:/t\nmynetworks = cidr:/t\ntransport_maps = hash:/t\n" +
		"smtpd_client_restrictions = hash:/t check_sender_access regexp:/t\n-- t --\nif !/a/\n/^(To):(.*)/i REPLACE $1:$2\nendif\n@a.example b, c\n10.1 OK\n")
	f.Fuzz(func(t *testing.T, text string) {
		folder := folderOf(t, text)
		r, err := Convert(folder, convert.Target{})
		if err != nil || r.Finish() != nil {
			return
		}
		if objects, err := document.DecodeYAML(strings.NewReader(r.File()), "file"); err != nil || len(objects) != len(r.Items) {
			t.Fatalf("%v:\n%s", err, r.File())
		}
		s, _ := readSource(folder)
		for name := range s.main {
			if !slices.ContainsFunc(r.Findings, func(f convert.Finding) bool { return strings.HasPrefix(f.Setting, name) }) {
				t.Errorf("%s has no finding", name)
			}
		}
	})
}

func FuzzTable(f *testing.F) {
	f.Add("if /a/\n/^(To):[\\w]\\<(.*)/i REPLACE $1:$(2)\nendif\n!10.0.0.0/8 OK\n a: b\n")
	f.Fuzz(func(t *testing.T, text string) {
		for _, spec := range []string{"hash:t", "regexp:t", "pcre:t", "cidr:t", "inline:" + text} {
			table, _ := parseTable(spec, false, func(string) ([]byte, error) { return []byte(text), nil })
			for _, e := range table.entries {
				if h, ok := parseHeaderCheck(e); ok && e.err == nil {
					h.newLine(e.value, h.names[0])
				}
				if table.form == indexed && e.err == nil && table.index[e.key] != e {
					t.Errorf("%s: the key %q does not find its entry", spec, e.key)
				}
			}
		}
	})
}
