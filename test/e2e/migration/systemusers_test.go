//go:build integration

package migration

import (
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

// The system users share one Recipient. Both servers must accept the same mail, which Postroad gives to root.
func TestSystemUsers(t *testing.T) {
	const joe = "joe@elsewhere.example.test"
	for name, domain := range map[string]string{"host": "before.corp.example.test", "domain": "corp.example.test"} {
		onOwnMachine(t, name, func(t *testing.T) {
			p := start(t, map[string]string{
				"main.cf": "compatibility_level = 3.6\nmyhostname = before.corp.example.test\nmyorigin = " + domain + "\nrecipient_delimiter = +\n" +
					"mydestination = $myhostname, $myorigin, localhost.corp.example.test, localhost\nmynetworks = 127.0.0.0/8\nalias_maps = hash:/etc/aliases\n",
				"aliases":     "postmaster: root\n",
				"/etc/passwd": "ada:x:7001:7001::/home/ada:/bin/sh\n",
			}, 0, nil)
			t.Logf("the file has %d lines", strings.Count(p.file, "\n"))
			if n := strings.Count(p.file, "games"); n != 1 {
				t.Errorf("the file names games %d times", n)
			}
			type mailboxes struct{ old, new string }
			var expected []mailboxes
			for _, client := range []string{"203.0.113.9", "127.0.0.1", "sendmail"} {
				for _, at := range []string{"@" + domain, "@before.corp.example.test", "@localhost"} {
					for local, boxes := range map[string]mailboxes{"games": {"games", "root"}, "Daemon+x": {"daemon", "root"}, "ada+x": {"ada", "ada"},
						"www-data": {"www-data", "www-data"}, "postmaster": {"root", "root"}, "typo": {}, "gamesx": {}} {
						sender := joe
						if client == "sendmail" {
							sender = "root@" + domain
						}
						p.send(probe{25, client, sender, local + at, "Scan", nil})
						expected = append(expected, boxes)
					}
				}
			}
			harness.Eventually(t, time.Minute, p.settled)
			for i, o := range p.sent {
				got := mailboxes{mailboxOf(p.got(p.id("old", i))), mailboxOf(p.got(p.id("new", i)))}
				if got != expected[i] || o.old.code/100 != o.new.code/100 {
					t.Errorf("%v: Postfix answers %d and Postroad %d; the mailboxes are %q, expected %q", o.probe, o.old.code, o.new.code, got, expected[i])
				}
			}
		})
	}
}

// mailboxOf names the files in /var/mail that have a message. Bounces, which repeat the message, do not count.
func mailboxOf(deliveries []delivery) (names string) {
	for _, d := range deliveries {
		if d.Sender != "" {
			file, _, _ := strings.Cut(d.Host, " ")
			names += strings.TrimPrefix(file, "/var/mail/")
		}
	}
	return names
}
