package review

import (
	"cmp"
	"context"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/postroad/postroad/node/inbound/smtpd"
	"github.com/postroad/postroad/node/inbound/vserver"
	"github.com/postroad/postroad/node/observe/devices"
	"github.com/postroad/postroad/node/simulate"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
	"github.com/postroad/postroad/store/directory"
)

// This file makes up what the records do not tell: the sessions of clients that an earlier version has recorded, and
// those of the clients that a silent node could have.

// recentSessions reads the answer of a node.
func (c *comparison) recentSessions(server directory.Server, answer *trackingv1.GetDeviceRecordsResponse, now time.Time) (all []recentSession) {
	for _, s := range answer.GetSenders() {
		if devices.IsRecent(s.GetSent(), now) {
			all = append(all, c.sessionOfSender(server, s)...)
		}
	}
	for _, r := range answer.GetSessions() {
		if s, ok := simulate.SessionOf(r); ok && len(r.GetRecipients()) > 0 {
			all = append(all, recentSession{Session: s, to: r.GetRecipients()[:min(len(r.GetRecipients()), maxSessionRecipients)]})
		}
	}
	return all
}

// sessionOfSender assumes that the client has used the first port of its virtual server, and TLS if that was offered.
func (c *comparison) sessionOfSender(server directory.Server, r *trackingv1.SenderRecord) []recentSession {
	sent := r.GetSent()
	ip, err := netip.ParseAddr(r.GetAddress())
	v, exists := c.before.conf.VirtualServerOn(server.Name, sent.GetVirtualServer())
	if err != nil || !exists {
		return nil
	}
	s := assumedSession(v, directory.Bindings(v.Spec)[0], ip.WithZone(""), true)
	s.Hello, s.Sender, s.Recorded.OwnAddress = sent.GetHello(), sent.GetSender(), sent.GetOwnAddress()
	habits := map[string]smtpd.Habits{"tls": smtpd.NeedsOldTLS, "bareLineFeeds": smtpd.BareLFInContent, "no EHLO": smtpd.SkipsEHLO, "brackets": smtpd.WrapsPaths}
	for _, need := range sent.GetNeeds() {
		s.Recorded.Habits |= habits[need]
		if need == "senderDomain" {
			s.Sender = strings.TrimSuffix(s.Sender, "@"+directory.DomainKey(v.Spec.GetOldDevices().GetSenderDomain()))
		}
	}
	return []recentSession{{Session: s, to: []*trackingv1.SessionRecipient{{Address: unknownLocalPart + "@" + anyDomain}, {Address: "postmaster"}}, madeUp: true}}
}

// assumedSession is that of a client which speaks the virtual server's protocol.
func assumedSession(v directory.VirtualServer, binding string, ip netip.Addr, prefersTLS bool) simulate.Session {
	r := new(vserver.Recorded)
	if v.Spec.GetTls().GetImplicit() {
		r.Habits = smtpd.ImplicitTLS
	} else if prefersTLS && directory.OffersSTARTTLS(v.Spec, ip) {
		r.Habits = smtpd.StartTLS
	}
	if v.Spec.GetProtocol().GetLmtp() {
		r.Habits |= smtpd.LMTP
	}
	if slices.Contains(v.Spec.GetApi().GetBindings(), binding) {
		r.Habits = smtpd.API
	}
	return simulate.Session{Local: directory.ParseBinding(binding), Attempt: vserver.Attempt{Client: ip, Hello: anyDomain, Recorded: r}}
}

// Bounds of the search for a client that a change could refuse.
const (
	maxAssumedReplays  = 20_000
	maxAssumedClients  = 100
	unchangedExamples  = 3
	assumedMessageSize = 1 << 30
)

// mayRefuseAt names those of the servers at which the change would stop some client that can send there now.
// unrecorded limits the search to the clients of which a node keeps no record.
func (c *comparison) mayRefuseAt(ctx context.Context, servers []directory.Server, unrecorded bool) (names []string) {
	singlesOut := slices.ContainsFunc(c.changes, singlesOutMail)
	r := &replays{c: c, left: maxAssumedReplays}
	for _, server := range servers {
		if r.left -= serverCost; r.left <= 0 {
			break
		}
		found := false
		for _, s := range c.possibleSessions(server, unrecorded) {
			r.compare(ctx, server, s, func(clientCause, string) { found = true })
			if found = found || singlesOut; found || r.left <= 0 {
				break
			}
		}
		if found {
			names = append(names, server.Name)
		}
	}
	slices.Sort(names)
	return names
}

// possibleSessions has a modest and a demanding session for the trusted clients and the accounts of each virtual server.
func (c *comparison) possibleSessions(server directory.Server, unrecorded bool) (all []recentSession) {
	sender := "postmaster@" + cmp.Or(c.before.conf.FirstDomain(), anyDomain)
	for _, v := range c.before.conf.VirtualServersOf(server.Name) {
		if unrecorded && !relaysForAll(v) {
			continue
		}
		size := int64(assumedMessageSize)
		for _, limit := range []int64{v.Spec.GetLimits().GetMaxMessageSize(), c.before.conf.Organization().Spec.GetMaxMessageSize()} {
			size = min(size, cmp.Or(limit, size))
		}
		to := []*trackingv1.SessionRecipient{{Address: unknownLocalPart + "@" + anyDomain, Size: size}, {Address: sender, Size: size}}
		edges := c.edgeAddresses(server, v)
		trusted := slices.DeleteFunc(slices.Clone(edges), func(ip netip.Addr) bool { return !v.Devices.Has(ip) && !mayRelayByNetwork(v, ip) })
		for _, binding := range slices.Concat(directory.Bindings(v.Spec), v.Spec.GetApi().GetBindings()) {
			add := func(ip netip.Addr, adapt func(*simulate.Session)) {
				for _, demanding := range []bool{false, true} {
					s := assumedSession(v, binding, ip, demanding)
					s.Sender = sender
					adapt(&s)
					if demanding {
						needAllowances(&s, v)
					}
					all = append(all, recentSession{Session: s, to: to})
				}
			}
			for _, ip := range everyNth(trusted, maxAssumedClients) {
				add(ip, func(*simulate.Session) {})
			}
			for _, domain := range v.Spec.GetRelay().GetDomains() {
				add(anyPrivateAddress(), func(s *simulate.Session) { s.Name, s.NameKnown = directory.DomainKey(domain), true })
			}
			if unrecorded {
				continue
			}
			for _, signIn := range c.possibleUsers(v) {
				for _, ip := range everyNth(edges, unchangedExamples) {
					add(ip, signIn)
				}
			}
		}
	}
	return all
}

