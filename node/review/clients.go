package review

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/mail"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
	"github.com/postroad/postroad/store/directory"
)

// concernsClients reports whether objects of a kind can decide on a session, or on the mail that it brings.
func concernsClients(kind string) bool {
	return !slices.Contains([]string{directory.KindChannel, directory.KindWebhook, directory.KindSignIn, directory.KindConsoleUser,
		directory.KindDKIMKey, directory.KindMessageFormat, directory.KindSchedule, directory.KindDirectorySource}, kind)
}

// mayStopClients is false for the changes for which no node needs to be asked.
func (c *comparison) mayStopClients(ch directory.Change) bool {
	switch kind := ch.Key().Kind; {
	case !concernsClients(kind):
		return false
	case ch.Before == nil && kind == directory.KindRecipient: // Mail for its addresses may have gone elsewhere until now.
		return !isPlainMailbox(ch.After.GetRecipient())
	case ch.Before == nil && kind == directory.KindAccount: // It goes before a user of the same name elsewhere.
		return slices.ContainsFunc(c.before.conf.VirtualServers(), func(v directory.VirtualServer) bool {
			return v.Spec.GetAuthentication().GetLdap() != nil || v.Spec.GetAuthentication().GetDovecotSocket() != ""
		})
	case ch.Before == nil || ch.After == nil:
		return true
	case kind == directory.KindDevice:
		was, is := ch.Before.GetDevice(), ch.After.GetDevice()
		return !slices.Equal(was.GetAddresses(), is.GetAddresses()) || !slices.Equal(was.GetVirtualServers(), is.GetVirtualServers())
	}
	return !proto.Equal(&directory.Object{Spec: ch.Before.GetSpec()}, &directory.Object{Spec: ch.After.GetSpec()})
}

// isPlainMailbox reports whether a recipient stores all its mail under the address to which it was sent. That is the
// usual new user, who should not have to wait for an answer from each node.
func isPlainMailbox(r *directoryv1.Recipient) bool {
	mailbox := r.GetMailbox()
	storesAll := mailbox != nil && mailbox.GetQuota() == nil && mailbox.GetForwardTo() == ""
	return storesAll && r.GetRestrictions() == nil && len(r.GetAddresses()) <= 1
}

// recentClients names the clients whose recent mail would no longer get through.
func (c *comparison) recentClients(ctx context.Context) {
	if !c.before.conf.HasOrganization() || !slices.ContainsFunc(c.changes, c.mayStopClients) {
		return
	}
	var records map[string]*trackingv1.GetDeviceRecordsResponse
	var missing map[string]string
	if c.nodes != nil {
		records, missing = c.nodes.Sessions(ctx)
	}
	var silent, sampled, open []directory.Server
	var work []serverSessions
	all := 0
	for _, s := range c.serversByConcern() {
		answer := records[s.Name]
		if answer != nil && slices.ContainsFunc(c.before.conf.VirtualServersOf(s.Name), relaysForAll) {
			open = append(open, s)
		}
		if _, isMissing := missing[s.Name]; isMissing || c.nodes == nil {
			silent = append(silent, s)
		} else if sessions := c.recentSessions(s, answer, time.Now()); len(sessions) > 0 {
			work = append(work, serverSessions{s, sessions, answer.GetSessionsLeftOut() > 0})
			all += len(sessions) + int(max(answer.GetSessionsLeftOut(), 0))
		}
	}
	r := &replays{c: c, left: maxReplays}
	again := slices.Clone(work)
	hits, tried := r.ofAll(ctx, work)
	c.addOutageHits(ctx, again, hits)
	c.reportClients(hits)
	c.reportBusyClients(records, hits)

	for _, w := range work {
		if w.partial || len(w.sessions) > 0 {
			sampled = append(sampled, w.server)
		}
	}
	if len(sampled) > 0 && (len(hits) > 0 || len(c.mayRefuseAt(ctx, sampled, false)) > 0) {
		c.unknownf("the recent clients were checked in a sample of %d of %d sessions, so others may be refused too", tried, all)
	}
	if names := c.mayRefuseAt(ctx, open, true); len(names) > 0 {
		c.unknownf("this change may refuse clients of %s; the recent clients are not known, because relay.allExcept trusts too many to record them", named(names))
	}
	switch names := c.mayRefuseAt(ctx, silent, false); {
	case len(names) == 0:
	case c.nodes == nil:
		c.unknownf("this change may refuse clients of %s; the recent clients are not known, because no node was asked", named(names))
	default:
		c.unknownf("this change may refuse clients of %s; the recent clients are not known, because %s did not answer (%s)",
			named(names), names[0], oneLine(missing[names[0]]))
	}
}

