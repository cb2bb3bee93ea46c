package tcpline

import (
	"context"
	"sync"
	"time"
)

// Within is [context.WithTimeout] with a limit that can move. When first has passed, and after each further
// wait, it asks more how long to go on. The context ends with [context.DeadlineExceeded] when no time is left.
func Within(parent context.Context, first time.Duration, more func() time.Duration) (context.Context, context.CancelFunc) {
	ctx := &moving{Context: parent, done: make(chan struct{})}
	if err := parent.Err(); err != nil {
		ctx.end(err)
		return ctx, func() {}
	}
	go func() {
		for wait := first; wait > 0; wait = more() {
			select {
			case <-ctx.done:
				return
			case <-parent.Done():
				ctx.end(parent.Err())
				return
			case <-time.After(wait):
			}
		}
		ctx.end(context.DeadlineExceeded)
	}()
	return ctx, func() { ctx.end(context.Canceled) }
}

// moving reports a timeout at a time that is not known at its start. The contexts of the standard library cannot do
// that, and callers tell a silent host by that error.
type moving struct {
	context.Context
	done chan struct{}
	once sync.Once
	err  error // It is set before done is closed.
}

func (c *moving) end(err error) {
	c.once.Do(func() {
		c.err = err
		close(c.done)
	})
}

func (c *moving) Done() <-chan struct{} { return c.done }

func (c *moving) Err() error {
	if err := c.Context.Err(); err != nil {
		c.end(err)
	}
	select {
	case <-c.done:
		return c.err
	default:
		return nil
	}
}
