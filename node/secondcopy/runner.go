package secondcopy

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/node/cluster/cutoff"
	"github.com/postroad/postroad/node/cluster/transport"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/spool"
)

// Config configures a Runner. All fields except Dial, Lines, Connections and Saved are required.
type Config struct {
	Self      mail.GUID
	Directory func() *directory.Configuration // the organisation's current configuration
	Spool     *spool.Spool

	// Identify returns the server named in the certificate of an incoming connection. ClientTLS returns settings that
	// accept only the given server.
	Identify  func(tls.ConnectionState) (mail.GUID, error)
	ClientTLS func(mail.GUID) (*tls.Config, error)
	Dial      func(ctx context.Context, address string) (net.Conn, error)
	// Lines extends the time limits for nodes behind slow lines. It may be nil.
	Lines *transport.Lines
	// Connections closes connections whose certificates are withdrawn. It may be nil.
	Connections *cutoff.Set

	// Alive reports whether a server is up according to link state.
	Alive func(mail.GUID) bool
	// CutOff reports whether this node reaches neither etcd nor any other node. An owner's silence then does not show
	// that the owner is down.
	CutOff func() bool
	// Pressed reports whether this node is short of resources (back pressure). It then tells owners that it is full,
	// so that they send new copies elsewhere.
	Pressed func() bool

	// Progress encodes the delivery state of a message, which a keeper needs besides the envelope.
	Progress func(spool.Stored) ([]byte, error)
	// Blocked reports whether a result of Progress says that the message's client is blocked. It may be nil.
	Blocked func(progress []byte) bool
	// Adopt turns a copy into a message for Spool. why is the reason for the takeover, in words for administrators.
	// The keeper stores the message and then calls announce, which hands it to the queues.
	Adopt func(owner mail.GUID, why string, envelope, progress, orders []byte, content io.Reader) (in spool.Incoming, announce func(), err error)
	// Relinquish deletes messages that another server has taken over.
	Relinquish func(ctx context.Context, ids []mail.ID, to string) error
	// Park keeps the queues from sending or changing a message until Unpark, Relinquish or their shutdown. It reports false
	// if the message cannot be handed over before ctx ends.
	Park   func(ctx context.Context, id mail.ID) bool
	Unpark func(id mail.ID)
	// GiveFailed passes each message of this node's failed mail to take, and deletes it once take has succeeded.
	// TakeFailed stores such a message of another node.
	GiveFailed func(ctx context.Context, take TakeFailed) (given int, err error)
	TakeFailed TakeFailed
	// RestoreOrders is called with a keeper's copy of the orders (the control record) if it is newer than Spool, which
	// was therefore replaced or rolled back.
	RestoreOrders func(record []byte) error
	// Saved is told how many messages a keeper has taken over that Spool lacks. rolledBack says that the marks
	// of their copies prove Spool to be in an older state. It may be nil.
	Saved func(keeper string, messages int64, rolledBack bool)

	Logger *zap.Logger
}

func (c *Config) server(g mail.GUID) (directory.Server, bool) {
	return c.Directory().ServerByGUID(g)
}

func (c *Config) name(g mail.GUID) string {
	if s, ok := c.server(g); ok {
		return s.Name
	}
	return g.String()
}

const (
	// newsEvery is how often news is sent. Mail delivered within that time before a crash may be delivered twice.
	newsEvery = 100 * time.Millisecond
	// tickEvery is how often owner and keeper check their time limits.
	tickEvery = 250 * time.Millisecond
	heartbeat = time.Second
	// deadAfter is how long a stream may be silent before it is closed. moving.go extends it for a slow line.
	deadAfter = 10 * time.Second
)

// Runner runs a node's two roles, owner and keeper. It is safe for concurrent use.
type Runner struct {
	*owner
	*keeper
}

// Open returns a Runner that knows this node's messages and the copies that it keeps. It must be called before the queues
// start. Until Run has tried to reach the keepers, nothing is copied and AwaitKeepers blocks.
func Open(c Config) *Runner {
	if c.Dial == nil {
		c.Dial = func(ctx context.Context, address string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "tcp", address)
		}
	}
	o := openOwner(&c)
	return &Runner{o, openKeeper(&c, o)}
}

// Run copies and takes over mail until ctx ends, and then sends the keepers the last news.
func (r *Runner) Run(ctx context.Context) error {
	var all sync.WaitGroup
	all.Go(func() { r.owner.run(ctx) })
	all.Go(func() { r.owner.followSettings(ctx) })
	all.Go(func() { r.owner.handOverWhileLeaving(ctx) })
	all.Go(func() { r.owner.handFailedMailOverWhileLeaving(ctx) })
	all.Go(func() { r.keeper.run(ctx) })
	all.Wait()
	return nil
}

// Status describes both roles.
func (r *Runner) Status() Status {
	s := r.owner.status()
	s.Owners = r.keeper.status() // the nodes for which this node keeps copies
	return s
}

// tickPause is the time until the next tick. A node that neither makes nor keeps copies has no time limit to check, and need not wake for it.
func tickPause(inUse bool) time.Duration {
	if inUse {
		return tickEvery
	}
	return pace.Aligned(time.Second)
}
