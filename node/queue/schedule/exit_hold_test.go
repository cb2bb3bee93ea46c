package schedule

import (
	"testing"

	"github.com/postroad/postroad/node/queue/hold"
)

func TestAHoldAtTheExitExtendsLifetimes(t *testing.T) {
	outboxCases{
		"the hold of another server": func(o *outbox) {
			o.hop.Exit = "ses"
			o.HearHolds([]string{"ses"}, o.now)
			o.want(o.RetryPolicy(o.hop).Expiration, hold.Lifetime)
		},
		"the hold of this server": func(o *outbox) {
			o.hop.Exit = "ses"
			o.Remember(Memory{Spared: map[string]int64{"ses": o.now + day}}, o.now)
			o.want(o.RetryPolicy(o.hop).Expiration, hold.Lifetime)
		},
		"a smart host without a connector is no exit": func(o *outbox) {
			o.HearHolds([]string{""}, o.now)
			o.want(o.RetryPolicy(o.hop).Expiration, testPolicy.Expiration)
		},
	}.run(t)
}
