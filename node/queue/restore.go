package queue

import (
	"maps"
	"slices"

	"go.uber.org/zap"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/node/queue/ondisk"
	"github.com/postroad/postroad/node/queue/schedule"
)

// RestoreOrders restores the frozen queues, patterns and stages, the blocks, and the stop of outbound mail, from a copy of the control
// record of a lost disk. An existing freeze keeps its note. The freezes are on disk and in effect when it returns.
func (cr *controlRecord) RestoreOrders(record []byte) error {
	old, err := decodeControl(record)
	if err != nil {
		return err
	}
	cr.lock()
	defer cr.mu.Unlock()
	if len(old.Blocks) > 0 {
		if err := cr.addBlocks(old.Blocks...); err != nil {
			return err
		}
		pace.Wake(cr.unswept)
	}
	maps.DeleteFunc(old.Frozen, func(name string, _ ondisk.Note) bool { _, ok := cr.data.Frozen[name]; return ok })
	maps.DeleteFunc(old.Stages, func(id string, _ ondisk.Note) bool { _, ok := cr.data.Stages[id]; return ok })
	old.Patterns = slices.DeleteFunc(old.Patterns, func(p schedule.FreezePattern) bool { return cr.patternOf(p.Pattern) >= 0 })
	outbound := old.Outbound != nil && cr.data.Outbound == nil
	if len(old.Frozen)+len(old.Stages)+len(old.Patterns) == 0 && !outbound {
		return nil
	}
	err = cr.updatePatterns(func(d *controlData) {
		maps.Copy(d.Frozen, old.Frozen)
		maps.Copy(d.Stages, old.Stages)
		d.Patterns = append(d.Patterns, old.Patterns...)
		if outbound {
			d.Outbound = old.Outbound
		}
	})
	if err != nil {
		return err
	}
	cr.intake.freeze(maps.Keys(old.Stages))
	cr.freezeNamed(old.Frozen)
	cr.dispatcher.do(func(now int64) { cr.dispatcher.sched.SetOutbound(cr.data.Outbound, now) })
	cr.log.Warn("orders_restored", zap.Int("queues", len(old.Frozen)+len(old.Stages)),
		zap.Int("patterns", len(old.Patterns)), zap.Bool("outbound_disabled", outbound),
		zap.String("cure", "thaw what is to move with postroadctl queue thaw and node outbound enable, each with --node and the name of this node"))
	return nil
}
