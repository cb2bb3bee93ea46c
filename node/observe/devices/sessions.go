package devices

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

// Bounds of the sessions of one node.
const (
	// sessionLife is how long a client counts as recent.
	sessionLife = countedDays * day
	// maxClients applies to the clients with an account and to those without, so that travelling users cannot crowd out devices.
	maxClients        = 10_000
	sessionsPerClient = 4
	// recipientsPerSide applies to a session's recipients in our domains and to its others.
	recipientsPerSide = 3
	maxAddress        = 128
	// accountsPerAddress bounds the accounts that are found by their address.
	accountsPerAddress = 16
	// maxAnswer is in bytes, and holds about 10,000 sessions.
	maxAnswer = 2 << 20
)

// client is an IP address, with the account that it has used.
type client struct {
	ip      netip.Addr
	account string
}

// sessionTable has the sessions of each client, the latest first. A list and its entries are replaced, and never changed.
type sessionTable map[client][]*trackingv1.ClientSession

type sessionTables struct {
	devices, users sessionTable
	// accounts finds the clients in users by their address. It may name some that are gone, until [sessionTables.age] rebuilds it.
	accounts map[netip.Addr][]string
}

func newSessionTables() sessionTables {
	return sessionTables{sessionTable{}, sessionTable{}, map[netip.Addr][]string{}}
}

func (t sessionTables) index(c client) {
	if known := t.accounts[c.ip]; c.account != "" && !slices.Contains(known, c.account) {
		t.accounts[c.ip] = append(known[max(len(known)+1-accountsPerAddress, 0):], c.account)
	}
}

// at returns the recent sessions of an address.
func (t sessionTables) at(ip netip.Addr, now int64) []*trackingv1.ClientSession {
	list := slices.Clone(t.devices[client{ip: ip}])
	for _, account := range t.accounts[ip] {
		list = append(list, t.users[client{ip, account}]...)
	}
	return slices.DeleteFunc(list, func(s *trackingv1.ClientSession) bool { return now-s.LastUnix >= sessionLife })
}

func (t sessionTables) of(c client) sessionTable {
	if c.account == "" {
		return t.devices
	}
	return t.users
}

// Session notes the session of an accepted message, and does no I/O. The recorder keeps s, and fills in its client.
func (r *Recorder) Session(ip netip.Addr, s *trackingv1.ClientSession) {
	s.Client = ip.String()
	s.Hello = clipped(s.Hello, maxName)
	s.Account = clipped(s.Account, maxName)
	s.Principal = clipped(s.Principal, maxName)
	s.Sender = clippedAddress(s.Sender)
	if s.HostName != nil {
		s.HostName = new(clippedAddress(*s.HostName))
	}
	for _, to := range s.Recipients {
		to.Address = clippedAddress(to.Address)
		to.LastUnix = s.LastUnix
		to.SinceUnix = s.LastUnix
		to.SmallestSize = to.Size
	}
	c := client{ip, s.Account}
	r.mu.Lock()
	defer r.mu.Unlock()
	table := r.sessions.of(c)
	if table[c] == nil {
		makeRoom(table, maxClients, func(list []*trackingv1.ClientSession) int64 { return list[0].LastUnix })
	}
	table[c] = withSession(table[c], s)
	r.sessions.index(c)
	delete(r.turnedAway, ip)
	delete(r.newcomers, ip)
	r.changed = true
}

// clippedAddress keeps the end of a long address, because its domain decides the most.
func clippedAddress(s string) string {
	if len(s) > maxAddress {
		s = strings.Clone(s[len(s)-maxAddress:])
	}
	return strings.ToValidUTF8(s, "?")
}

