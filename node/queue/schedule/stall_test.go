package schedule

import (
	"slices"
	"testing"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/ondisk"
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

func TestOnlyABetterWayBreaksAStalledTransfer(t *testing.T) {
	spare := mail.Hop{Kind: mail.HopSmartHost, Name: "spare", Connector: mail.GUID{3}}
	for name, c := range map[string]struct {
		kind     mail.HopKind
		progress mail.TransferProgress
		noSpare  bool
		want     mail.Degradation
		breaks   bool
	}{
		"a cut line":                     {kind: mail.HopSmartHost, progress: mail.TransferProgress{Unacked: true}, want: mail.Silent, breaks: true},
		"a cut line without another way": {kind: mail.HopSmartHost, progress: mail.TransferProgress{Unacked: true}, noSpare: true, want: mail.Silent},
		"a line that is cut at the end":  {kind: mail.HopSmartHost, progress: mail.TransferProgress{Unacked: true, Ended: true}, want: mail.Silent},
		"a host that hangs":              {kind: mail.HopSmartHost, progress: mail.TransferProgress{Ended: true}, want: mail.Hanging},
		"a node that hangs":              {kind: mail.HopNode, progress: mail.TransferProgress{Ended: true}, want: mail.Silent, breaks: true},
		"a slow line":                    {kind: mail.HopSmartHost, progress: mail.TransferProgress{Unacked: true, Moved: true}},
	} {
		t.Run(name, func(t *testing.T) {
			s := NewScheduler(alone(Limits{}, testPolicy))
			c.progress.Message = put(s, keyFor(1), mail.Hop{Kind: c.kind, Name: "usual", Connector: mail.GUID{2}}, 1, epoch).ID
			id := dialOf(t, s)
			s.Take(id, epoch)
			verdict, broken := mail.Sound, false
			for now := int64(epoch); now < epoch+minute && !broken; now += 250 {
				s.Tick(now)
				broken = s.Progressed(id, c.progress, now)
				for _, e := range s.Effects() {
					if e.Kind == EffectVerdict && e.Hop.Name == "usual" {
						verdict = e.Cause
					}
				}
				if verdict != mail.Sound && !c.noSpare {
					s.Reroute(func(ondisk.Key) mail.Hop { return spare }, now)
				}
			}
			if verdict != c.want || broken != c.breaks {
				t.Errorf("the verdict is %d, and the transfer is broken: %v", verdict, broken)
			}
		})
	}
}
