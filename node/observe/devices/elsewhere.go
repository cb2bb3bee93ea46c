package devices

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/internal/pace"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

// This file adds to the records of refused clients what other nodes know of them. A client that a drain or a change
// in DNS has sent here has its accepted mail at another node, and so has a client that has left.

const (
	// movedAfter is how long a client must stay away to count as moved. One that alternates between nodes still loses mail here.
	movedAfter = hour
	// askAgainAfter applies to a newcomer that is still refused, because its usual node may not have answered.
	askAgainAfter = hour
	// failoverWithin is how long a refused client may need to send its message through another node.
	failoverWithin = 30
	// clockSlack covers the rounding to seconds on two nodes, and the way of an answer.
	clockSlack = 2
	// maxAsked bounds the addresses of one question.
	maxAsked = 500
)

func lastElsewhere(c *trackingv1.RefusedClient) (last int64) {
	for _, s := range c.Elsewhere {
		last = max(last, s.LastUnix)
	}
	return last
}

func hasMovedAway(c *trackingv1.RefusedClient, now int64) bool {
	return lastElsewhere(c) >= c.LastUnix && now-c.LastUnix >= movedAfter
}

// sessionsBeforeMove returns the sessions of a newcomer at other nodes. A monitor reads only the greeting, so a client
// that was refused there must have kept trying while no node got its mail.
func sessionsBeforeMove(c *trackingv1.RefusedClient) []*trackingv1.ClientSession {
	isUpToDate := c.LastUnix-c.AskedUnix < refusedFor/2
	hasStopped := FormerClient{Refusal: c}.IsRepeated() && isUpToDate && lastElsewhere(c) < c.FirstUnix+refusedFor/2
	if c.Hello == "" && !hasStopped {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(c.Elsewhere), func(s *trackingv1.ClientSession) bool { return !mayBeSameClient(s, c) })
}

// isToBeAskedAbout reports whether the other nodes may know something new about a newcomer.
func isToBeAskedAbout(c *trackingv1.RefusedClient, now int64) bool {
	pause := int64(askAgainAfter)
	if len(c.Elsewhere) > 0 {
		pause = refusedFor
	}
	return c.LastUnix >= c.AskedUnix && now-c.AskedUnix >= pause && now-c.FirstUnix >= failoverWithin
}

// Question returns the addresses to ask the other nodes about: the newcomers, and those of the reported clients whose
// mail at another node would end the report. It is empty while no client is refused.
func (r *Recorder) Question(reported []netip.Addr, now time.Time) (addresses []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	due := map[netip.Addr]*trackingv1.RefusedClient{}
	for ip, c := range r.newcomers {
		if isToBeAskedAbout(c, now.Unix()) {
			due[ip] = c
		}
	}
	for _, ip := range reported {
		if c := r.newcomers[ip]; c != nil {
			due[ip] = c
		} else if c := r.turnedAway[ip]; c != nil && now.Unix()-c.LastUnix >= movedAfter && !ip.IsLoopback() {
			due[ip] = c
		}
	}
	longestUnasked := func(a, b *trackingv1.RefusedClient) int { return cmp.Compare(a.AskedUnix, b.AskedUnix) }
	for _, c := range slices.SortedFunc(maps.Values(due), longestUnasked)[:min(len(due), maxAsked)] {
		addresses = append(addresses, c.Address)
	}
	return addresses
}

// SessionsOf answers the question of another node.
func (r *Recorder) SessionsOf(addresses []string, now time.Time) *trackingv1.GetDeviceRecordsResponse {
	answer := &trackingv1.GetDeviceRecordsResponse{SavedUnix: now.Unix()}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, address := range addresses[:min(len(addresses), maxAsked)] {
		ip, _ := netip.ParseAddr(address) // No session has the zero address.
		answer.Sessions = append(answer.Sessions, latest(r.sessions.at(ip, now.Unix()))...)
	}
	return answer
}

func latest(sessions []*trackingv1.ClientSession) []*trackingv1.ClientSession {
	slices.SortStableFunc(sessions, func(a, b *trackingv1.ClientSession) int { return cmp.Compare(b.LastUnix, a.LastUnix) })
	return slices.Clone(sessions[:min(len(sessions), sessionsPerClient)])
}

// maxSessionBytes is more than a node records, but another node chooses its answer.
const maxSessionBytes = 4 << 10

// Learn takes the answers to a question, and may change them. A node of release 0.9.0 tells no times, so its answer is of no use.
func (r *Recorder) Learn(addresses []string, answers []*trackingv1.GetDeviceRecordsResponse, now time.Time) {
	found := map[string][]*trackingv1.ClientSession{}
	for _, a := range answers {
		for _, s := range a.GetSessions() {
			local, err := netip.ParseAddrPort(s.Local)
			if err != nil || s.LastUnix == 0 || s.OwnAddress || proto.Size(s) > maxSessionBytes {
				continue
			}
			s.LastUnix += now.Unix() - a.GetSavedUnix()
			s.Local = netip.AddrPortFrom(netip.IPv4Unspecified(), local.Port()).String() // the same port at this node
			found[s.Client] = append(found[s.Client], s)
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, address := range addresses {
		ip, _ := netip.ParseAddr(address)
		table := r.newcomers
		if table[ip] == nil {
			table = r.turnedAway
		}
		if table[ip] == nil { // Its mail has been accepted meanwhile.
			continue
		}
		c := proto.CloneOf(table[ip])
		c.AskedUnix = now.Unix()
		if sessions := found[address]; sessions != nil { // A node that is silent now must not end a report.
			if c.Elsewhere == nil {
				pace.Wake(r.wake)
			}
			c.Elsewhere = latest(sessions)
		}
		table[ip] = c
		if c.Hello != "" && lastElsewhere(c) >= c.FirstUnix-clockSlack {
			delete(r.newcomers, ip) // Not all of its mail is refused. The next refusal begins a new record.
		}
		r.changed = true
	}
}
