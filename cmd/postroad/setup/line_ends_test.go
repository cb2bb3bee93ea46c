package setup

import (
	"slices"
	"testing"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

func TestOnlyListenersForTrustedClientsRepairLineEnds(t *testing.T) {
	for _, c := range []struct {
		hostType string
		isNew    bool
		want     []string
	}{
		{TypeRelay, true, []string{"mx", "submission"}},
		{TypeInternet, true, []string{"submission"}},
		// A container compares these objects with the stored ones before it follows a changed flag.
		{TypeRelay, false, nil},
	} {
		a := relayAnswers()
		a.Type = c.hostType
		a.RepairsLineEnds = c.isNew
		objs, err := a.objects(organizationFile)
		noError(t, err)
		var repairing []string
		for _, o := range objs {
			if o.GetVirtualServer().GetProtocol().GetLineEnds() == directoryv1.LinePolicy_LINE_POLICY_REPAIR {
				repairing = append(repairing, o.GetMetadata().GetName())
			}
		}
		if !slices.Equal(repairing, c.want) {
			t.Errorf("type %s, new %t: %q repair line ends, want %q", c.hostType, c.isNew, repairing, c.want)
		}
	}
}
