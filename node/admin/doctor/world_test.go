package doctor

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"
)

func TestOutboundPortNeedsEvidence(t *testing.T) {
	now := time.Date(2026, 5, 4, 12, 0, 0, 0, time.UTC)
	for _, c := range []struct {
		name           string
		connected      time.Time
		domains, hosts int
		age            time.Duration
		want           string
	}{
		{"nothing sent", time.Time{}, 0, 1, 0, "RESULT_SKIP"},
		{"mail flows", now.Add(-2 * time.Hour), 0, 1, 0, "RESULT_PASS"},
		{"two dead domains", now.Add(-2 * time.Hour), 2, 2, 0, "RESULT_PASS"},
		{"one provider is down", now.Add(-2 * time.Hour), 5, 1, 0, "RESULT_PASS"},
		{"the first message", time.Time{}, 1, 1, 0, "RESULT_WARN"},
		{"closed since", now.Add(-2 * time.Hour), 3, 3, time.Hour, "RESULT_FAIL"},
		{"a success of long ago", now.Add(-30 * day), 0, 1, 0, "RESULT_SKIP"},
		{"old failures", time.Time{}, 3, 3, 3 * time.Hour, "RESULT_SKIP"},
	} {
		var failed []FailedDial
		for i := range c.domains {
			at := netip.AddrPortFrom(netip.AddrFrom4([4]byte{192, 0, 2, byte(i % c.hosts)}), 25)
			failed = append(failed, FailedDial{fmt.Sprint(i, ".example"), at, "i/o timeout", now.Add(-c.age)})
		}
		if got := Complete([]string{OutboundPort}, JudgeOutboundPort("mail", []string{"SMTPConnector/out"}, c.connected, failed, now))[0]; got.GetResult().String() != c.want ||
			got.GetUndecided() != (c.want == "RESULT_SKIP") {
			t.Errorf("%s: got %v, want %s", c.name, got, c.want)
		}
	}
}

func TestPolicyFailsOnlyIfEnforced(t *testing.T) {
	for _, enforced := range []bool{false, true} {
		found := Domain{Name: "example.com", Policy: &STSPolicy{Enforced: enforced, Unlisted: []string{"mail.example.com"}}}.judgePolicy()
		// The cure must not weaken the policy that the domain has.
		if len(found) != 1 || (found[0].Result == Fail) != enforced || strings.HasSuffix(found[0].Paste, "--mode enforce") != enforced {
			t.Errorf("enforced %v: %+v", enforced, found)
		}
	}
}
