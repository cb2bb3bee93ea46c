package pipeline

import (
	"context"
	"time"

	"go.uber.org/zap"
)

// catchUp is the time after a start in which the catalog may lack changes that the node missed
// while it was off. The node accepts mail meanwhile, but decides nothing that it could not take
// back: refusals are temporary, and no mail is taken from folders, planned or delivered.
type catchUp struct{ over chan struct{} }

// newCatchUp must be called before any stage reads the configuration.
func newCatchUp(caughtUp <-chan struct{}) catchUp {
	c := catchUp{make(chan struct{})}
	if isClosed(caughtUp) {
		close(c.over)
	}
	return c
}

func (c catchUp) lasts() bool { return !isClosed(c.over) }

func (c catchUp) await(ctx context.Context) error {
	if !c.lasts() {
		return nil
	}
	select {
	case <-c.over:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// endCatchUp waits for the catalog, and then lets the stages decide. They must follow the catalog already.
func (p *Pipeline) endCatchUp(ctx context.Context) {
	if !p.catchUp.lasts() {
		return
	}
	began := time.Now()
	p.Logger.Info("catalog_catching_up")
	caughtUp := p.Catalog.AwaitCatchUp(ctx)
	if ctx.Err() != nil {
		return
	}
	p.Table.Rebuild()
	close(p.catchUp.over)
	if caughtUp {
		p.Logger.Info("catalog_caught_up", zap.Duration("after", time.Since(began)))
		return
	}
	p.Logger.Warn("catalog_not_caught_up", zap.Int64("directory_revision", p.Catalog.Revision()), zap.String("cure",
		"the node goes on with the configuration that it has; `postroadctl doctor` says what is wrong with etcd"))
}
