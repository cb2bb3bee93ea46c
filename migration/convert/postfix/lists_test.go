package postfix

import (
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"testing"

	"github.com/postroad/postroad/migration/convert"
)

// convertedHost converts an archive with the given files and users.
func convertedHost(t *testing.T, files map[string]string, users ...user) *convert.Result {
	t.Helper()
	s, err := collectedSource(host{ConfigDirectory: "/etc/postfix", Defaults: defaults, Users: users}, func(name string) ([]byte, error) {
		if text, ok := files[name]; ok {
			return []byte(text), nil
		}
		return nil, fs.ErrNotExist
	})
	must(t, err)
	r, err := s.convert(convert.Target{})
	must(t, err)
	must(t, r.Finish())
	if missing(r) != nil {
		t.Fatal(r.Report())
	}
	return r
}

func TestHostNamesInMynetworks(t *testing.T) {
	const hosts = "10.1.1.1 db.example.test db\n10.1.1.2 other.example.test db.example.test\n10.1.1.2 db.example.test\n"
	for source, want := range map[string]string{
		"mynetworks = 10.0.0.1 App.example.test":                                                             "{networks: [10.0.0.1], domains: [app.example.test]}",
		"mynetworks = inline:{10.0.0.1=OK app.example.test=OK}":                                              "{networks: [10.0.0.1], domains: [app.example.test]}",
		"mynetworks = db.example.test":                                                                       "{networks: [10.1.1.1], domains: [db.example.test]}",
		"mynetworks = 10.0.0.1 .example.test":                                                                "{networks: [10.0.0.1]}",
		"mynetworks = 10.0.0.1 db.example.test\nsmtpd_peername_lookup = no":                                  "{networks: [10.0.0.1]}",
		"mynetworks = app.example.test\nsmtpd_helo_restrictions = permit_mynetworks reject_invalid_hostname": "{match: submitter = stranger, refuse: [invalid-helo]}",
		"mynetworks = app.example.test\nsmtpd_helo_restrictions = reject_invalid_hostname permit_mynetworks": "[{refuse: [invalid-helo]}]",
	} {
		r := convertedHost(t, map[string]string{"/etc/postfix/main.cf": usual + source + "\n", "/etc/hosts": hosts})
		if !strings.Contains(r.File(), want) {
			t.Errorf("%s: expected %s in:\n%s", source, want, r.File())
		}
	}
	r := converted(t, folderOf(t, usual+"mynetworks = app.example.test\nsmtpd_client_restrictions = permit_sasl_authenticated, reject\n"))
	if missing(r) != nil || strings.Contains(r.File(), "domains: [app") {
		t.Errorf("a port for users trusts a host name:\n%s", r.File())
	}
}

func TestDomainsOfSendersInMynetworksDoNotRelay(t *testing.T) {
	const site = usual + "access = hash:/etc/postfix/access\nmynetworks = $access\n"
	const table = "-- access --\n10.0.0.1 OK\nspam.example REJECT\n"
	for _, source := range []string{
		site + "smtpd_sender_restrictions = check_sender_access $access\n" + table,
		site + table + "ada@friend.example OK\n",
	} {
		r := converted(t, folderOf(t, source))
		if !strings.Contains(r.File(), "relay: {networks: [10.0.0.1]}") || !strings.Contains(r.Report(), "The table also lists senders") {
			t.Errorf("%s gives:\n%s%s", source, r.File(), r.Report())
		}
	}
}

func TestSharedNetworksSkipNoOtherList(t *testing.T) {
	r := converted(t, folderOf(t, usual+"mynetworks = 10.0.0.1\n"+
		"smtpd_client_restrictions = check_client_access inline:{198.51.100.7=OK}, reject_unknown_client_hostname\n"+
		"smtpd_helo_restrictions = reject_invalid_helo_hostname\n"+
		"smtpd_sender_restrictions = check_client_access cidr:/etc/postfix/others\n"+
		"-- others --\n198.51.100.7 DUNNO\n0.0.0.0/0 reject_non_fqdn_sender\n::/0 reject_non_fqdn_sender\n"))
	if strings.Contains(r.File(), "action: OK") || !strings.Contains(r.File(), "{refuse: [invalid-helo]}") {
		t.Errorf("198.51.100.7 is spared the check of its HELO:\n%s", r.File())
	}
}

