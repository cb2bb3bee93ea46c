package operator

import (
	"strings"
	"testing"

	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
)

func TestAnySpellingEndsABlock(t *testing.T) {
	p := newOperator(t)
	do := func(req *queuev1.BlockClientRequest) *queuev1.BlockClientResult {
		t.Helper()
		var err error
		if req.Resolved, err = p.ResolveClient(req); err != nil {
			t.Fatal(err)
		}
		return p.BlockClient(t.Context(), req, "ada")
	}
	for _, c := range []struct{ block, unblock, covers string }{
		{"10.1.0.40", "[10.1.0.40]", "10.1.0.40/32"},
		{"10.1.0.0-10.1.0.255", "10.1.0.0/24", "10.1.0.0/24"},
		{"10.1.0.1-10.1.0.3", "10.1.0.1-10.1.0.3", "10.1.0.1/32 10.1.0.2/31"},
		{"2001:DB8:0::1", "2001:db8::1/128", "2001:db8::1/128"},
		{"Carol@corp.example", "carol@corp.example", "Carol@corp.example"},
	} {
		do(&queuev1.BlockClientRequest{Name: c.block, ExternalAccount: strings.Contains(c.block, "@")})
		do(&queuev1.BlockClientRequest{Name: c.block})
		if b := p.Blocks(); len(b) != 1 || strings.Join(b[0].GetNetworks(), " ")+b[0].GetAccount() != c.covers || b[0].GetOutdated() {
			t.Errorf("%s: %v", c.block, b)
		}
		if res := do(&queuev1.BlockClientRequest{Name: c.unblock, Unblock: true}); !res.GetWasBlocked() || len(p.Blocks()) > 0 {
			t.Errorf("%s: %v", c.unblock, res)
		}
	}
	for _, name := range []string{"nobody", "10.1.0.400", "carol@corp.example"} {
		if b, err := p.ResolveClient(&queuev1.BlockClientRequest{Name: name}); err == nil {
			t.Errorf("%s is %v", name, b)
		}
	}
}
