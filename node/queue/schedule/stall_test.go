package schedule

import (
	"slices"
	"testing"

	"github.com/postroad/postroad/node/mail"
)

func TestAConnectionThatFailsLateHasStalled(t *testing.T) {
	hop := mail.Hop{Kind: mail.HopNode, Name: "berlin-1", Server: mail.GUID{1}, Connector: mail.GUID{2}}
	timeout := mail.Defer(mail.StatusNoAnswer, "i/o timeout")
	for after, want := range map[int64]bool{30: false, firstNodeLimit.Milliseconds() - 1: true} {
		s := NewScheduler(alone(Limits{}, testPolicy))
		put(s, keyFor(1), hop, 1, epoch)
		s.Closed(dialOf(t, s), Ending{Err: timeout.Text, Refusal: &timeout}, epoch+after)
		got := slices.ContainsFunc(s.Effects(), func(e Effect) bool { return e.Kind == EffectVerdict && e.Cause == mail.Silent })
		if got != want {
			t.Errorf("a failure after %d ms has degraded the link: %v, want %v", after, got, want)
		}
	}
}
