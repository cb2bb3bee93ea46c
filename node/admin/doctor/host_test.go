package doctor

import (
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/node/admin/verify"
	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
)

func TestClocksNameTheOddNode(t *testing.T) {
	off := func(d time.Duration) Offset { return Offset{d, d + 20*time.Millisecond} }
	sent := time.Unix(1e9, 0)
	for name, c := range map[string]struct {
		others     map[string]Offset
		want, text string
	}{
		"all agree":         {map[string]Offset{"b": off(time.Second), "c": off(-time.Second)}, "", ""},
		"another is behind": {map[string]Offset{"b": off(0), "c": off(-time.Minute)}, "WARN clock-wrong Server/c c", "1m0s behind the clocks of most"},
		"the asked one":     {map[string]Offset{"b": off(-time.Hour), "c": off(-time.Hour)}, "FAIL clock-wrong Server/a a", "1h0m0s ahead of"},
		"a vague measurement hides nothing": {map[string]Offset{"b": off(7 * time.Second), "c": {-time.Second, 9 * time.Second}, "d": off(0)},
			"WARN clock-wrong Server/b b", "7s ahead"},
		"two nodes": {map[string]Offset{"b": off(time.Hour)}, "FAIL clock-wrong Server/b b", "either may be"},
		"slow checks and a slow line": {map[string]Offset{"b": off(0),
			"c": OffsetOf(sent, sent.Add(8*time.Second), sent.Add(18*time.Second), sent.Add(19*time.Second))}, "", ""},
	} {
		c.others["a"] = Offset{}
		found := Clocks("a", c.others)
		if got := foldedLines(found...); got != c.want || got != "" && !strings.Contains(found[0].Text, c.text) {
			t.Errorf("%s: %+v", name, found)
		}
	}
}

func TestCertificateDates(t *testing.T) {
	now := time.Unix(2e9, 0)
	for _, c := range []struct {
		use        string
		life, left time.Duration
		want       string
	}{
		{verify.UseNode, 365 * day, 31 * day, ""},
		{verify.UseNode, 365 * day, 29 * day, "WARN cert-expiring"},
		{verify.UseAuthority, 3650 * day, 89 * day, "WARN cert-expiring"},
		{UsePublic, 90 * day, 29 * day, ""}, // an ACME client renews about now
		{UsePublic, 90 * day, 13 * day, "WARN cert-expiring"},
		{UsePublic, 160 * time.Hour, 3 * day, ""},
		{UsePublic, 160 * time.Hour, day, "WARN cert-expiring"},
		{UsePublic, 90 * day, -time.Second, "FAIL cert-expired"},
		{UsePublic, 90 * day, 91 * day, "FAIL cert-expired"},
	} {
		ends := now.Add(c.left)
		if got := foldedLines(Certificates([]Certificate{{Use: c.use, Begins: ends.Add(-c.life), Ends: ends}}, "", now)...); got != c.want {
			t.Errorf("%+v: %q", c, got)
		}
	}
}

func TestKeyInDebiansClosedFolder(t *testing.T) {
	found := Certificates([]Certificate{{Err: "certificate /a.pem with key /etc/ssl/private/a.key: open /etc/ssl/private/a.key: permission denied"}},
		"postroad", time.Time{})
	if len(found) == 0 || !strings.HasSuffix(found[0].Paste, "usermod -aG ssl-cert postroad && systemctl restart postroad") {
		t.Errorf("the cure does not let the node enter the folder: %+v", found)
	}
}

func TestAdviceForAKeyAgreesWithItsCommand(t *testing.T) {
	for key, wantsOwner := range map[string]bool{"/etc/ssl/private/a.key": false, "/etc/postroad/a.key": true} {
		c := Certificate{Err: "open " + key + ": permission denied", Fix: "give the file the owner root:postroad and the mode 640"}
		f := Certificates([]Certificate{c}, "postroad", time.Time{})[0]
		if strings.Contains(f.Cure, "root:postroad") != wantsOwner || strings.Contains(f.Paste, "ssl-cert") == wantsOwner {
			t.Errorf("%s: %q with the command %q", key, f.Cure, f.Paste)
		}
	}
}

func TestResources(t *testing.T) {
	for _, c := range []struct {
		resource, level string
		full            bool
		want            string
	}{
		{"disk", "normal", false, ""},
		{"disk", "medium", false, "WARN disk-full /d"},
		{"disk", "normal", true, "FAIL disk-full /d"},
		{"inodes", "high", false, "FAIL disk-full /d"},
		{"memory", "normal", true, ""},
		{"messages", "high", false, "FAIL overloaded queues"},
	} {
		if got := foldedLines(Resources("/d", []*nodev1.Pressure{{Resource: c.resource, Level: c.level}}, c.full)...); got != c.want {
			t.Errorf("%+v: %q", c, got)
		}
	}
}

func TestPathsArePastedAsOneWord(t *testing.T) {
	f := MissingFolder("/srv/it's $HOME/x", "postroad")
	if want := `install -d -o postroad -m 711 '/srv/it'\''s $HOME/x'`; f.Paste != want {
		t.Errorf("got %s, want %s", f.Paste, want)
	}
}
