package vserver

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// This file asks a single DNS block list, and tests whether the list still works. Lists that close down often begin to
// list every address, which would refuse all mail.

// These errors say how a block list fails its test points (RFC 5782 section 5).
var (
	ErrListsEverybody = errors.New("the list has every address, so it is ignored")
	ErrListsNobody    = errors.New("the list lacks its test address 127.0.0.2")
)

// ListLookup gives the A records of a name in a block list.
type ListLookup func(ctx context.Context, name string) ([]netip.Addr, error)

// hasAddress reports whether the list has an IP address.
func (l *blockList) hasAddress(ctx context.Context, ask ListLookup, ip netip.Addr) (bool, error) {
	return l.hasName(ctx, ask, l.queryName(ip))
}

// hasName looks up a full query name, which ends with the zone, and reports whether an answer is a listing. A name that
// does not exist is no error.
func (l *blockList) hasName(ctx context.Context, ask ListLookup, question string) (bool, error) {
	answers, err := ask(ctx, question)
	return slices.ContainsFunc(answers, l.isListing), ignoreNotFound(err)
}

// testNames tests a list of domain names. It returns ErrListsEverybody if the list has the name "invalid", which no
// list may have, and otherwise the error of the lookup.
func (l *blockList) testNames(ctx context.Context, ask ListLookup) error {
	if listed, err := l.hasName(ctx, ask, "invalid."+l.zone); !listed {
		return err
	}
	return ErrListsEverybody
}

// testAddresses tests a list of IP addresses, and returns ErrListsEverybody if it has two innocent ones. No list may
// have 127.0.0.1, but lists of unroutable networks do. So the list is condemned only if it also has 198.41.0.4, a root
// name server, which sends no mail. A failed lookup returns its error.
func (l *blockList) testAddresses(ctx context.Context, ask ListLookup) error {
	for _, innocent := range [][4]byte{{127, 0, 0, 1}, {198, 41, 0, 4}} {
		if listed, err := l.hasAddress(ctx, ask, netip.AddrFrom4(innocent)); !listed {
			return err
		}
	}
	return ErrListsEverybody
}

// CheckBlockList returns nil if a list works: it must not have every address, and it must have the test address
// 127.0.0.2.
func CheckBlockList(ctx context.Context, ask ListLookup, spec *directoryv1.BlockList) error {
	l := newBlockList(spec.GetZone(), spec.GetCodes())
	if err := l.testAddresses(ctx, ask); err != nil {
		return err
	}
	// The test address need not have the codes that the administrator has chosen.
	l.codes = nil
	l.patterns = nil
	answers, err := ask(ctx, l.queryName(netip.AddrFrom4([4]byte{127, 0, 0, 2})))
	err = ignoreNotFound(err)
	switch {
	case err != nil || slices.ContainsFunc(answers, l.isListing):
		return err
	case len(answers) > 0:
		return fmt.Errorf("%w, and answers %s instead", ErrListsNobody, answers[0])
	}
	return ErrListsNobody
}
