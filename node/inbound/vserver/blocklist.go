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

// This file looks clients up in DNS block lists (DNSBL, RFC 5782). The lists come from a virtual server's setting
// blockLists, or from an entry of its setting checks.

// defaultListTimeout bounds the wait for a block list.
const defaultListTimeout = 5 * time.Second

// unnamedList stands for the zone in the default replies, because the zone of a paid list contains the access key.
const unnamedList = "a DNS block list"

// blockLists is a group of lists that are asked together.
type blockLists struct {
	lists []blockList
	// exempt has the networks whose clients are not looked up.
	exempt []netip.Prefix
	// exemptRecipients get mail even from a listed client.
	exemptRecipients addressSet
	timeout          time.Duration
}

// blockList is one list, which is named by its DNS zone.
type blockList struct {
	zone string
	// codes are the answers that count as a listing. See isListing for the default.
	codes []netip.Prefix
	// reply is the text of the refusal, with the placeholders {address} and {zone}.
	reply string
	// dryRun is true if a listing is only logged and counted.
	dryRun bool
	// patterns are further answers that count, in Postfix's notation. Only the lists of checks have them.
	patterns []*directory.AnswerPattern
	// weight is what a listing adds to the client's score in a check with several lists.
	weight int
}

// newBlockList returns a list of weight 1. Each answer that counts is an address, a network or a pattern.
func newBlockList(zone string, answers []string) blockList {
	l := blockList{zone: mail.DomainKey(zone), codes: parseNetworks(answers), weight: 1}
	for _, a := range answers {
		if p := directory.ParseAnswerPattern(a); p != nil {
			l.patterns = append(l.patterns, p)
		}
	}
	return l
}

// newBlockLists reads the setting blockLists.
func newBlockLists(b *directoryv1.BlockLists) blockLists {
	all := blockLists{
		exempt:           parseNetworks(b.GetExemptNetworks()),
		exemptRecipients: newAddressSet(b.GetExemptRecipients()),
		timeout:          cmp.Or(b.GetTimeout().AsDuration(), defaultListTimeout),
	}
	for _, l := range b.GetLists() {
		all.lists = append(all.lists, blockList{
			zone: mail.DomainKey(l.GetZone()), codes: parseNetworks(l.GetCodes()), dryRun: l.GetDryRun(),
			reply: cmp.Or(l.GetReply(), "{address} is listed by "+unnamedList),
		})
	}
	return all
}

// appliesTo reports whether the client is looked up. Nodes, signed-in users and exempt networks are not.
func (b *blockLists) appliesTo(c client) bool {
	if len(b.lists) == 0 || !c.isStranger() {
		return false
	}
	return c.ip.IsValid() && !inNetworks(b.exempt, c.ip)
}

// queryName returns the name to look up for an address: its octets, or for IPv6 its nibbles, in reverse order before
// the zone (RFC 5782 sections 2.1 and 2.4).
func (l *blockList) queryName(ip netip.Addr) string {
	ip = ip.Unmap()
	if ip.Is4() {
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

// isListing reports whether an answer of the list means that the client is listed. Without configured answers, every
// address in 127.0.0.0/8 does (RFC 5782 section 2.3), except 127.255.255.x, by which lists refuse to answer.
func (l *blockList) isListing(answer netip.Addr) bool {
	if len(l.codes)+len(l.patterns) > 0 {
		return inNetworks(l.codes, answer) || slices.ContainsFunc(l.patterns, func(p *directory.AnswerPattern) bool { return p.Has(answer) })
	}
	b := answer.Unmap().As4()
	isErrorCode := b[1] == 255 && b[2] == 255
	return b[0] == 127 && !isErrorCode
}

// replyFor returns the text of the refusal for a listed address.
func (l *blockList) replyFor(ip netip.Addr) string {
	return strings.NewReplacer("{address}", ip.String(), "{zone}", l.zone).Replace(l.reply)
}

// listSearch is the lookup of one client in a group of lists. It runs in the background while the dialogue goes on.
type listSearch struct {
	// done is closed when all lists have answered or failed. hits must not be read before.
	done chan struct{}
	// hits has an element for each list, which is nil if that list does not have the client.
	hits []*blockList
}

// search starts to ask all lists at once, and returns without waiting. A list that fails, does not answer in time or
// turns out to list every address is logged, and counts as not having the client.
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

// wait blocks until all lists have answered. hit is the first list that has the client and may refuse it, or nil.
// dryRunHits are the lists in dry run that have the client.
func (s *listSearch) wait() (hit *blockList, dryRunHits []*blockList) {
	<-s.done
	for _, l := range s.hits {
		switch {
		case l == nil:
		case l.dryRun:
			dryRunHits = append(dryRunHits, l)
		case hit == nil:
			hit = l
		}
	}
	return hit, dryRunHits
}
