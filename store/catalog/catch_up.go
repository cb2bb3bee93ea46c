package catalog

import (
	"context"
	"time"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/store/directory"
)

const (
	// defaultPatience allows for a power cut, after which the members of etcd need some seconds to boot and to elect a leader.
	defaultPatience = 10 * time.Second
	// catchUpLimit ends the wait even while changes keep arriving.
	catchUpLimit = 2 * time.Minute
)

// CaughtUp is closed once the catalog has the changes that it missed while it was closed, and its
// subscribers know them.
func (c *Catalog) CaughtUp() <-chan struct{} { return c.caughtUp }

// AwaitCatchUp waits for CaughtUp, and reports whether it came. It gives up after Options.Patience
// without a change, and after two minutes in all. Only one goroutine may call it.
func (c *Catalog) AwaitCatchUp(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, catchUpLimit)
	defer cancel()
	for {
		select {
		case <-c.caughtUp:
			return true
		case <-c.advanced:
		case <-time.After(c.patience):
			return false
		case <-ctx.Done():
			return false
		}
	}
}

// advance applies an event, and tells those who wait for the catalog to catch up.
func (c *Catalog) advance(e directory.Event) error {
	if err := c.apply(e); err != nil {
		return err
	}
	pace.Wake(c.advanced)
	if e.CaughtUp || e.End {
		c.catchUp.Do(func() { close(c.caughtUp) })
	}
	return nil
}
