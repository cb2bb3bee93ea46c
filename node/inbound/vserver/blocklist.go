package vserver

import (
	"context"
	"encoding/hex"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"go.uber.org/zap"

	"cmp"

	"github.com/postroad/postroad/node/mail"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

const defaultListTimeout = 5 * time.Second

// blockLists are lists of addresses in DNS (RFC 5782).
type blockLists struct {
	lists            []blockList
	exempt           []netip.Prefix
	exemptRecipients addressSet
	timeout          time.Duration
}

type blockList struct {
	zone   string
	codes  []netip.Prefix
	reply  string
	dryRun bool
	// Only the lists of checks have these.
	patterns []*directory.AnswerPattern
	weight   int
}

func newBlockList(zone string, answers []string) blockList {
	l := blockList{zone: mail.DomainKey(zone), codes: parseNetworks(answers), weight: 1}
	for _, a := range answers {
		if p := directory.ParseAnswerPattern(a); p != nil {
			l.patterns = append(l.patterns, p)
		}
	}
	return l
}

func newBlockLists(b *directoryv1.BlockLists) blockLists {
	all := blockLists{
		exempt:           parseNetworks(b.GetExemptNetworks()),
		exemptRecipients: newAddressSet(b.GetExemptRecipients()),
		timeout:          cmp.Or(b.GetTimeout().AsDuration(), defaultListTimeout),
	}
	for _, l := range b.GetLists() {
		all.lists = append(all.lists, blockList{
			zone: mail.DomainKey(l.GetZone()), codes: parseNetworks(l.GetCodes()), dryRun: l.GetDryRun(),
			reply: cmp.Or(l.GetReply(), "{address} is listed by {zone}"),
		})
	}
	return all
}

// appliesTo says whether a client is looked up.
func (b *blockLists) appliesTo(c client) bool {
	return len(b.lists) > 0 && c.isStranger() && c.ip.IsValid() && !inNetworks(b.exempt, c.ip)
}

// queryName is the name to look up (RFC 5782 sections 2.1 and 2.4).
func (l *blockList) queryName(ip netip.Addr) string {
	if ip = ip.Unmap(); ip.Is4() {
		b := ip.As4()
		return fmt.Sprintf("%d.%d.%d.%d.%s", b[3], b[2], b[1], b[0], l.zone)
	}
	b := ip.As16()
	digits := hex.EncodeToString(b[:])
	var name strings.Builder
	for i := len(digits) - 1; i >= 0; i-- {
		name.WriteByte(digits[i])
		name.WriteByte('.')
	}
	return name.String() + l.zone
}

// isListing says whether an answer is a listing.
func (l *blockList) isListing(answer netip.Addr) bool {
	if len(l.codes)+len(l.patterns) > 0 {
		return inNetworks(l.codes, answer) || slices.ContainsFunc(l.patterns, func(p *directory.AnswerPattern) bool { return p.Has(answer) })
	}
	// RFC 5782 section 2.3; lists that refuse to answer say so with 127.255.255.x.
	b := answer.Unmap().As4()
	return b[0] == 127 && (b[1] != 255 || b[2] != 255)
}

func (l *blockList) replyFor(ip netip.Addr) string {
	return strings.NewReplacer("{address}", ip.String(), "{zone}", l.zone).Replace(l.reply)
}

// listSearch is the search for one client in all lists. It runs while the client
// goes on talking.
type listSearch struct {
	done chan struct{}
	hits []*blockList // by list; nil where the client is not listed
}

// search asks all lists at once. A list that fails, does not answer in time or
// lists every address, lists nobody.
func (b *blockLists) search(ctx context.Context, dns Resolver, ip netip.Addr, log *zap.Logger) *listSearch {
	s := &listSearch{done: make(chan struct{}), hits: make([]*blockList, len(b.lists))}
	if dns == nil {
		close(s.done)
		return s
	}
	ctx, cancel := context.WithTimeout(ctx, b.timeout)
	var wg sync.WaitGroup
	for i := range b.lists {
		wg.Go(func() {
			l := &b.lists[i]
			listed, err := l.hasAddress(ctx, dns.Listed, ip)
			if listed {
				err = l.testAddresses(ctx, dns.Listed)
			}
			if err != nil {
				log.Warn("block_list_failed", zap.String("zone", l.zone), zap.Stringer("address", ip), zap.Error(err))
			} else if listed {
				s.hits[i] = l
			}
		})
	}
	go func() {
		wg.Wait()
		cancel()
		close(s.done)
	}()
	return s
}

// wait waits for all answers; hit is the first list, in their order, that
// counts, dry are those that only look.
func (s *listSearch) wait() (hit *blockList, dry []*blockList) {
	<-s.done
	for _, l := range s.hits {
		switch {
		case l == nil:
		case l.dryRun:
			dry = append(dry, l)
		case hit == nil:
			hit = l
		}
	}
	return hit, dry
}
