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

// This file finds the host name of a client by forward-confirmed reverse DNS.

// Resolver asks DNS on behalf of virtual servers. An error whose method Temporary returns false means that the records
// do not exist. Every other error means that the answer is not known now.
type Resolver interface {
	// Names are the host names of an address (PTR).
	Names(ctx context.Context, ip netip.Addr) ([]string, error)
	// Addrs are the addresses of a host.
	Addrs(ctx context.Context, name string) ([]netip.Addr, error)
	// Listed returns the A records of a name in a DNS block list (RFC 5782 section 2.1). A name that is not listed has
	// none, which is no error.
	Listed(ctx context.Context, name string) ([]netip.Addr, error)
	// NullMX says whether a domain has declared that it takes no mail (RFC 7505).
	NullMX(ctx context.Context, domain string) (bool, error)
	// Records gives the data of a name's records of one type. A null MX is the empty text.
	Records(ctx context.Context, name string, kind uint16) (data []string, exists bool, err error)
}

// These bounds keep a client's own name servers from holding up a session.
const (
	hostTimeout = 5 * time.Second
	// maxHostNames is how many PTR records of one address are tried.
	maxHostNames = 4
)

// hostLookup finds the name of a client's address when it is first needed, and remembers the result. Only the goroutine
// of the connection may use it.
type hostLookup struct {
	ctx context.Context
	dns Resolver
	ip  netip.Addr

	// done is true once the lookup has been made, so that the fields below are set.
	done         bool
	verifiedName string
	err          error
	// reverseName is the first name in the PTR records, which need not lead back to the address.
	reverseName string
}

// name returns the client's verified host name, which is a name in the PTR records that resolves back to the address. A
// PTR record alone proves nothing, because the owner of an address can put any name there. If the name is empty, a nil
// error means that there is none, and another error means that DNS has failed.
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
			h.verifiedName = mail.DomainKey(n)
			h.err = nil
			return h.verifiedName, nil
		}
		if err != nil && h.err == nil {
			h.err = ignoreNotFound(err)
		}
	}
	return "", h.err
}

// ignoreNotFound returns nil for a Resolver's error that says that the records do not exist, and any other error
// unchanged.
func ignoreNotFound(err error) error {
	var t interface{ Temporary() bool }
	if errors.As(err, &t) && !t.Temporary() {
		return nil
	}
	return err
}
