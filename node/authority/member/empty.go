package member

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"

	"go.uber.org/zap"

	"github.com/postroad/postroad/store/etcd/protocol"
)

// emptyProtocol is the ALPN name (RFC 7301) that only a member without a database accepts. The
// handshake is the whole answer.
const emptyProtocol = "postroad-empty"

// whereToJoin returns the client URLs at which a member without a database looks for its etcd. It
// returns none if the member is to found one. Silence is never a reason for that, because the
// other members may only be starting or cut off.
func (c Config) whereToJoin(ctx context.Context) ([]string, error) {
	if foundRequest.pending(c.Dir) {
		return nil, nil
	}
	if c.KnownMembers == nil {
		return c.Join, nil
	}
	known, err := c.KnownMembers(ctx)
	others := slices.DeleteFunc(slices.Concat(c.Join, known), func(u string) bool { return protocol.HostPort(u) == c.ClientAddress })
	slices.Sort(others)
	switch others = slices.Compact(others); {
	case len(c.Join) > 0 && len(others) == 0:
		return c.Join, nil
	case len(c.Join) > 0:
		return others, nil
	case err != nil:
		return nil, fmt.Errorf("this member has no data, and asks the node of its host for the other members: %w; start that node; if it has lost "+
			"its data too, use `postroadctl node add %s --etcd` and `postroad join`, or `postroad recover` if no other member is left", err, c.Name)
	case slices.ContainsFunc(others, func(u string) bool { return !c.isEmpty(ctx, u) }):
		return others, nil
	}
	cmp.Or(c.Logger, zap.NewNop()).Warn("etcd_founded_empty", zap.Strings("others", others),
		zap.String("cure", "no member has the configuration any more; restore it with postroad recover or postroadctl directory restore"))
	return nil, nil
}

// isEmpty reports whether the member at a client URL says that it has no database.
func (c Config) isEmpty(ctx context.Context, url string) bool {
	ctx, cancel := context.WithTimeout(ctx, answerWithin)
	defer cancel()
	dialer := tls.Dialer{Config: c.Identity.EtcdTLS()}
	dialer.Config.NextProtos = []string{emptyProtocol}
	conn, err := dialer.DialContext(ctx, "tcp", protocol.HostPort(url))
	if err != nil {
		return false
	}
	defer conn.Close()
	return conn.(*tls.Conn).ConnectionState().NegotiatedProtocol == emptyProtocol
}

// sayEmpty answers isEmpty at the client address until stop is called. It hangs up on other clients.
func (c Config) sayEmpty(ctx context.Context, address string) (stop func(), err error) {
	if c.Identity == nil {
		return func() {}, nil
	}
	l, err := net.Listen("tcp", address)
	if err != nil {
		return nil, err
	}
	config := c.Identity.ServerTLS()
	config.NextProtos = []string{emptyProtocol}
	config.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		if !slices.Contains(hello.SupportedProtos, emptyProtocol) {
			return nil, errors.Join(net.ErrClosed, hello.Conn.Close()) // an alert would look like a fault of the certificates
		}
		return nil, nil
	}
	ctx, cancel := context.WithCancel(ctx)
	var serving sync.WaitGroup
	serving.Go(func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			serving.Go(func() {
				defer conn.Close()
				ctx, cancel := context.WithTimeout(ctx, greetWithin)
				defer cancel()
				_ = tls.Server(conn, config).HandshakeContext(ctx) // the other member asks again
			})
		}
	})
	return func() { cancel(); _ = l.Close(); serving.Wait() }, nil
}
