package milter

import (
	"cmp"
	"context"
	"errors"
	"net"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// Time-outs where none are set; they are Postfix's.
const (
	defaultConnect = 30 * time.Second
	defaultCommand = 30 * time.Second
	defaultContent = 5 * time.Minute
)

// Filter is one milter of a virtual server or connector, and how it has fared.
type Filter struct {
	set  *Set
	spec *directoryv1.Milter
	log  *zap.Logger

	name, owner               string // "rspamd", "VirtualServer/mx"
	network, address          string
	connect, command, content time.Duration

	fault   atomic.Pointer[fault] // nil: none is known
	seen    atomic.Int64          // when it last took a connection, in Unix seconds
	probing atomic.Bool
}

func newFilter(s *Set, owner string, spec *directoryv1.Milter) *Filter {
	t := spec.GetTimeouts()
	f := &Filter{
		set: s, spec: spec, name: directory.MilterName(spec), owner: owner,
		connect: cmp.Or(t.GetConnect().AsDuration(), defaultConnect),
		command: cmp.Or(t.GetCommand().AsDuration(), defaultCommand),
		content: cmp.Or(t.GetContent().AsDuration(), defaultContent),
	}
	f.network, f.address, _ = directory.MilterAddress(spec.GetAddress()) // validated when it was written
	f.log = s.c.Logger.With(zap.String("milter", f.name), zap.String("owner", owner))
	return f
}

// fault is the last failure of a filter.
type fault struct {
	err   error
	about string // what it was asked about
	since time.Time
}

func (f *fault) unreachable() bool { return f != nil && errors.As(f.err, new(unreachable)) }

func (f *fault) hangs() bool {
	var n net.Error
	return f != nil && errors.As(f.err, &n) && n.Timeout()
}

func (f *fault) Error() string {
	switch {
	case f.hangs() && f.unreachable():
		return "no answer to a new connection in time"
	case f.hangs():
		return "no answer about the " + f.about + " in time"
	case isClosed(f.err):
		return "it closed the connection"
	}
	return oneLine(f.err.Error())
}

// failed notes a failure. id is the message that met it; a probe has none, and logs only news.
func (f *Filter) failed(about string, err error, id string) *fault {
	now := &fault{err, about, time.Now()}
	before := f.fault.Load()
	if before != nil {
		now.since = before.since
	}
	f.fault.Store(now)
	if id != "" || before == nil {
		f.log.Warn("milter_failed", zap.String("id", id), zap.String("address", f.address), zap.Error(now),
			zap.String("cure", "start the filter or read its log; if it is only slow, raise its timeouts"))
	}
	return now
}

// reached notes a negotiation. That says nothing for a filter that fails on messages.
func (f *Filter) reached() {
	f.seen.Store(time.Now().Unix())
	if old := f.fault.Load(); old.unreachable() {
		f.recovered(old)
	}
}

// worked notes a verdict. One on the envelope says nothing for a filter that fails on content.
func (f *Filter) worked(about string) {
	old := f.fault.Load()
	if old == nil || old.unreachable() {
		return
	}
	if about == "content" || old.about != "content" {
		f.recovered(old)
	}
}

func (f *Filter) recovered(old *fault) {
	if f.fault.CompareAndSwap(old, nil) {
		f.log.Info("milter_recovered")
	}
}

func (f *Filter) probe(ctx context.Context) {
	defer f.probing.Store(false)
	if c, err := f.open(ctx, nil); err == nil {
		c.close()
	} else if ctx.Err() == nil {
		f.failed("", err, "")
	}
}

// Check connects and negotiates. It shows the filter no message.
func (f *Filter) Check(ctx context.Context) error {
	c, err := f.open(ctx, nil)
	switch {
	case err != nil && ctx.Err() != nil:
		return errors.New("no answer to a new connection in time")
	case err != nil:
		return &fault{err: err}
	}
	c.close()
	return nil
}

// FailsOnMail returns the failure that a message has met, unless the filter has worked since.
func (f *Filter) FailsOnMail() error {
	if last := f.fault.Load(); last != nil && !last.unreachable() {
		return last
	}
	return nil
}

// Spec is the filter's entry in the configuration.
func (f *Filter) Spec() *directoryv1.Milter { return f.spec }

func (f *Filter) count(result string) { f.set.results.WithLabelValues(f.owner, f.name, result).Inc() }
