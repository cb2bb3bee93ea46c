package replay

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/migration/maillog"
	"github.com/postroad/postroad/node/inbound/vserver"
	"github.com/postroad/postroad/node/mail"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// verdict is how one recipient compares. Its kind is empty if nothing differs.
type verdict struct {
	kind     Kind
	code     string
	old, now *outcome
}

// comparison compares the recipients of one message.
type comparison struct {
	*Replay
	ctx     context.Context
	message *maillog.Message
	trial   *trial
}

// recipient compares all outcomes of one recipient. The first difference counts. whole says that the
// old outcomes are all there are, so that an additional one is a difference too.
func (c *comparison) recipient(old, now []outcome, whole bool) (v verdict) {
	if len(now) == 0 { // a distribution group whose members get nothing
		now = []outcome{stopped(maillog.Discarded, reasonOther, "the address stands for nobody")}
	}
	var byFinal map[string]*outcome
	if len(now) > 1 {
		byFinal = make(map[string]*outcome, len(now))
		for i := range now {
			byFinal[strings.ToLower(now[i].Final)] = &now[i]
		}
	}
	for i := range old {
		o := &old[i]
		n := &now[0]
		if byFinal != nil {
			if n = byFinal[strings.ToLower(o.Final)]; n == nil {
				n = &now[max(0, slices.IndexFunc(now, func(n outcome) bool { return n.Fate == o.Fate }))]
			}
		}
		switch one := c.pair(o, n); {
		case one.kind != "" && one.kind != NotJudged:
			return one
		case v.kind == "":
			v = one
		}
	}
	if whole && len(now) > len(old) && goesOn(old[0].Fate) && old[0].Fate != maillog.Accepted {
		for i := range now {
			known := func(o outcome) bool { return strings.EqualFold(o.Final, now[i].Final) }
			if now[i].Fate == maillog.Sent && !slices.ContainsFunc(old, known) {
				return verdict{Elsewhere, codeAdditional, &old[0], &now[i]}
			}
		}
	}
	return v
}

// goesOn says whether mail with this fate is on its way to its recipient.
func goesOn(f maillog.Fate) bool {
	return f == maillog.Accepted || f == maillog.Sent || f == maillog.Delivered
}

// pair compares two outcomes. A replaced sender is named before another route, which it may have caused.
func (c *comparison) pair(o, n *outcome) verdict {
	v := c.sameFate(o, n)
	switch newlyForbidden := n.forbidden != nil && o.forbidden == nil; {
	case !newlyForbidden || !goesOn(o.Fate) || !goesOn(n.Fate):
	case n.forbidden.isReplaced():
		return verdict{Elsewhere, codeLocalSender, o, n}
	case v.kind == "" || v.kind == NotJudged:
		return verdict{NotJudged, codeLogin, o, n}
	}
	return v
}

func (c *comparison) sameFate(o, n *outcome) verdict {
	o = withoutRoutingAddress(o, n)
	is := func(kind Kind, code string) verdict { return verdict{kind, code, o, n} }
	onlyNowByName := n.reason == reasonName && o.reason != reasonName
	onlyOldByName := o.reason == reasonName && n.reason != reasonName
	switch {
	case onlyNowByName && o.Fate != maillog.Refused, onlyOldByName:
		return is(NotJudged, reasonName)
	case !goesOn(o.Fate) && o.Fate == n.Fate, o.Fate == maillog.Bounced && n.Fate == maillog.Refused:
		return verdict{}
	case o.Fate == maillog.Bounced && o.ByMX && n.ByMX: // DNS would give Postroad the same answer
		return verdict{}
	case !goesOn(o.Fate) && (goesOn(n.Fate) || o.Fate == maillog.Refused):
		return is(c.letThrough(o))
	case !goesOn(n.Fate):
		return is(Stopped, n.reason)
	case o.Fate == maillog.Accepted && o.Filter != "":
		return is(NotJudged, codeFilter)
	case o.Fate == maillog.Accepted:
		return is(NotJudged, codeNoRoute)
	case o.Fate != n.Fate:
		return is(Elsewhere, codeHost)
	case o.Fate == maillog.Delivered:
		if o.simulated && !strings.EqualFold(o.Final, n.Final) {
			return is(Elsewhere, codeAddress)
		}
		return verdict{}
	case o.simulated && o.leavesTo.Key() != n.leavesTo.Key(),
		!o.simulated && !strings.EqualFold(o.Final, n.Final) && !strings.EqualFold(o.Final, n.leavesTo.String()):
		return is(Elsewhere, codeAddress)
	}
	switch same := c.sameHost(o, n); {
	case same == maillog.No:
		return is(Elsewhere, codeHost)
	case same == maillog.Unknown:
		return is(NotJudged, codeDNS)
	case o.simulated && o.leavesFrom != n.leavesFrom:
		return is(Elsewhere, codeSender)
	}
	return verdict{}
}

