package devices

import (
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/postroad/postroad/internal/pace"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
	"github.com/postroad/postroad/store/directory"
)

const (
	// givenUpAfter is the pause after which a refused client no longer counts as trying. A daily job does not come and go.
	givenUpAfter = day + hour

	// A client is refused again and again if one setting has refused this many different messages over some time.
	// Deferrals must last longer than greylisting does.
	repeatedMessages = 3
	refusedFor       = 10 * 60
	deferredFor      = hour
)

// FormerClient is an address that has sent mail, and has been turned away since. The caller must change none of its parts.
type FormerClient struct {
	Address netip.Addr
	// Refusal is the last one.
	Refusal *trackingv1.RefusedClient
	// Sessions are those of its accepted mail, with and without an account.
	Sessions []*trackingv1.ClientSession
}

// IsDeferred reports whether the last refusal was temporary.
func (c FormerClient) IsDeferred() bool { return strings.HasPrefix(c.Refusal.GetReply(), "4") }

// IsRepeated reports whether the refusals are too many and too far apart for one bad message or a short fault.
func (c FormerClient) IsRepeated() bool {
	least := int64(refusedFor)
	if c.IsDeferred() {
		least = deferredFor
	}
	return len(c.Refusal.GetMessages()) >= repeatedMessages && c.Refusal.GetLastUnix()-c.Refusal.GetMessagesSinceUnix() >= least
}

// TurnedAway notes that a client was refused, and does no I/O. The next session of the address ends the record. The
// recorder keeps c, whose Messages has the hash of the one message.
//
// Clients without a session here have a table of their own, so they cannot crowd out the others. They may have sent
// their mail through another node so far.
func (r *Recorder) TurnedAway(ip netip.Addr, c *trackingv1.RefusedClient) {
	c.Hello = clipped(c.Hello, maxName)
	c.Sender = clippedAddress(c.Sender)
	c.Recipient = clippedAddress(c.Recipient)
	c.Reply = clipped(c.Reply, maxReply)
	c.Setting = clipped(c.Setting, maxName)
	r.mu.Lock()
	defer r.mu.Unlock()
	table, most := r.turnedAway, maxClients
	sessions := r.sessions.at(ip, c.LastUnix)
	switch {
	case slices.ContainsFunc(sessions, func(s *trackingv1.ClientSession) bool { return mayBeSameClient(s, c) }):
		if c.Recipient != "" && !hasRecipient(sessions, c.Recipient) {
			return // A mistyped address says nothing about the client's other mail.
		}
	case len(sessions) == 0 && c.Recipient == "" && mayHaveMoved(ip, c):
		table, most = r.newcomers, maxRefused
	default:
		return
	}
	c.Address = ip.String()
	c.FirstUnix, c.MessagesSinceUnix = c.LastUnix, c.LastUnix
	if before := table[ip]; before == nil {
		makeRoom(table, most, (*trackingv1.RefusedClient).GetLastUnix)
		if len(sessions) > 0 {
			pace.Wake(r.wake) // A crash must not end the report.
		}
	} else if c.LastUnix-before.LastUnix < givenUpAfter {
		c = continued(before, c)
	}
	delete(r.turnedAway, ip) // Its sessions here may have expired.
	table[ip] = c
	r.changed = true
}

// continued returns the record of a client that is refused once more. It may change c.
func continued(before, c *trackingv1.RefusedClient) *trackingv1.RefusedClient {
	hasCause := func(c *trackingv1.RefusedClient) bool { return c.Setting != "" || c.ForContent }
	if hasCause(before) && !hasCause(c) {
		return before // Many clients try a command that fails, and go on without it.
	}
	c.FirstUnix, c.AskedUnix, c.Elsewhere = before.FirstUnix, before.AskedUnix, before.Elsewhere
	if c.Setting == before.Setting && len(before.Messages) > 0 {
		c.MessagesSinceUnix = before.MessagesSinceUnix
		all := slices.Compact(slices.Sorted(slices.Values(slices.Concat(before.Messages, c.Messages))))
		c.Messages = all[:min(len(all), repeatedMessages)]
	}
	return c
}

// mayBeSameClient is false for another machine that has got the address, or shares it. A client that is refused at
// the greeting has told nothing but its address.
func mayBeSameClient(s *trackingv1.ClientSession, c *trackingv1.RefusedClient) bool {
	hasSameSender := c.Sender != "" && strings.EqualFold(c.Sender, s.Sender)
	return c.Hello == "" || strings.EqualFold(c.Hello, s.Hello) || hasSameSender
}

func hasRecipient(sessions []*trackingv1.ClientSession, address string) bool {
	return slices.ContainsFunc(sessions, func(s *trackingv1.ClientSession) bool {
		return slices.ContainsFunc(s.Recipients, func(to *trackingv1.SessionRecipient) bool { return strings.EqualFold(to.Address, address) })
	})
}

// mayHaveMoved is false for the hosts of the Internet, and for loopback addresses, which are another machine at each node.
func mayHaveMoved(ip netip.Addr, c *trackingv1.RefusedClient) bool {
	return (c.MayRelay || directory.IsSiteAddress(ip)) && !ip.IsLoopback()
}

// FormerClients lists the clients that have been turned away within about a day, by address. lastAccepted is the time
// of the last message of any trusted client, and is only known if the list is not empty.
func (r *Recorder) FormerClients(now time.Time) (list []FormerClient, lastAccepted int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for ip, c := range r.turnedAway {
		if !hasMovedAway(c, now.Unix()) {
			list = append(list, FormerClient{ip, c, r.sessions.at(ip, now.Unix())})
		}
	}
	for ip, c := range r.newcomers {
		list = append(list, FormerClient{ip, c, sessionsBeforeMove(c)})
	}
	list = slices.DeleteFunc(list, func(c FormerClient) bool {
		return now.Unix()-c.Refusal.LastUnix >= givenUpAfter || len(c.Sessions) == 0
	})
	if len(list) == 0 {
		return nil, 0
	}
	slices.SortFunc(list, func(a, b FormerClient) int { return a.Address.Compare(b.Address) })
	for _, sessions := range r.sessions.all() {
		lastAccepted = max(lastAccepted, sessions[0].LastUnix)
	}
	return list, lastAccepted
}

// allTurnedAway returns the records of both tables, and needs the lock.
func (r *Recorder) allTurnedAway() []*trackingv1.RefusedClient {
	return slices.AppendSeq(slices.Collect(maps.Values(r.turnedAway)), maps.Values(r.newcomers))
}
