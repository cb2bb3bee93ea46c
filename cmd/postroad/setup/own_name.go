package setup

import (
	"context"
	"net"
)

// useOwnName lets a container reach itself without DNS, if it has founded its etcd under a name.
func (h *Host) useOwnName(p progress) {
	if !h.inImage {
		return
	}
	h.ownName = p.OwnName
	if p.Init != nil && p.Init.Address == "" {
		h.ownName = p.Init.Hostname
	}
}

// reach returns the address at which this host connects to "host:port".
func (h *Host) reach(address string) string {
	host, port, err := net.SplitHostPort(address)
	if err != nil || h.ownName == "" || host != h.ownName {
		return address
	}
	return net.JoinHostPort("127.0.0.1", port)
}

// dial connects to a node or a member of etcd.
func (h *Host) dial(ctx context.Context, address string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, "tcp", h.reach(address))
}
