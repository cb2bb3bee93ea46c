package doctor

import (
	"strings"
	"testing"
	"time"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

func TestIssuerFindings(t *testing.T) {
	now := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	far, near := now.Add(91*day).UnixMilli(), now.Add(89*day).UnixMilli()
	for want, r := range map[string]*directoryv1.Renewal{
		"": {Issuer: "a", IssuerExpiresUnixMs: far},
		"no-issuer: The organisation has no issuer":       {},
		"no-issuer: The host authority was revoked":       {SignedBy: "key"},
		"no-issuer: The issuer b is no longer a Server":   {Issuer: "b", IssuerExpiresUnixMs: far},
		"cert-expiring: The host authority expires on":    {Issuer: "a", IssuerExpiresUnixMs: near},
		"issuer-broken: No certificate is renewed":        {Issuer: "a", IssuerExpiresUnixMs: far, IssuerFault: "no key"},
		"renewal-overdue: The certificate is due for ren": {Issuer: "a", IssuerExpiresUnixMs: far, Fault: "connection refused"},
	} {
		node := &nodev1.StatusResponse{Name: "a", Renewal: r}
		facts := ClusterFacts{Asked: "a", Nodes: []*nodev1.StatusResponse{node},
			Map: &topologyv1.ShowResponse{Groups: []*topologyv1.Group{{Servers: []*topologyv1.Server{{Name: "a", SmtpAddress: "10.0.0.1:25"}}}}}}
		var got []string
		for _, f := range append(facts.issuer(now), Status(node, nil)...) {
			got = append(got, f.Code+": "+f.Text)
		}
		if len(got) != min(len(want), 1) || !strings.HasPrefix(strings.Join(got, ""), want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
