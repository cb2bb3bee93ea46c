package verify

import (
	"strings"
	"testing"

	linkstatev1 "github.com/postroad/postroad/proto/postroad/linkstate/v1"
)

func TestADegradationIsAChangeButNotOfTheState(t *testing.T) {
	table := func(cause linkstatev1.Degradation, reason string) *linkstatev1.ListResponse {
		return &linkstatev1.ListResponse{Entries: []*linkstatev1.TableEntry{
			{Server: "a", Connectors: []*linkstatev1.ConnectorEntry{{Connector: "out", Up: true, Degraded: cause, Reason: reason}}}}}
	}
	before := table(0, "")
	for _, c := range []struct {
		cause        linkstatev1.Degradation
		reason, want string
	}{
		{linkstatev1.Degradation_DEGRADATION_LOSSY, "loses 30 % of packets", "degradation||lossy|loses 30 % of packets"},
		{99, "something new", "degradation|lossy|other|something new"},
		{linkstatev1.Degradation_DEGRADATION_ON_TRIAL, "on trial", "degradation|other|on trial|"},
		{0, "", "degradation|on trial||"},
	} {
		after := table(c.cause, c.reason)
		got := Changes(before, after)
		if len(got) != 1 || strings.Join([]string{got[0].GetWhat(), got[0].GetWas(), got[0].GetNow(), got[0].GetReason()}, "|") != c.want {
			t.Errorf("got %v, want %s", got, c.want)
		}
		before = after
	}
}