// withSession returns a client's list with a new session. In a full list, it takes the place of the session that is most
// like a later one. An application with a new sender for each message thus keeps its rare session on another port.
func withSession(earlier []*trackingv1.ClientSession, s *trackingv1.ClientSession) []*trackingv1.ClientSession {
	list := append(make([]*trackingv1.ClientSession, 0, len(earlier)+1), s)
	for _, old := range earlier {
		if sessionLikeness(old, s) == sameAddress {
			s.Recipients = withRecipients(old.Recipients, s.Recipients, s.LastUnix)
		} else {
			list = append(list, old)
		}
	}
	if len(list) <= sessionsPerClient {
		return list
	}
	spare, heir, most := len(list)-1, 0, otherWay
	for i, old := range list {
		for j, later := range list[:i] {
			if l := sessionLikeness(old, later); l >= most {
				spare, heir, most = i, j, l
			}
		}
	}
	if most == sameDomain && heir == 0 { // Such senders are mostly one program's, so its largest message is kept.
		s.Recipients = withRecipients(list[spare].Recipients, s.Recipients, s.LastUnix)
	}
	return slices.Delete(list, spare, spare+1)
}

// likeness says how much two sessions or addresses have in common.
type likeness int

const (
	otherWay likeness = iota
	otherDomain
	sameDomain
	sameAddress
)

func sessionLikeness(a, b *trackingv1.ClientSession) likeness {
	sameWay := a.Local == b.Local && a.Proxy == b.Proxy && slices.Equal(a.Habits, b.Habits) && a.Hello == b.Hello &&
		a.Mechanism == b.Mechanism && a.Source == b.Source && a.ApiKey == b.ApiKey && a.Principal == b.Principal
	if !sameWay {
		return otherWay
	}
	return addressLikeness(a.Sender, b.Sender)
}

func addressLikeness(a, b string) likeness {
	switch {
	case a == b:
		return sameAddress
	case strings.EqualFold(a[strings.LastIndexByte(a, '@')+1:], b[strings.LastIndexByte(b, '@')+1:]):
		return sameDomain
	}
	return otherDomain
}

// withRecipients adds earlier recipients to those of a new message, which it may change. Further domains go before
// further addresses, and large messages before small ones.
func withRecipients(earlier, list []*trackingv1.SessionRecipient, now int64) []*trackingv1.SessionRecipient {
	var others []*trackingv1.SessionRecipient
	for _, old := range earlier {
		i := slices.IndexFunc(list, func(to *trackingv1.SessionRecipient) bool { return to.Address == old.Address })
		switch {
		case i < 0 && now-old.LastUnix < sessionLife:
			others = append(others, old)
		case i >= 0 && now-old.SinceUnix < sessionLife:
			list[i].SmallestSize = min(list[i].SmallestSize, old.SmallestSize)
			keepMost(list[i], old)
		}
	}
	slices.SortStableFunc(others, func(a, b *trackingv1.SessionRecipient) int { return cmp.Compare(b.Size, a.Size) })
	for _, wanted := range []likeness{otherDomain, sameDomain} {
		for _, old := range others {
			onItsSide, most := 0, otherDomain
			for _, to := range list {
				if to.Own == old.Own {
					onItsSide++
				}
				most = max(most, addressLikeness(to.Address, old.Address))
			}
			if onItsSide < recipientsPerSide && most == wanted {
				list = append(list, old)
			}
		}
	}
	return list
}

// keepMost gives a recipient the size and the counts of its earlier messages, where those were larger.
func keepMost(to, old *trackingv1.SessionRecipient) {
	if old.Size <= to.Size && old.OtherRecipients <= to.OtherRecipients && old.OtherDomains <= to.OtherDomains {
		return
	}
	if old.Size >= to.Size {
		to.SinceUnix = old.SinceUnix
	}
	to.Size = max(to.Size, old.Size)
	to.OtherRecipients = max(to.OtherRecipients, old.OtherRecipients)
	to.OtherDomains = max(to.OtherDomains, old.OtherDomains)
}

func (t sessionTables) load(saved []*trackingv1.ClientSession) {
	for _, s := range saved {
		if ip, err := netip.ParseAddr(s.Client); err == nil {
			c := client{ip, s.Account}
			t.of(c)[c] = append(t.of(c)[c], s)
			t.index(c)
		}
	}
}

