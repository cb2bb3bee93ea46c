package client

import (
	"context"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc"

	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

// The records have no index of parts of addresses, so a lookup reads at most arrivalPages pages of arrivals.
const (
	arrivalsOfPage = 2000
	arrivalPages   = 5
	// mostRecipients bounds the matches that are kept, because a short text may fit every address.
	mostRecipients = 1000
)

// recentRecipients finds addresses in the latest mail of a search's period, the latest first. A relay has no other
// list of them. It stops after the first page with a fit, or after pages. back is how far it has read, and is zero for the whole period.
func recentRecipients(ctx context.Context, conn grpc.ClientConnInterface, p part, req *trackingv1.SearchRequest, pages int) (matches []Match, back time.Time, whole bool) {
	ask := &trackingv1.SearchRequest{Kinds: []trackingv1.EventKind{trackingv1.EventKind_EVENT_KIND_RECEIVE}, Limit: arrivalsOfPage,
		SinceUnixUs: req.GetSinceUnixUs(), UntilUnixUs: req.GetUntilUnixUs(), AllNodes: req.GetAllNodes(), Node: req.GetNode()}
	seen := map[string]bool{}
	whole = true
	for ; pages > 0 && len(matches) == 0; pages-- {
		m, err := Search(ctx, conn, ask)
		if err != nil {
			return nil, back, false
		}
		delete(m.GetIncomplete(), NoRoom) // back tells of that
		whole = whole && len(m.GetMissing())+len(m.GetIncomplete()) == 0
		for _, e := range slices.Backward(m.GetEvents()) {
			for _, address := range e.GetRecipients() {
				if match := p.recipient(address); match.fit != noFit && !seen[address] && len(matches) < mostRecipients {
					seen[address] = true
					matches = append(matches, match)
				}
			}
		}
		if !m.GetLimited() || len(m.GetEvents()) == 0 {
			return matches, time.Time{}, whole
		}
		back = time.UnixMicro(m.GetEvents()[0].GetTimeUnixUs())
		ask.UntilUnixUs = back.UnixMicro() + 1 // The page may have ended among the events of one microsecond.
	}
	return matches, back, whole
}

// recipient leaves out the domain as [knownPeople] does. No address that a client has chosen outranks one of our names.
func (p part) recipient(address string) Match {
	name, _, isAddress := strings.Cut(address, "@")
	if !isAddress {
		return Match{}
	}
	if strings.Contains(p.String(), "@") {
		name = address
	}
	return Match{address, "the recipient " + address, min(p.fits(name), wholeWord)}
}
