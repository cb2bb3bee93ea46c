package vserver

import (
	"cmp"
	"context"
	"errors"
	"net/netip"
	"slices"
	"time"

	"github.com/postroad/postroad/node/mail"
)

// Resolver asks DNS on behalf of virtual servers. An error that says of itself
// "Temporary() bool" false means that there is nothing; every other that nobody
// knows now.
type Resolver interface {
	// Names are the host names of an address (PTR).
	Names(ctx context.Context, ip netip.Addr) ([]string, error)
	// Addrs are the addresses of a host.
	Addrs(ctx context.Context, name string) ([]netip.Addr, error)
	// Listed are the IPv4 addresses that a list of addresses in DNS has for a
	// name (RFC 5782 section 2.1); none and no error where there are none.
	Listed(ctx context.Context, name string) ([]netip.Addr, error)
	// NullMX says whether a domain has declared that it takes no mail (RFC 7505).
	NullMX(ctx context.Context, domain string) (bool, error)
	// Records gives the data of a name's records of one type. A null MX is the empty text.
	Records(ctx context.Context, name string, kind uint16) (data []string, exists bool, err error)
}

// Bounds of the search for a client's name.
const (
	hostTimeout = 5 * time.Second
	// maxHostNames of one address are tried; more is not meant seriously.
	maxHostNames = 4
)

// hostLookup finds out the name of a client's address, once and when first asked. It
// belongs to the goroutine of the connection.
type hostLookup struct {
	ctx context.Context
	dns Resolver
	ip  netip.Addr

	done         bool
	verifiedName string
	err          error
	// reverseName is the first name in the PTR records, which need not lead back to the address.
	reverseName string
}

// name is the host name that the address leads to and that leads back to the
// address: anybody can write anybody's name into his own reverse zone. It is ""
// if there is none; then err tells whether that is for sure (nil).
func (h *hostLookup) name() (string, error) {
	if h.done || h.dns == nil || !h.ip.IsValid() {
		return h.verifiedName, h.err
	}
	h.done = true
	ctx, cancel := context.WithTimeout(h.ctx, hostTimeout)
	defer cancel()
	names, err := h.dns.Names(ctx, h.ip)
	if err != nil {
		h.err = ignoreNotFound(err)
		return "", h.err
	}
	h.reverseName = mail.DomainKey(cmp.Or(names...))
	for _, n := range names[:min(len(names), maxHostNames)] {
		addrs, err := h.dns.Addrs(ctx, n)
		if slices.Contains(addrs, h.ip) {
			h.verifiedName, h.err = mail.DomainKey(n), nil
			return h.verifiedName, nil
		}
		if err != nil && h.err == nil {
			h.err = ignoreNotFound(err)
		}
	}
	return "", h.err
}

// ignoreNotFound is nil for the certainty that there is nothing.
func ignoreNotFound(err error) error {
	var t interface{ Temporary() bool }
	if errors.As(err, &t) && !t.Temporary() {
		return nil
	}
	return err
}