// age drops the sessions and the recipients that are no longer recent.
func (t sessionTables) age(now int64) {
	isOld := func(to *trackingv1.SessionRecipient) bool { return now-to.LastUnix >= sessionLife }
	hasOld := func(s *trackingv1.ClientSession) bool { return slices.ContainsFunc(s.Recipients, isOld) }
	for _, table := range []sessionTable{t.devices, t.users} {
		for c, list := range table {
			if !slices.ContainsFunc(list, hasOld) {
				continue
			}
			var kept []*trackingv1.ClientSession
			for _, s := range list {
				s = proto.CloneOf(s)
				if s.Recipients = slices.DeleteFunc(s.Recipients, isOld); len(s.Recipients) > 0 {
					kept = append(kept, s)
				}
			}
			table[c] = kept
			if kept == nil {
				delete(table, c)
			}
		}
	}
	clear(t.accounts)
	for c := range t.users {
		t.index(c)
	}
}

// all returns the list of each client.
func (t sessionTables) all() [][]*trackingv1.ClientSession {
	return slices.AppendSeq(slices.Collect(maps.Values(t.devices)), maps.Values(t.users))
}

// Sessions returns the recent sessions, and the recent senders whose mail an earlier version has recorded without one.
func (r *Recorder) Sessions(now time.Time) *trackingv1.GetDeviceRecordsResponse {
	var senders []*trackingv1.SenderRecord
	r.mu.Lock()
	r.sessions.age(now.Unix())
	clients := r.sessions.all()
	hasSession := map[netip.Addr]bool{}
	for c := range r.sessions.users {
		hasSession[c.ip] = true
	}
	for ip, s := range r.senders {
		if IsRecent(s.GetSent(), now) && r.sessions.devices[client{ip: ip}] == nil && !hasSession[ip] {
			senders = append(senders, &trackingv1.SenderRecord{Address: s.Address, Sent: s.Sent})
		}
	}
	r.mu.Unlock()

	answer := new(trackingv1.GetDeviceRecordsResponse)
	room := maxAnswer
	fits := func(m proto.Message) bool {
		if room -= proto.Size(m); room < 0 {
			answer.SessionsLeftOut++
		}
		return room >= 0
	}
	slices.SortFunc(clients, func(a, b []*trackingv1.ClientSession) int { return cmp.Compare(b[0].LastUnix, a[0].LastUnix) })
	for rank := range sessionsPerClient {
		for _, list := range clients {
			if rank >= len(list) {
				continue
			}
			if s := withoutTimes(list[rank]); fits(s) {
				answer.Sessions = append(answer.Sessions, s)
			}
		}
		if rank == 0 {
			answer.Senders = slices.DeleteFunc(senders, func(s *trackingv1.SenderRecord) bool { return !fits(s) })
		}
	}
	return answer
}

// MayBeSample reports whether the sessions of one client have reached a bound, so that senders or recipients may be missing.
func MayBeSample(sessions []*trackingv1.ClientSession) bool {
	isFull := func(s *trackingv1.ClientSession) bool { return len(s.GetRecipients()) >= recipientsPerSide }
	return len(sessions) >= sessionsPerClient || slices.ContainsFunc(sessions, isFull)
}

// IsRecent reports whether the last message of a sender makes it a recent client.
func IsRecent(sent *trackingv1.Sent, now time.Time) bool {
	return now.Unix()-sent.GetLastUnix() < sessionLife
}

// withoutTimes returns a copy without the fields that only the recorder needs, and that would compress badly.
func withoutTimes(s *trackingv1.ClientSession) *trackingv1.ClientSession {
	s = proto.CloneOf(s)
	s.LastUnix = 0
	for _, to := range s.Recipients {
		to.Own = false
		to.LastUnix = 0
		to.SinceUnix = 0
	}
	return s
}
