package etcd

import (
	"cmp"
	"context"
	"slices"
)

// Seat is a member's entry in etcd's own list.
type Seat struct {
	ID                   uint64
	Name                 string
	ClientURLs, PeerURLs []string
	// Holder is the common name in the certificate that the member showed; empty if it did not answer.
	Holder string
}

// Seats lists the members by ID. It needs one member that answers, but no majority.
func (d *Directory) Seats(ctx context.Context) ([]Seat, error) {
	listing, cancel := d.line.within(ctx, membersWithin)
	defer cancel()
	list, err := d.memberList(listing)
	if err != nil {
		return nil, classify(err)
	}
	addresses := slices.Clone(d.client.Endpoints())
	for _, m := range list.Members {
		addresses = append(addresses, m.GetClientURLs()...)
	}
	slices.Sort(addresses)
	asking, cancel := d.line.within(ctx, membersWithin)
	defer cancel()
	answers := d.statuses(asking, slices.Compact(addresses))
	var seats []Seat
	for _, m := range list.Members {
		s := Seat{ID: m.GetID(), Name: m.GetName(), ClientURLs: m.GetClientURLs(), PeerURLs: m.GetPeerURLs()}
		for _, a := range answers {
			if a.err == nil && a.Header.GetMemberId() == s.ID {
				s.Holder = a.holder
			}
		}
		seats = append(seats, s)
	}
	slices.SortFunc(seats, func(a, b Seat) int { return cmp.Compare(a.ID, b.ID) })
	return seats, nil
}
