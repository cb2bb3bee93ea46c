//go:build integration

package member

import (
	"testing"

	"github.com/postroad/postroad/node/authority/trust"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

func TestPermitAllowsOneRestart(t *testing.T) {
	signed := &directoryv1.RestartMemberRequest{Id: "a", StartedUnixMs: 1}
	permit, err := trust.PermitFor(trust.Name{}, directoryv1.DirectoryService_RestartMember_FullMethodName, signed)
	succeeds(t, err)
	succeeds(t, refuseRestart(&permit, signed))
	otherMethod, noDigest := permit, permit
	otherMethod.Method = directoryv1.DirectoryService_RemoveMember_FullMethodName
	noDigest.Digest = nil
	for name, err := range map[string]error{
		"another member":            refuseRestart(&permit, &directoryv1.RestartMemberRequest{Id: "b", StartedUnixMs: 1}),
		"a later start":             refuseRestart(&permit, &directoryv1.RestartMemberRequest{Id: "a", StartedUnixMs: 2}),
		"another method":            refuseRestart(&otherMethod, signed),
		"a permit without a digest": refuseRestart(&noDigest, signed),
	} {
		if err == nil {
			t.Errorf("%s is allowed", name)
		}
	}
}
