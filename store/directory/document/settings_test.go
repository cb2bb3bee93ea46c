package document

import (
	"slices"
	"testing"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

func TestAListOfBlocksIsShownAsItIsWritten(t *testing.T) {
	settings := SenderSettings()(&directoryv1.VirtualServer{Outbound: &directoryv1.Outbound{
		SourceAddresses: []string{"192.0.2.1", "192.0.2.2"},
		Sites:           []*directoryv1.SiteLimits{{Mx: "mx.example.net", MaxConnections: 10}, {Mx: "*"}},
	}})
	for field, want := range map[string]string{
		"outbound.sites":           `{mx: mx.example.net, maxConnections: 10}, {mx: '*'}`,
		"outbound.sourceAddresses": "192.0.2.1, 192.0.2.2",
	} {
		if got := settings[slices.IndexFunc(settings, func(s Setting) bool { return s.Field == field })].Value; got != want {
			t.Errorf("%s is %s, want %s", field, got, want)
		}
	}
}
