package schedule

import (
	"testing"

	"github.com/postroad/postroad/node/queue/ondisk"
)

func TestPendingActions(t *testing.T) {
	outboxCases{
		"only a revocable action is recalled, and not in a dry run": func(o *outbox) {
			r := o.begin(Ref{})
			o.Act(o.name(), r, &worldOrder{verb: "delete"}, o.now)
			o.Act(o.name(), r, &worldOrder{verb: "freeze", hold: ondisk.HoldByHand}, o.now)
			o.want(o.Recall(o.name(), r.ID, true), 1)
			o.wantEffects(EffectVoid, 0)
			o.Recall(o.name(), r.ID, false)
			o.wantEffects(EffectVoid, 1)
		},
		"a stopping node starts no action": func(o *outbox) {
			r := o.begin(Ref{})
			o.Act(o.name(), r, &worldOrder{}, o.now)
			o.Close()
			o.want(o.Act(o.name(), r, &worldOrder{}, o.now), ActionVoid)
			o.Return(o.name(), r.ID, false, o.now)
			o.wantEffects(EffectAction, 0)
		},
		"an action on mail that was never written is void": func(o *outbox) {
			o.add(Ref{})
			r := o.ref(Ref{})
			o.Reserve(o.name(), r.ID)
			o.Act(o.name(), r, &worldOrder{}, o.now)
			o.Abandon(o.name(), r.ID, o.now)
			o.wantEffects(EffectVoid, 1)
		},
	}.run(t)
}

func TestHeldMailIsReleased(t *testing.T) {
	outboxCases{
		"when its rule is removed": func(o *outbox) {
			o.key.Hold = worldRule
			o.SetRules(map[string]int64{worldRule: 0}, o.now)
			o.add(Ref{})
			o.wantEffects(EffectRelease, 0)
			o.SetRules(nil, o.now)
			o.wantEffects(EffectRelease, 1)
		},
		"when its rule ends": func(o *outbox) {
			o.key.Hold = worldRule
			o.SetRules(map[string]int64{worldRule: o.now + minute}, o.now)
			r := o.add(Ref{})
			o.want(o.forecast(r).Leaves, o.now+minute)
			o.wantEffects(EffectRelease, 0)
			o.pass(minute)
			o.wantEffects(EffectRelease, 1)
		},
		"at the time that its sender asked for": func(o *outbox) {
			o.deferDelivery()
			o.add(Ref{Due: o.now + minute})
			o.wantEffects(EffectRelease, 0)
			o.pass(minute)
			o.wantEffects(EffectRelease, 1)
		},
		"not while its queue is frozen": func(o *outbox) {
			o.deferDelivery()
			o.freeze()
			o.add(Ref{})
			o.wantEffects(EffectRelease, 0)
		},
		"not while the node stops": func(o *outbox) {
			o.deferDelivery()
			o.Close()
			o.add(Ref{})
			o.wantEffects(EffectRelease, 0)
		},
		"although outbound mail is disabled": func(o *outbox) {
			o.deferDelivery()
			o.SetOutbound(&ondisk.Note{}, o.now)
			o.add(Ref{})
			o.wantEffects(EffectRelease, 1)
		},
	}.run(t)
}