// letThrough finds out why mail was stopped that Postroad would let through, and whether that can
// be judged.
func (c *comparison) letThrough(o *outcome) (Kind, string) {
	if o.simulated {
		return LetThrough, o.reason
	}
	e := c.trial.entrance
	code := groundOf(&o.Result)
	says := wordingOf(&o.Result)
	hasLists := e != nil && len(e.Spec.GetBlockLists().GetLists()) > 0 || e.hasCheck(asksBlockList)
	switch {
	case says("rejected: unverified address", "rejected: undeliverable address") && e.hasCheck(callsOut):
		return NotJudged, codeCallout
	case says("unverified client host rejected") && e.hasCheck(readsReverseName):
		return NotJudged, codeReverseName
	case code == codePregreet && e.hasCheck(testsPregreet):
		return NotJudged, codePregreet
	case code == codeNames && e.hasCheck(func(k *directoryv1.Check) bool { return vserver.RefusesWith(k, o.Text) }):
		return NotJudged, code
	case code == codeAccess && e.hasCheck(func(k *directoryv1.Check) bool { return k.GetPolicyService() != nil }):
		return NotJudged, codePolicy
	case code == codeAccess && c.trial.server.cluster.dns == nil && e.hasCheck(func(k *directoryv1.Check) bool { return directory.Compares(k, filter.SenderMX) }):
		return NotJudged, codeSenderMX
	case code == codeContent && c.trial.server.readsContent(e), code == codeBlockList && hasLists, code == codeTemporary:
		return NotJudged, code
	case o.Fate == maillog.Refused && c.message.Client.SignedIn && c.message.Client.Account == "":
		return NotJudged, codeAccount
	}
	return LetThrough, code
}

// wordingOf returns a test for the words of a reply. The log of another server has no better trace of the cause.
func wordingOf(r *maillog.Result) func(words ...string) bool {
	text := strings.ToLower(r.Text)
	return func(words ...string) bool {
		return slices.ContainsFunc(words, func(w string) bool { return strings.Contains(text, w) })
	}
}

// groundOf sorts the reasons of Postfix, Exchange and Postroad by their wording.
func groundOf(r *maillog.Result) string {
	text := strings.ToLower(r.Text)
	has := wordingOf(r)
	switch {
	case has("not owned by", "not logged in", "to send as"):
		return "send_as"
	case r.ByContent && !strings.HasPrefix(text, "4"):
		return codeContent
	case has("relay access denied", "unable to relay"):
		return "relay"
	case has("blocked using", " is listed ", "block list", "dnsbl", "spamhaus"):
		return codeBlockList
	case has("550 5.5.1 protocol error"): // of postscreen
		return codePregreet
	case has("user unknown", "unknown user", " 5.1.1 ", " 5.1.10 "):
		return reasonUnknown
	case has("domain not found", "cannot find your", "host not found", "helo command rejected",
		"fully-qualified", "unverified address", "undeliverable address"):
		return codeNames
	case has(" 5.3.4 ", " 5.2.3 ") || strings.HasPrefix(text, "552"):
		return reasonSize
	case strings.HasPrefix(text, "530"):
		return "auth_required"
	case strings.HasPrefix(text, "4") && !has("access denied"):
		return codeTemporary
	case r.Fate != maillog.Refused:
		return codeQueue
	}
	return codeAccess
}

// sameHost says whether Postroad would send to the host that the mail went to.
func (c *comparison) sameHost(o, n *outcome) maillog.Answer {
	answer := func(yes bool) maillog.Answer {
		if yes {
			return maillog.Yes
		}
		return maillog.No
	}
	switch {
	case o.simulated:
		return answer(o.ByMX == n.ByMX && o.domain == n.domain && o.Port == n.Port && slices.Equal(o.hosts, n.hosts))
	case o.ByMX:
		return answer(n.ByMX)
	case c.bothReachMicrosoft(o, n):
		return maillog.Yes
	}
	found := maillog.No
	for _, h := range n.hosts {
		if a := c.isHost(o, h, n.Port); a == maillog.Yes {
			return a
		} else if a == maillog.Unknown {
			found = a
		}
	}
	_, err := netip.ParseAddr(o.Host)
	switch {
	case !n.ByMX || o.Port != 0 && o.Port != n.Port:
		return found
	case strings.HasPrefix(n.domain, "["):
		return c.isHost(o, strings.Replace(n.domain, "ipv6:", "", 1), n.Port)
	case err == nil: // an MX record has a name
		return found
	}
	return c.isMX(o, n.domain)
}

// isMX says whether a logged host is among the MX hosts of a domain.
func (c *comparison) isMX(o *outcome, domain string) maillog.Answer {
	switch hosts, known := c.lookup(c.ctx, question{domain, true}); {
	case !known:
		return maillog.Unknown
	case slices.ContainsFunc(hosts, func(h mail.Host) bool { return sameName(h.Name, o.Host) || slices.Contains(h.Addrs, o.Addr) }):
		return maillog.Yes
	}
	return maillog.No
}

func sameName(a, b string) bool {
	return strings.EqualFold(strings.TrimSuffix(a, "."), strings.TrimSuffix(b, "."))
}

// isHost compares a logged host with a smart host, which has the given port unless it names one.
func (c *comparison) isHost(o *outcome, smartHost string, port int) maillog.Answer {
	name := strings.Trim(smartHost, "[]")
	if strings.Contains(smartHost, ":") {
		if h, p, err := net.SplitHostPort(smartHost); err == nil {
			name = h
			port, _ = strconv.Atoi(p)
		}
	}
	if o.Port != 0 && o.Port != port {
		return maillog.No
	}
	if sameName(name, o.Host) {
		return maillog.Yes
	}
	if ip, err := netip.ParseAddr(name); err == nil {
		if ip.Unmap() == o.Addr {
			return maillog.Yes
		}
		return maillog.No
	}
	if name == smartHost { // without brackets or a port it is an MX name
		return c.isMX(o, name)
	}
	hosts, known := c.lookup(c.ctx, question{name, false})
	switch {
	case len(hosts) > 0 && slices.Contains(hosts[0].Addrs, o.Addr):
		return maillog.Yes
	case !known && o.Host == "":
		return maillog.Unknown
	}
	return maillog.No
}