// anyPrivateAddress is one that few organisations use.
func anyPrivateAddress() netip.Addr { return netip.AddrFrom4([4]byte{172, 31, 254, 253}) }

// relaysForAll says that the virtual server trusts too many clients to record them.
func relaysForAll(v directory.VirtualServer) bool { return v.Spec.GetRelay().GetAllExcept() }

func mayRelayByNetwork(v directory.VirtualServer, ip netip.Addr) bool {
	return relaysForAll(v) != slices.ContainsFunc(v.Spec.GetRelay().GetNetworks(), func(network string) bool {
		p, err := directory.ParseNetwork(network)
		return err == nil && p.Contains(ip)
	})
}

// needAllowances gives a session the habits of an old device, as far as the virtual server allows them.
func needAllowances(s *simulate.Session, v directory.VirtualServer) {
	old, habits := v.Spec.GetOldDevices(), &s.Recorded.Habits
	if habits.Has(smtpd.API) {
		return
	}
	for habit, allowed := range map[smtpd.Habits]bool{
		smtpd.BeforeTLS13: !v.Spec.GetTls().GetOnlyTls13(), smtpd.NeedsOldTLS: old.GetTls(), smtpd.BareLF: old.GetBareLineFeeds(),
		smtpd.WrapsPaths: old != nil && !v.Spec.GetProtocol().GetStrictPaths(), smtpd.LoosePaths: !v.Spec.GetProtocol().GetStrictPaths(),
	} {
		if allowed {
			*habits |= habit
		}
	}
	if old.GetSenderDomain() != "" && s.Account == "" {
		s.Sender = "postmaster"
	}
}

// edgeAddresses are the addresses at which a list of clients begins or ends, before or after the change.
func (c *comparison) edgeAddresses(server directory.Server, v directory.VirtualServer) []netip.Addr {
	ranges := slices.Clone(everyNth(v.Devices.Ranges(), unchangedExamples))
	for _, ch := range c.changes {
		ranges = slices.Concat(ranges, directory.DeviceRanges(ch.Before.GetDevice()), directory.DeviceRanges(ch.After.GetDevice()))
		if len(ranges) > maxAssumedClients {
			break
		}
	}
	for _, other := range slices.Concat([]directory.VirtualServer{v}, c.after.conf.VirtualServersOf(server.Name)) {
		for _, text := range slices.Concat(other.Spec.GetRelay().GetNetworks(), other.Spec.GetConnectionControl().GetNetworks(), other.Spec.GetClients()) {
			if r, err := directory.ParseClientRange(text); err == nil {
				ranges = append(ranges, r)
			}
		}
	}
	edges := map[netip.Addr]bool{anyPrivateAddress(): true}
	for _, r := range ranges {
		for _, ip := range []netip.Addr{r.First.Prev(), r.First, r.Last, r.Last.Next()} {
			edges[ip] = true
		}
	}
	delete(edges, netip.Addr{})
	return slices.SortedFunc(maps.Keys(edges), netip.Addr.Compare)
}

// possibleUsers sign a session in: as each changed Account with each of its keys and senders, as a few others, and
// as a user of Dovecot or an LDAP directory.
func (c *comparison) possibleUsers(v directory.VirtualServer) (users []func(*simulate.Session)) {
	accounts := slices.Clone(everyNth(c.before.conf.Accounts(), unchangedExamples))
	for _, ch := range c.changes {
		if a, existed := c.before.conf.Account(ch.Key().Name); existed && ch.Before.GetAccount() != nil {
			accounts = append(accounts, a)
		}
	}
	add := func(name, key, sender string) {
		users = append(users, func(s *simulate.Session) {
			s.Account, s.Sender, s.Recorded.Source, s.Recorded.APIKey = name, sender, vserver.SourceAccount, key
		})
	}
	for _, a := range accounts {
		add(a.Name, "", "")
		for _, key := range a.Spec.GetApiKeys() {
			add(a.Name, key.GetName(), "")
		}
		for _, pattern := range append(slices.Clone(a.Spec.GetSendAs()), directory.AnySender) {
			local, domain, _ := strings.Cut(strings.TrimPrefix(pattern, "*"), "@")
			add(a.Name, "", cmp.Or(local, unknownLocalPart)+"@"+cmp.Or(strings.ReplaceAll(domain, "*", "x"), anyDomain))
		}
	}
	if auth := v.Spec.GetAuthentication(); auth.GetLdap() != nil || auth.GetDovecotSocket() != "" {
		add(unknownLocalPart, "", "")
	}
	return everyNth(users, maxAssumedClients)
}
