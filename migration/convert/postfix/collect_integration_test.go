//go:build integration

package postfix

import (
	"errors"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/migration/convert"
)

// The host has two tables of one name, a table that only another one names, and one whose text is lost.
func TestArchive(t *testing.T) {
	other := folderOf(t, "-- access --\n10.7.200 REJECT\n-- inner --\n10.7.201 REJECT\n-- lost --\n10.7.202 REJECT\n")
	etc := folderOf(t, usual+"mynetworks = 10.7.200.0/22\nsmtpd_client_restrictions = check_client_access hash:"+other+"/access, "+
		"check_client_access hash:"+other+"/lost, check_client_access hash:$config_directory/access\n"+
		"-- master.cf --\n"+standardServices+"-- access --\n10.7 check_client_access texthash:"+other+"/inner\n")
	must(t, os.Chtimes(filepath.Join(etc, "main.cf"), time.Time{}, time.Now().Add(-time.Hour)))
	must(t, exec.Command("/usr/sbin/postmap", "-c", etc, other+"/lost").Run())
	must(t, os.Remove(other+"/lost"))
	a, err := Collect(t.Context(), etc)
	must(t, err)
	file, err := a.Bytes()
	must(t, err)
	must(t, os.RemoveAll(other))
	must(t, os.RemoveAll(etc))
	archive := filepath.Join(t.TempDir(), "old.tar.gz")
	unpacked := t.TempDir()
	must(t, os.WriteFile(archive, file, 0o600))
	must(t, exec.Command("tar", "-C", unpacked, "-xf", archive).Run())
	for _, source := range []string{archive, unpacked} {
		r := converted(t, source)
		if got := r.Objects()[2].GetVirtualServer().GetRelay().GetNetworks(); !slices.Equal(got, []string{"10.7.203.0/24"}) || missing(r) != nil {
			t.Errorf("%s: %q may relay, and %q is missing", source, got, missing(r))
		}
	}
	if !slices.ContainsFunc(a.host.Users, func(u user) bool { return u.Name == "root" }) || a.host.Version == "" {
		t.Errorf("the host has the version %q and the users %v", a.host.Version, a.host.Users)
	}
	must(t, os.WriteFile(archive, file[:len(file)-4], 0o600))
	if _, err := Convert(archive, convert.Target{}); err == nil || !strings.Contains(err.Error(), "no whole archive") {
		t.Errorf("an archive without its end gives %v", err)
	}
}

// The name of the table "v" begins that of the aliases, and the database of SNI has the key itself.
func TestDumpsOfStaleTables(t *testing.T) {
	etc := folderOf(t, usual+"alias_maps = hash:$config_directory/valiases\nvirtual_alias_maps = hash:$config_directory/v\n"+
		"tls_server_sni_maps = hash:$config_directory/sni\n-- master.cf --\n"+standardServices+"-- v --\na@x.test b@y.test\n-- key --\nsecret\n")
	must(t, os.Chtimes(filepath.Join(etc, "main.cf"), time.Time{}, time.Now().Add(-time.Hour)))
	must(t, os.WriteFile(etc+"/sni", []byte("x.test "+etc+"/key\n"), 0o600))
	must(t, exec.Command("/usr/sbin/postmap", "-c", etc, etc+"/v").Run())
	must(t, exec.Command("/usr/sbin/postmap", "-c", etc, "-F", etc+"/sni").Run())
	must(t, errors.Join(os.Remove(etc+"/v"), os.Remove(etc+"/sni")))
	a, err := Collect(t.Context(), etc)
	must(t, err)
	if want := map[string]string{"hash:" + etc + "/v": "a@x.test\tb@y.test\n"}; !maps.Equal(a.host.Tables, want) {
		t.Errorf("got %q, want %q", a.host.Tables, want)
	}
}

// Debian's package writes these lines below main.cf.debian, for an "Internet Site" and for a "Satellite system".
func TestDebiansDefaults(t *testing.T) {
	text := ""
	for _, part := range []string{"debian", "tls"} {
		file, err := os.ReadFile("/usr/share/postfix/main.cf." + part)
		must(t, err)
		text += string(file)
	}
	master, err := os.ReadFile("/usr/share/postfix/master.cf.dist")
	must(t, err)
	text += "\nsmtpd_relay_restrictions = permit_mynetworks permit_sasl_authenticated defer_unauth_destination\nmyhostname = host.example.test\n" +
		"alias_maps = hash:/etc/aliases\nalias_database = hash:/etc/aliases\nmynetworks = 127.0.0.0/8 [::ffff:127.0.0.0]/104 [::1]/128\n" +
		"mydestination = $myhostname, host.example.test, localhost.example.test, , localhost\nmailbox_size_limit = 0\nrecipient_delimiter = +\ninet_protocols = all\n"
	for _, kind := range []string{"relayhost =\ninet_interfaces = all\n", "relayhost = smtp.example.test\ninet_interfaces = loopback-only\n"} {
		etc := folderOf(t, text+kind+"-- master.cf --\n"+string(master))
		must(t, os.Chtimes(filepath.Join(etc, "main.cf"), time.Time{}, time.Now().Add(-time.Hour)))
		a, err := Collect(t.Context(), etc)
		must(t, err)
		file, err := a.Bytes()
		must(t, err)
		must(t, os.WriteFile(etc+"/old.tar.gz", file, 0o600))
		if r := converted(t, etc+"/old.tar.gz"); missing(r) != nil || !strings.Contains(r.File(), "[root@host.example.test, ") || len(r.Steps) != 2 {
			t.Errorf("%q is missing in:\n%s", missing(r), r.File())
		}
	}
}
