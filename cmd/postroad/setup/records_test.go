package setup

import (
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
		{"relay", TypeRelay, "", published{}, 0, 0, "Only your own network"},
	} {
		var out strings.Builder
		a := Answers{Domain: "example.com", Hostname: "mail.example.com", Type: c.kind, SmartHost: c.smartHost}
		err := a.printRecords(&out, nil, nil, c.has)
		if got := out.String(); err != nil || strings.Count(got, "v=spf1") != c.spf || strings.Count(got, "v=DMARC1") != c.dmarc || !strings.Contains(got, c.note) {
			t.Errorf("%s: %v\n%s", c.name, err, got)
		}
	}
}
