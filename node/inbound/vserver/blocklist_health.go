package vserver

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// The ways in which a block list fails its test points (RFC 5782 section 5).
var (
	ErrListsEverybody = errors.New("the list has every address, so it is ignored")
	ErrListsNobody    = errors.New("the list lacks its test address 127.0.0.2")
)

// ListLookup gives the A records of a name in a block list.
type ListLookup func(ctx context.Context, name string) ([]netip.Addr, error)

func (l *blockList) hasAddress(ctx context.Context, ask ListLookup, ip netip.Addr) (bool, error) {
	return l.hasName(ctx, ask, l.queryName(ip))
}

func (l *blockList) hasName(ctx context.Context, ask ListLookup, question string) (bool, error) {
	answers, err := ask(ctx, question)
	return slices.ContainsFunc(answers, l.isListing), ignoreNotFound(err)
}

// testNames is discriminates for a list of names, which must not have the name "invalid".
func (l *blockList) testNames(ctx context.Context, ask ListLookup) error {
	if listed, err := l.hasName(ctx, ask, "invalid."+l.zone); !listed {
		return err
	}
	return ErrListsEverybody
}

// testAddresses returns nil if the list leaves some address out. Lists that close down often begin
// to list every address. No list may have 127.0.0.1, but those of unroutable networks do, so the
// address of a root name server, which sends no mail, must be listed too.
func (l *blockList) testAddresses(ctx context.Context, ask ListLookup) error {
	for _, innocent := range [][4]byte{{127, 0, 0, 1}, {198, 41, 0, 4}} {
		if listed, err := l.hasAddress(ctx, ask, netip.AddrFrom4(innocent)); !listed {
			return err
		}
	}
	return ErrListsEverybody
}

// CheckBlockList asks a list for its test points.
func CheckBlockList(ctx context.Context, ask ListLookup, spec *directoryv1.BlockList) error {
	l := newBlockList(spec.GetZone(), spec.GetCodes())
	if err := l.testAddresses(ctx, ask); err != nil {
		return err
	}
	l.codes, l.patterns = nil, nil // The test address need not have the codes that the administrator has chosen.
	answers, err := ask(ctx, l.queryName(netip.AddrFrom4([4]byte{127, 0, 0, 2})))
	switch err = ignoreNotFound(err); {
	case err != nil || slices.ContainsFunc(answers, l.isListing):
		return err
	case len(answers) > 0:
		return fmt.Errorf("%w, and answers %s instead", ErrListsNobody, answers[0])
	}
	return ErrListsNobody
}
