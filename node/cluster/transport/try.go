package transport

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"time"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/internal/phrase"
)

// DialFunc connects to a "host:port", as [Dial] does.
type DialFunc func(ctx context.Context, address string) (net.Conn, error)

// Try finds out what lies between this host and a TLS server, and takes no longer than within.
// It returns FaultOther if the server takes part in a handshake, even if a certificate is refused.
//
// A handshake has full-sized packets in both directions, so it stalls on a path that drops them.
// It also stalls if the server's process hangs, because the kernel accepts connections for it.
// A second connection, which needs only small packets, tells the two apart.
func Try(ctx context.Context, dial DialFunc, address string, config *tls.Config, within time.Duration) phrase.Fault {
	return (*Lines)(nil).Try(ctx, dial, address, config, within)
}

// Try is the function [Try] with a limit that follows the line.
func (l *Lines) Try(ctx context.Context, dial DialFunc, address string, config *tls.Config, within time.Duration) phrase.Fault {
	ctx, cancel := l.Within(ctx, address, within)
	defer cancel()
	conn, err := dial(ctx, address)
	if err != nil {
		return DialFault(err)
	}
	defer conn.Close()
	alive := make(chan bool, 1)
	go func() { alive <- pace.Sleep(ctx, within/4) && hangsUp(ctx, dial, address) }()
	switch err := tls.Client(conn, config).HandshakeContext(ctx); {
	case err == nil || ctx.Err() == nil:
		return phrase.FaultOther
	case <-alive:
		return phrase.FaultStalls
	}
	return phrase.FaultHangs
}

// hangsUp reports whether the server closes a connection on which the client has nothing to say.
func hangsUp(ctx context.Context, dial DialFunc, address string) bool {
	conn, err := dial(ctx, address)
	if err != nil {
		return false
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	if tcp, ok := conn.(*net.TCPConn); !ok || tcp.CloseWrite() != nil {
		return false
	}
	_, err = io.Copy(io.Discard, conn)
	return err == nil
}

// DialFault classifies the error of a connection that did not open.
func DialFault(err error) phrase.Fault {
	if _, ok := errors.AsType[*net.DNSError](err); ok {
		return phrase.FaultDNS
	}
	switch timeout, ok := errors.AsType[net.Error](err); {
	case errors.Is(err, syscall.ECONNREFUSED):
		return phrase.FaultRefused
	case ok && timeout.Timeout(), errors.Is(err, syscall.EHOSTUNREACH), errors.Is(err, syscall.ENETUNREACH),
		errors.Is(err, os.ErrPermission): // a firewall of this host
		return phrase.FaultSilent
	}
	return phrase.FaultOther
}
