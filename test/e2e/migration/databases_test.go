//go:build integration

package migration

import (
	"path/filepath"
	"regexp"
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
)

// makeSasldb gives the users in /etc/sasl.users to Cyrus SASL.
func makeSasldb(t *testing.T) {
	harness.Command(t, "", "sh", "-ec", `rm -f /etc/sasldb2
		while read -r name realm password; do echo "$password" | /usr/sbin/saslpasswd2 -p -c -u "$realm" "$name"; done </etc/sasl.users
		chmod 644 /etc/sasldb2`).OK(t)
}

// startDatabases starts OpenLDAP, fills SQLite, and exports its table as a first conversion advises.
func startDatabases(t *testing.T) {
	harness.Command(t, "", "sh", "-ec", "/usr/sbin/slapadd -f /etc/slapd.conf -l /etc/people.ldif; sqlite3 /etc/aliases.sqlite </etc/aliases.sql").OK(t)
	serve(t, "/run/ldapi", "/usr/sbin/slapd", "-d", "none", "-f", "/etc/slapd.conf", "-h", "ldap://127.0.0.1 ldapi://%2frun%2fldapi")
	first := harness.Ctl(t, "", "convert", "postfix", "/etc/postfix", "--passwords", filepath.Join(t.TempDir(), "passwords"))
	advice := regexp.MustCompile("run `(.*?)` with the query `(.*?)`").FindStringSubmatch(regexp.MustCompile(`\s+`).ReplaceAllString(first.Stderr, " "))
	if first.Code != 6 || advice == nil {
		t.Fatalf("the converter ended with %d, and names no export:\n%s", first.Code, first.Stderr)
	}
	harness.Command(t, advice[2], "sh", "-c", advice[1]).OK(t)
}
