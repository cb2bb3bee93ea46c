package doctor

import (
	"strings"
	"testing"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

func TestStrict(t *testing.T) {
	current := &directoryv1.Renewal{}
	for name, c := range map[string]struct {
		security     directoryv1.Security
		address      string
		node, member *directoryv1.Renewal
		want, cure   string
	}{
		"strict":         {directoryv1.Security_SECURITY_STRICT, "192.0.2.1:25", current, current, "", ""},
		"only on paper":  {directoryv1.Security_SECURITY_STRICT, "192.0.2.1:25", nil, nil, "strict-ignored Server/a, strict-ignored etcd m", "Upgrade"},
		"not strict":     {0, "192.0.2.1:25", current, current, "not-strict Organization/example", "Read"},
		"not ready":      {0, "192.0.2.1:25", current, nil, "not-strict Organization/example", "First upgrade etcd m,"},
		"a demo is left": {0, "127.0.0.1:25", current, current, "", ""},
	} {
		facts := ClusterFacts{
			Organization: &directoryv1.Object{
				Metadata: &directoryv1.Metadata{Kind: "Organization", Name: "example"},
				Spec:     &directoryv1.Object_Organization{Organization: &directoryv1.Organization{Security: c.security}},
			},
			Nodes:   []*nodev1.StatusResponse{{Name: "a", Renewal: c.node}},
			Members: []*directoryv1.Member{{Name: "m", Role: "leader", Renewal: c.member}, {Name: "down"}},
			Map:     &topologyv1.ShowResponse{Groups: []*topologyv1.Group{{Servers: []*topologyv1.Server{{SmtpAddress: c.address}}}}},
		}
		var warned []string
		cures := ""
		for _, f := range facts.strict() {
			if f.Result == Warn {
				warned = append(warned, f.Code+" "+f.Object)
				cures = cures + f.Cure
			}
		}
		if got := strings.Join(warned, ", "); got != c.want || !strings.HasPrefix(cures, c.cure) {
			t.Errorf("%s: %q with the cure %q, want %q and %q", name, got, cures, c.want, c.cure)
		}
	}
}
