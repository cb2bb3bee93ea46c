package callout

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/postroad/postroad/node/mail"
)

func TestAnswersAreRemembered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var host mail.Result
		v := New(func(context.Context, mail.Address) mail.Outcome { return mail.Outcome{Result: host} })
		for i, step := range []struct {
			after      time.Duration
			host, want mail.Result
		}{
			{0, mail.Deferred, mail.Deferred},
			{keepDeferred, mail.Failed, mail.Failed},
			{keepDeferred, mail.Delivered, mail.Failed},
			{keepRefused, mail.Delivered, mail.Delivered},
			{keepRefused, mail.Failed, mail.Delivered},
			{keepAccepted, mail.Deferred, mail.Delivered},
			{keepDeferred, mail.Failed, mail.Failed},
			{keepRefused, mail.Deferred, mail.Deferred},
		} {
			time.Sleep(step.after)
			host = step.host
			if got := v.Verify(t.Context(), mail.Address{Local: "ada", Domain: "a.test"}).Result; got != step.want {
				t.Errorf("step %d gives %v, expected %v", i, got, step.want)
			}
		}
	})
}

func TestSlowDomainIsBoundedAndAnswersLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var asked atomic.Int32
		v := New(func(_ context.Context, a mail.Address) mail.Outcome {
			if a.Domain == "slow.test" {
				asked.Add(1)
				time.Sleep(timeout / 2)
			}
			return mail.Outcome{Result: mail.Delivered}
		})
		first := mail.Address{Local: "ada", Domain: "slow.test"}
		one, other := v.Verify(t.Context(), first), v.Verify(t.Context(), first)
		if one.Result != mail.Deferred || other.Result != mail.Deferred || asked.Load() != 1 {
			t.Error("two clients must share one question, and must not wait for its end")
		}
		for i := range 2 * maxOpen {
			go v.Verify(t.Context(), mail.Address{Local: fmt.Sprint(i), Domain: "slow.test"})
		}
		synctest.Wait()
		if v.Verify(t.Context(), mail.Address{Local: "ada", Domain: "fast.test"}).Result != mail.Delivered {
			t.Error("the slow domain holds up another")
		}
		time.Sleep(timeout)
		if got := v.Verify(t.Context(), first).Result; got != mail.Delivered || asked.Load() != maxOpenPerDomain {
			t.Errorf("the next attempt gets %v after %d questions", got, asked.Load())
		}
	})
}

func TestGuessesDoNotPushOutRealAddresses(t *testing.T) {
	v := New(func(_ context.Context, a mail.Address) mail.Outcome {
		if a.Local == "0" {
			return mail.Outcome{Result: mail.Delivered}
		}
		return mail.Outcome{Result: mail.Failed}
	})
	for i := range maxAnswers + 100 {
		v.Verify(t.Context(), mail.Address{Local: fmt.Sprint(i), Domain: "a.test"})
	}
	if len(v.accepted) != 1 || len(v.others) != maxAnswers {
		t.Errorf("%d accepted and %d other addresses are kept", len(v.accepted), len(v.others))
	}
}
