package replay

import (
	"fmt"
	"slices"
	"testing"

	"github.com/postroad/postroad/migration/maillog"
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
		logOf("10.7.0.7", from, foreign, refused("550")),
		logOf("10.7.0.7", from, "x@backup-mx.example", provider),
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

// Each log has the scanner 10.20.4.7. In the receive log, Exchange denies it relaying, and only clients that have signed in relay.
func TestDevicesFromTheLogsOfWindows(t *testing.T) {
	for file, want := range map[string]string{"exchange-tracking": "mfp01[10.20.4.7]", "iis": "mfp01[10.20.4.7]", "exchange-receive": ""} {
		org := organization(t)
		run := start(t, org, Options{})
		summary, err := maillog.Read(t.Context(), maillog.Input{Paths: []string{"../maillog/testdata/" + file + ".log"}},
			func(m *maillog.Message) { run.Add(t.Context(), m) })
		got := ""
		for _, o := range run.Report(summary).ProposedDevices(org.Config()) {
			got += fmt.Sprint(o.GetMetadata().GetName(), o.GetDevice().GetAddresses())
		}
		if err != nil || got != want {
			t.Errorf("%s: got %q (%v), want %q", file, got, err, want)
		}
	}
}
