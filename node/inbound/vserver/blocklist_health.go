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

func (l *blockList) has(ctx context.Context, ask ListLookup, ip netip.Addr) (bool, error) {
	return l.lists(ctx, ask, l.question(ip))
}

func (l *blockList) lists(ctx context.Context, ask ListLookup, question string) (bool, error) {
	answers, err := ask(ctx, question)
	return slices.ContainsFunc(answers, l.means), unlessCertain(err)
}

// discriminatesNames is discriminates for a list of names, which must not have the name "invalid".
func (l *blockList) discriminatesNames(ctx context.Context, ask ListLookup) error {
	if listed, err := l.lists(ctx, ask, "invalid."+l.zone); !listed {
		return err
	}
	return ErrListsEverybody
}

// discriminates returns nil if the list leaves some address out. Lists that close down often begin
// to list every address. No list may have 127.0.0.1, but those of unroutable networks do, so the
// address of a root name server, which sends no mail, must be listed too.
func (l *blockList) discriminates(ctx context.Context, ask ListLookup) error {
	for _, innocent := range [][4]byte{{127, 0, 0, 1}, {198, 41, 0, 4}} {
		if listed, err := l.has(ctx, ask, netip.AddrFrom4(innocent)); !listed {
			return err
		}
	}
	return ErrListsEverybody
}

// CheckBlockList asks a list for its test points.
func CheckBlockList(ctx context.Context, ask ListLookup, spec *directoryv1.BlockList) error {
	l := newList(spec.GetZone(), spec.GetCodes())
	if err := l.discriminates(ctx, ask); err != nil {
		return err
	}
	l.codes, l.patterns = nil, nil // The test address need not have the codes that the administrator has chosen.
	answers, err := ask(ctx, l.question(netip.AddrFrom4([4]byte{127, 0, 0, 2})))
	switch err = unlessCertain(err); {
	case err != nil || slices.ContainsFunc(answers, l.means):
		return err
	case len(answers) > 0:
		return fmt.Errorf("%w, and answers %s instead", ErrListsNobody, answers[0])
	}
	return ErrListsNobody
}
