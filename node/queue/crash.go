package queue

import (
	"errors"
	"fmt"
	"runtime/debug"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/schedule"
	"github.com/postroad/postroad/store/spool"
)

// A panic in the categorizer, an agent or the reporter is a bug that one message triggers. The panic is recovered, and the
// message is tried once more. After the second crash, counted across restarts, the message is quarantined until an
// administrator retries it.

// maxCrashes is the number of crashes after which a message is quarantined.
const maxCrashes = 2

// crashWait is how long the second attempt waits.
const crashWait = time.Minute

// maxCrashed bounds the number of messages whose crashes are recorded. The oldest are forgotten first.
const maxCrashed = 256

// crash counts the crashes of one message.
type crash struct {
	Times int       `json:"times"`
	Last  time.Time `json:"last"`
}

// errCrashed marks a message that has crashed too often and must be quarantined.
var errCrashed = errors.New("processing this message crashed twice")

// panicError is a panic that was caught.
type panicError struct {
	where string
	value any
}

func (e *panicError) Error() string {
	return fmt.Sprintf("internal error of the %s: %v", e.where, e.value)
}

func crashed(err error) bool {
	_, is := errors.AsType[*panicError](err)
	return is
}

// caught turns a panic into an error. It must be deferred directly.
func (c *Config) caught(where string, id mail.ID, err *error) {
	if v := recover(); v != nil {
		c.Logger.Error("message_crashed", zap.Stringer("id", id), zap.String("stage", where), zap.Any("panic", v), zap.ByteString("stack", debug.Stack()))
		*err = &panicError{where, v}
	}
}

// countCrash counts a panic against the message. At maxCrashes, the returned error wraps errCrashed. Other errors are
// returned unchanged.
func (cr *controlRecord) countCrash(id mail.ID, err error) error {
	if !crashed(err) {
		return err
	}
	cr.mu.Lock()
	defer cr.mu.Unlock()
	c := cr.data.Crashed[id.String()]
	c.Times++
	c.Last = cr.c.Now()
	if e := cr.remember(id, c); e != nil {
		cr.log.Error("crash_not_noted", zap.Stringer("id", id), zap.Error(e))
	}
	if c.Times < maxCrashes {
		return err
	}
	return fmt.Errorf("%w: %w", errCrashed, err)
}

// remember writes the crashes of a message. If that fails, they still count until a restart.
func (cr *controlRecord) remember(id mail.ID, c crash) error {
	var all map[string]crash
	change := func(d *controlData) {
		d.Crashed[id.String()] = c
		for len(d.Crashed) > maxCrashed {
			oldest := ""
			for id, c := range d.Crashed {
				if oldest == "" || c.Last.Before(d.Crashed[oldest].Last) {
					oldest = id
				}
			}
			delete(d.Crashed, oldest)
		}
		all = d.Crashed
	}
	err := cr.update(change)
	if all != nil {
		cr.data.Crashed = all
	}
	return err
}

// clearCrashes resets the crash count of a message.
func (cr *controlRecord) clearCrashes(id mail.ID) error {
	cr.mu.Lock()
	defer cr.mu.Unlock()
	if _, ok := cr.data.Crashed[id.String()]; !ok {
		return nil
	}
	return cr.update(func(d *controlData) { delete(d.Crashed, id.String()) })
}

// write calls the reporter, and turns a panic into an error.
func (c *Config) write(kind ReportKind, env *mail.Envelope, targets []mail.Target,
	outcomes []mail.Outcome, content mail.Content) (list []spool.Incoming, err error) {
	defer c.caught("reporter", env.ID, &err)
	return c.Reporter.Report(kind, c.forReport(env, targets), targets, outcomes, content)
}

// retryCrashed releases the messages that were quarantined for a crash, and returns how many.
// With dry, it only counts them.
func (q *quarantine) retryCrashed(dry bool) int {
	n := 0
	for _, m := range q.Quarantined() {
		if m.Queue != schedule.IDPoison {
			continue
		}
		if dry {
			n++
			continue
		}
		if err := q.Release(m.ID); err != nil {
			q.log.Error("message_not_released", zap.Stringer("id", m.ID), zap.Error(err))
			continue
		}
		n++
	}
	return n
}
