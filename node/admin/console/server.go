package console

import (
	"context"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"
	"golang.org/x/net/netutil"

	"github.com/postroad/postroad/internal/requestlimit"
)

// These limits keep the console from taking the files, memory and processors that mail needs.
const (
	maxConnections = 256
	maxRequests    = 64 // that are being answered at one time
)

// Limit makes further browsers wait while the console has its most connections, and bounds the
// memory of those that have no session.
func Limit(l net.Listener) net.Listener {
	return new(requestlimit.Lobby).Listener(netutil.LimitListener(l, maxConnections))
}

// Serve answers browsers until ctx ends, and then ends all sessions.
func (c *Console) Serve(ctx context.Context, l net.Listener) error {
	defer c.Close()
	errorLog, err := zap.NewStdLogAt(c.cfg.Logger, zap.DebugLevel) // anybody can cause a failed handshake
	if err != nil {
		return err
	}
	s := &http.Server{
		Handler: c, ErrorLog: errorLog, BaseContext: func(net.Listener) context.Context { return ctx }, MaxHeaderBytes: 64 << 10,
		ConnState: new(crowd).changed, ReadHeaderTimeout: 10 * time.Second, ReadTimeout: time.Minute, WriteTimeout: 15 * time.Minute, IdleTimeout: 30 * time.Second,
	}
	requestlimit.Guard(s)
	defer context.AfterFunc(ctx, func() { _ = s.Close() })()
	err = s.Serve(l)
	if ctx.Err() == nil {
		return err
	}
	return nil
}

// isCalled reports whether a Host header names this console. A foreign site could otherwise point
// its own name at the console's address (DNS rebinding). It cannot do that with an IP address. The
// port is free, because a tunnel may change it.
func (c *Console) isCalled(header string) bool {
	host, _, err := net.SplitHostPort(header)
	if err != nil {
		host = strings.Trim(header, "[]")
	}
	if _, err := netip.ParseAddr(host); err == nil {
		return true
	}
	is := func(name string) bool {
		return name != "" && strings.EqualFold(strings.TrimSuffix(name, "."), strings.TrimSuffix(host, "."))
	}
	return is("localhost") || slices.ContainsFunc(c.cfg.Names, is)
}
