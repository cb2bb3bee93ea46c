package replay

import (
	"cmp"
	"net"
	"net/netip"
	"slices"

	"github.com/postroad/postroad/migration/maillog"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// pastScanner replaces each redirect to a scanner with what becomes of the mail when it returns, because
// the old outcomes are those behind the content filter too. A hop that the log has as well stays.
func (c *comparison) pastScanner(old, now []outcome) []outcome {
	if !slices.ContainsFunc(now, outcome.isRedirectToHost) {
		return now
	}
	var list []outcome
	for _, n := range now {
		door, scanner, returns := c.trial.wayBack(&n)
		if !returns || slices.ContainsFunc(old, func(o outcome) bool { return o.Fate == maillog.Sent && c.sameHost(&o, &n) == maillog.Yes }) {
			list = append(list, n)
			continue
		}
		back := &maillog.Message{Client: maillog.Client{Addr: scanner, NameKnown: true}, Sender: n.leavesFrom.String(), Size: c.message.Size}
		for _, o := range c.trial.server.fareWithTicket(c.ctx, back, []string{n.leavesTo.String()}, door, n.ticket).outcomes[0] {
			o.Filter = way(&n)
			o.forbidden = n.forbidden
			list = append(list, o)
		}
	}
	return list
}

func (o outcome) isRedirectToHost() bool {
	return o.Fate == maillog.Sent && o.rule != "" && o.connector == "" && len(o.hosts) > 0
}

// wayBack finds the binding at which redirected mail returns, and an address that the scanner may have.
// The virtual server for outbound mail is the likelier one for the mail of a trusted client.
func (t *trial) wayBack(n *outcome) (door netip.AddrPort, scanner netip.Addr, ok bool) {
	if !n.isRedirectToHost() {
		return door, scanner, false
	}
	name, _, _ := net.SplitHostPort(n.hosts[0])
	host, _ := netip.ParseAddr(name)
	for _, e := range t.server.entrances {
		relay := e.Spec.GetRelay()
		likelier := (relay.GetScanner() == directoryv1.Scanner_SCANNER_OUTBOUND) == t.trusted
		if relay.GetScanner() == 0 || ok && !likelier {
			continue
		}
		for _, network := range relay.GetNetworks() {
			r, err := directory.ParseClientRange(network)
			a := cmp.Or(host, r.First)
			if err == nil && r.First.Compare(a) <= 0 && a.Compare(r.Last) <= 0 {
				door = directory.ParseBinding(directory.Bindings(e.Spec)[0])
				scanner = a
				ok = true
			}
		}
	}
	return door, scanner, ok
}

// noteFilter counts the mail that would no longer be scanned. That is no difference, but the report names it.
func (y *tally) noteFilter(t *trial, old [][]outcome) {
	for i, now := range t.outcomes {
		wasFiltered := len(old[i]) > 0 && old[i][0].Filter != ""
		goesOnUnfiltered := len(now) > 0 && now[0].Filter == "" && goesOn(now[0].Fate)
		if wasFiltered && goesOnUnfiltered && !now[0].isRedirectToHost() {
			y.unfiltered = y.unfiltered + 1
			y.filter = old[i][0].Filter
		}
	}
}
