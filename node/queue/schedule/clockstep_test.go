package schedule

import (
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/postroad/postroad/node/mail"
)

// A time that its sender set has a message looked at within the grace after a start: it is
// given up then if he wants that, and not for its age.
func TestDeliverByWithinTheGrace(t *testing.T) {
	hour := time.Hour.Milliseconds()
	for _, returns := range []bool{false, true} {
		s := NewScheduler(alone(Limits{}, testPolicy))
		now := 100 * hour
		s.began = now
		k := keyFor(1)
		s.AddQueue(k, mail.Hop{Kind: mail.HopUnreachable}, false, now)
		ref := Ref{ID: mail.ID{1}, Due: now - 10*hour, Created: now - 10*hour, By: now - hour, Return: returns}
		s.Reserve(k.Name(), ref.ID)
		s.Commit(k.Name(), ref, now)
		s.Effects()
		due := func() (kinds []EffectKind) {
			for _, e := range s.Effects() {
				if e.Kind == EffectDelay || e.Kind == EffectExpire {
					kinds = append(kinds, e.Kind)
				}
			}
			return kinds
		}
		s.Tick(now + 1)
		want := EffectDelay
		if returns {
			want = EffectExpire
		}
		if got := due(); len(got) != 1 || got[0] != want {
			t.Errorf("to be returned then: %v: %v at the start, want %v", returns, got, want)
		}
		if returns {
			continue
		}
		ref.By = 0
		ref.Notified = true
		s.Requeued(k.Name(), ref, "", now+1)
		s.Tick(now + startGrace - 1)
		if len(due()) > 0 {
			t.Error("given up within the grace")
		}
		s.Tick(now + startGrace)
		if got := due(); len(got) != 1 || got[0] != EffectExpire {
			t.Errorf("%v after the grace", got)
		}
	}
}

// Over any life with any jumps no message is given up, and no sender hears of a delay,
// before that time has really passed since it was created.
func TestNothingIsReturnedForAJump(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s := NewScheduler(alone(Limits{}, testPolicy))
		real := int64(epoch)
		off := int64(0)
		born := map[mail.ID]int64{}
		k := keyFor(1)
		hop := mail.Hop{Kind: mail.HopUnreachable}
		n := byte(0)
		for range rapid.IntRange(1, 60).Draw(t, "steps") {
			switch rapid.IntRange(0, 2).Draw(t, "step") {
			case 0:
				n++
				ref := put(s, k, hop, n, real+off)
				born[ref.ID] = real
			case 1:
				by := rapid.Int64Range(-10*3600_000, 10*3600_000).Draw(t, "jump")
				off += by
				s.ClockStep(by, real+off)
			case 2:
				real += rapid.Int64Range(0, 2*3600_000).Draw(t, "time")
			}
			s.Tick(real + off)
			for _, e := range s.Effects() {
				age := time.Duration(real-born[e.Ref.ID]) * time.Millisecond
				switch e.Kind {
				case EffectDelay:
					if age < testPolicy.DelayNotice {
						t.Fatalf("delayed after %v", age)
					}
					e.Ref.Notified = true
					s.Requeued(e.Queue, e.Ref, "", real+off)
				case EffectExpire:
					if age < testPolicy.Expiration {
						t.Fatalf("given up after %v", age)
					}
					s.Gone(e.Queue, e.Ref.ID, real+off)
				}
			}
		}
	})
}

// When a message is given up, as its sender is told with the delay.
func TestUntil(t *testing.T) {
	const created, day = epoch, 24 * time.Hour
	in := func(d time.Duration) int64 { return created + d.Milliseconds() }
	s := NewScheduler(alone(Limits{}, RetryPolicy{Expiration: 2 * day, LocalExpiration: day}))
	outside := &queue{hop: mail.Hop{Kind: mail.HopMX}}
	mailbox := &queue{hop: mail.Hop{Kind: mail.HopLocal}}
	for name, c := range map[string]struct {
		queue *queue
		ref   Ref
		began int64 // the node
		jump  time.Duration
		want  int64
	}{
		"outside":       {queue: outside, want: in(2 * day)},
		"mailbox":       {queue: mailbox, want: in(day)},
		"return":        {queue: outside, ref: Ref{By: in(time.Hour), Return: true}, want: in(time.Hour)},
		"notify":        {queue: outside, ref: Ref{By: in(time.Hour)}, want: in(2 * day)},
		"jump":          {queue: outside, jump: day, want: in(3 * day)},
		"jump, return":  {queue: outside, jump: day, ref: Ref{By: in(time.Hour), Return: true}, want: in(day + time.Hour)},
		"start":         {queue: outside, began: in(day), want: in(2 * day)},
		"late start":    {queue: outside, began: in(3 * day), want: in(3*day + 15*time.Minute)},
		"start, return": {queue: outside, began: in(3 * day), ref: Ref{By: in(time.Hour), Return: true}, want: in(time.Hour)},
	} {
		c.ref.Created = created
		s.began = c.began
		s.steps = nil
		if c.jump != 0 {
			s.steps = s.steps.with(c.jump.Milliseconds(), in(time.Minute+c.jump))
		}
		if got := s.end(&entry{Ref: c.ref, queue: c.queue}); got != c.want {
			t.Errorf("%s: %d, want %d", name, got, c.want)
		}
	}
}
