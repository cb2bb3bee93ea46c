package replay

import (
	"fmt"
	"slices"
	"testing"

	"github.com/postroad/postroad/movein/maillog"
)

func TestOnlyClientsThatRelayedAreProposed(t *testing.T) {
	const from, foreign = "scan@mfp.local", "x@example.com"
	provider := sent("smtp.provider.example", 587)
	hello := func(m *maillog.Message) { m.Client.Hello = "MFP3.local" }
	org := organization(t, "kind: Device\nname: known\nspec: {addresses: [10.7.0.9], virtualServers: [smtp]}")
	run := start(t, org, Options{})
	for _, m := range []*maillog.Message{
		with(logOf("10.7.0.1", from, foreign, provider), hello),
		with(logOf("10.7.0.2", from, foreign, provider), hello),
		logOf("10.7.0.3", from, foreign, provider),
		logOf("10.7.0.4", from, "ada@example.test", provider),
		logOf("10.7.0.5", from, foreign, refused("454 4.7.1 Relay access denied")),
		logOf("10.7.0.5", from, "x@backup-mx.example", provider),
		with(logOf("10.7.0.6", from, foreign, provider), func(m *maillog.Message) { m.Client.SignedIn = true }),
		logOf("10.7.0.9", from, foreign, provider),
		logOf("203.0.113.9", from, foreign, provider),
		logOf("127.0.0.1", from, foreign, provider),
		logOf("", from, foreign, provider),
	} {
		run.Add(t.Context(), m)
	}
	var got []string
	for _, o := range run.Report(maillog.Summary{}).ProposedDevices(org.Config()) {
		got = append(got, fmt.Sprint(o.GetMetadata().GetName(), o.GetDevice().GetAddresses(), o.GetDevice().GetVirtualServers()))
	}
	if want := []string{"mfp3[10.7.0.1] [smtp]", "mfp3-2[10.7.0.2] [smtp]", "device-10-7-0-3[10.7.0.3] [smtp]"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