func TestNetworksAreNotRepeated(t *testing.T) {
	const lists = "smtpd_client_restrictions = $first, reject_unknown_client_hostname, reject_rhsbl_client a.example\n" +
		"smtpd_helo_restrictions = $first, reject_invalid_helo_hostname, reject_rhsbl_helo a.example\n" +
		"smtpd_sender_restrictions = $first, reject_non_fqdn_sender, reject_rhsbl_sender a.example, reject_rhsbl_sender b.example\n" +
		"smtpd_recipient_restrictions = $first, reject_unknown_recipient_domain, check_policy_service inet:192.0.2.9:10023\n"
	for _, c := range []struct {
		name, source string
		times        int
	}{
		{"one more client is excepted", "first = permit_mynetworks, check_client_access inline:{198.51.100.7=OK}\n" + lists, 1},
		{"users are excepted only in mynetworks", "smtpd_sasl_auth_enable = yes\nsmtpd_sasl_type = dovecot\nfirst = permit_mynetworks\n" + lists, 2},
		{"header fields are rewritten", "local_header_rewrite_clients = permit_mynetworks\nappend_dot_mydomain = yes\nmasquerade_domains = example.test\n" +
			"canonical_maps = inline:{a@example.test=b@example.test}\n", 1},
	} {
		r := converted(t, folderOf(t, usual+"mynetworks = 127.0.0.0/8 10.1.0.0/16 10.3.0.0/16 172.16.4.0/24\n"+c.source))
		t.Logf("%s: %d lines", c.name, strings.Count(r.File(), "\n"))
		if n := strings.Count(r.File(), "172.16.4.0/24"); n != c.times || missing(r) != nil {
			t.Errorf("%s: the networks are listed %d times, expected %d:\n%s", c.name, n, c.times, r.File())
		}
	}
}

// usersOfDebian are root, two people and 41 other system users.
func usersOfDebian() []user {
	const nologin = "/usr/sbin/nologin"
	users := []user{{Name: "root", Shell: "/bin/bash"}, {Name: "ada", UID: 1000, Shell: "/bin/bash"}, {Name: "kim", UID: 1001, Shell: nologin},
		{Name: "games", UID: 5, Shell: nologin}, {Name: "www-data", UID: 33, Shell: nologin}, {Name: "nobody", UID: 65534, Shell: nologin},
		{Name: "postgres", UID: 110, Shell: "/bin/bash"}}
	for i := range 37 {
		users = append(users, user{Name: fmt.Sprint("service", i), UID: 200 + i, Shell: nologin})
	}
	return users
}

func recipientNames(r *convert.Result) (names []string) {
	for _, o := range r.Objects() {
		if o.GetRecipient() != nil {
			name, _, _ := strings.Cut(o.GetMetadata().GetName(), "@")
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

func TestSystemUsersAreNamedOnce(t *testing.T) {
	const site = usual + "mynetworks = 127.0.0.0/8\nrecipient_delimiter = +\nalias_maps = hash:/etc/aliases\n" +
		"mydestination = $myhostname, $myorigin, localhost.example.test, localhost\n"
	const usualOnes = "ada kim postgres postmaster root system-users www-data"
	for _, c := range []struct {
		name, source, aliases, recipients string
		times                             int
	}{
		{"only the host's names", "", "", usualOnes, 1},
		{"a mail domain", "myorigin = example.test", "", usualOnes, 1},
		{"an alias leads to one", "", "robot: service7", "ada kim postgres postmaster robot root service7 system-users www-data", 1},
		{"copies go to one", "always_bcc = service7", "", "ada kim postgres postmaster root service7 system-users www-data", 1},
		{"the domains differ", "myorigin = example.test\nvirtual_alias_maps = inline:{info@example.test=ada}", "",
			"ada info kim postgres postmaster root system-users www-data", 2},
	} {
		files := map[string]string{"/etc/postfix/main.cf": site + c.source + "\n", "/etc/aliases": "postmaster: root\n" + c.aliases + "\n"}
		r := convertedHost(t, files, usersOfDebian()...)
		t.Logf("%s: %d lines", c.name, strings.Count(r.File(), "\n"))
		if !strings.Contains(strings.Join(r.Differences, " "), "now goes to root") {
			t.Errorf("%s: the report does not say where the mail goes:\n%s", c.name, r.Report())
		}
		if got := strings.Join(recipientNames(r), " "); got != c.recipients || strings.Count(r.File(), "service36") != c.times {
			t.Errorf("%s: the recipients are %s in:\n%s", c.name, got, r.File())
		}
	}
	for _, source := range []string{"smtpd_reject_unlisted_sender = yes", "mailbox_command = procmail"} {
		r := convertedHost(t, map[string]string{"/etc/postfix/main.cf": site + source + "\n", "/etc/aliases": ""}, usersOfDebian()...)
		if !slices.Contains(recipientNames(r), "service36") {
			t.Errorf("%s: a system user has lost its Recipient:\n%s", source, r.File())
		}
	}
}