// serversByConcern lists the servers from before the change. Those that it names come first, so that a sample has them.
func (c *comparison) serversByConcern() []directory.Server {
	changed := map[directory.Key]bool{}
	for _, ch := range c.changes {
		changed[ch.Key()] = true
	}
	isNamed := map[string]bool{}
	for _, v := range slices.Concat(c.before.conf.VirtualServers(), c.after.conf.VirtualServers()) {
		if changed[directory.Key{Kind: directory.KindVirtualServer, Name: v.Name}] {
			isNamed[v.Spec.GetServer()] = true
		}
	}
	var first, rest []directory.Server
	for _, s := range c.before.conf.Servers() {
		if isNamed[s.Name] || changed[directory.Key{Kind: directory.KindServer, Name: s.Name}] {
			first = append(first, s)
		} else {
			rest = append(rest, s)
		}
	}
	return append(first, rest...)
}

// recentClient is an IP address, with the account that it has used.
type recentClient struct {
	account string
	ip      netip.Addr
}

func (a recentClient) compare(b recentClient) int {
	return cmp.Or(strings.Compare(a.account, b.account), a.ip.Compare(b.ip))
}

// replyCodes matches the words of a refusal up to the text of the reply, which quotes addresses.
var replyCodes = regexp.MustCompile(`^with( \d{3})?([ -]\d\.\d+\.\d+)?`)

// clientHits has the clients that one cause stops, each with the words of its own refusal.
type clientHits map[clientCause]map[recentClient]string

func (c *comparison) reportClients(hits clientHits) {
	causes := slices.SortedFunc(maps.Keys(hits), func(a, b clientCause) int {
		return cmp.Or(cmp.Compare(len(hits[b]), len(hits[a])), strings.Compare(a.verb, b.verb), strings.Compare(a.setting, b.setting), strings.Compare(a.kind, b.kind))
	})
	losses, doubts := 0, 0
	further := map[recentClient]bool{}
	for _, cause := range causes {
		clients := slices.SortedFunc(maps.Keys(hits[cause]), recentClient.compare)
		words := oneLine(hits[cause][clients[0]])
		if c.request.Redacted {
			words = cmp.Or(replyCodes.FindString(words), words)
		}
		text := fmt.Sprintf("%s: %s, %s", syntax.Count(len(clients), "recent client"), c.clientNames(clients), words)
		if cause.setting != "" {
			text += " (" + cause.setting + ")"
		}
		switch {
		case cause.verb == mayRefuse:
			if doubts++; doubts <= maxNamed {
				c.unknownf("this change %s %s", cause.verb, text)
			}
		case losses < maxNamed:
			losses++
			c.lossf("this change %s %s", cause.verb, text)
		default:
			for _, client := range clients {
				further[client] = true
			}
		}
	}
	if len(further) > 0 {
		c.lossf("this change stops the mail of %s for further reasons", syntax.Count(len(further), "recent client"))
	}
}

func (c *comparison) clientNames(clients []recentClient) string {
	names := make([]string, len(clients))
	for i, client := range clients[:min(len(clients), maxNamed)] {
		names[i] = c.clientName(client)
	}
	return named(names)
}

func (c *comparison) clientName(client recentClient) string {
	if client.account != "" && c.request.Redacted {
		return "account " + oneLine(client.account)
	}
	if client.account != "" {
		return fmt.Sprintf("account %s (%s)", oneLine(client.account), client.ip)
	}
	for _, s := range []*side{c.before, c.after} {
		if d, isDevice := s.conf.DeviceAt(client.ip); isDevice {
			return fmt.Sprintf("%s (%s)", d.Name, client.ip)
		}
	}
	return client.ip.String()
}

// oneLine makes the words of a client or of another node safe to print.
func oneLine(text string) string {
	const most = 300
	if len(text) > most {
		text = text[:most] + "..."
	}
	return strings.Join(strings.Fields(string(mail.Visible([]byte(text)))), " ")
}
