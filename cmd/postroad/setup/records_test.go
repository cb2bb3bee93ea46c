package setup

import (
	"net/netip"
	"strings"
	"testing"
)

// A record that the domain already has is never printed with other content.
func TestRecordsLeaveAnExistingMailSystemAlone(t *testing.T) {
	for _, c := range []struct {
		name, kind, smartHost string
		has                   published
		spf, dmarc            int
		note                  string
	}{
		{"new domain", TypeInternet, "", published{}, 1, 1, "PTR"},
		{"domain with records", TypeInternet, "", published{spf: true, dmarc: true}, 0, 0, "one SPF record"},
		{"mail elsewhere", TypeInternet, "", published{otherMX: true}, 0, 1, "MX record last"},
		{"mail elsewhere, and a smart host", TypeInternet, "out.example.net", published{otherMX: true}, 1, 1, "include:"},
	} {
		var out strings.Builder
		a := Answers{Domain: "example.com", Hostname: "mail.example.com", Type: c.kind, SmartHost: c.smartHost}
		err := a.printRecords(&out, nil, nil, nil, c.has)
		if got := out.String(); err != nil || strings.Count(got, "v=spf1") != c.spf || strings.Count(got, "v=DMARC1") != c.dmarc || !strings.Contains(got, c.note) {
			t.Errorf("%s: %v\n%s", c.name, err, got)
		}
	}
}

// The address of a container bridge or a VPN is no guess for the A record while the default route leaves from another.
func TestLikeliestAddress(t *testing.T) {
	for _, c := range []struct{ name, all, routed, want string }{
		{"a bridge comes first", "172.17.0.1 10.0.0.5", "10.0.0.5", "10.0.0.5"},
		{"a VPN in the range of carrier-grade NAT", "10.0.0.5 100.101.1.2", "10.0.0.5", "10.0.0.5"},
		{"two public addresses", "192.0.2.1 198.51.100.1", "198.51.100.1", "198.51.100.1"},
		{"a public address beside the default route", "10.0.0.5 192.0.2.1", "10.0.0.5", "192.0.2.1"},
		{"IPv4 before IPv6", "2001:db8::1 10.0.0.5", "10.0.0.5", "10.0.0.5"},
		{"no default route", "10.0.0.5 10.0.1.5", "", "10.0.0.5"},
		{"IPv6 only", "fd00::1 2001:db8::1", "", "2001:db8::1"},
		{"no address", "", "", ""},
	} {
		routed, _ := netip.ParseAddr(c.routed)
		if got := likeliest(addressesOf(c.all), routed); got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

func TestGuessedAddressNamesTheOthers(t *testing.T) {
	a := Answers{Domain: "example.com", Hostname: "mail.example.com", Type: TypeInternet}
	for others, want := range map[string]bool{"": false, "10.0.1.5 172.17.0.1": true} {
		var out strings.Builder
		err := a.printRecords(&out, addressesOf("10.0.0.5"), addressesOf(others), nil, published{})
		if err != nil || strings.Contains(out.String(), "also has") != want || want && !strings.Contains(out.String(), "10.0.1.5, 172.17.0.1") {
			t.Errorf("others %q: %v\n%s", others, err, &out)
		}
	}
}

func addressesOf(text string) (list []netip.Addr) {
	for _, word := range strings.Fields(text) {
		list = append(list, netip.MustParseAddr(word))
	}
	return list
}
