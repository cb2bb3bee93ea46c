package doctor

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/postroad/postroad/internal/phrase"
	"github.com/postroad/postroad/internal/syntax"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

// How long mail may wait for the organisation's own hosts, and for anything else.
const (
	warnInside  = time.Minute
	failInside  = 15 * time.Minute
	warnOutside = time.Hour
)

// mostQueues bounds the findings of one check on one node, which may have thousands of queues.
const mostQueues = 10

// OutsideQueues stands under DependsOn of each warning about other people's mail hosts. Notices tell them as one trouble.
const OutsideQueues = "outside queues"

// Queue is a queue with what the node knows of its kind.
type Queue struct {
	*queuev1.Queue
	// Outside says that the next hop is somebody else's mail host, not a node, a store or a smart host.
	Outside bool
	// Excused is the part of the oldest age in which a healthy smart host has deferred single messages, as it does for a mistyped domain.
	Excused time.Duration
	// StandingError is the last error of the mail until the next hop accepts a message. An attempt in progress does not clear it.
	StandingError string
	// Exit names the connector for which the mail is meant, even while it waits for a backup. It may be empty.
	Exit string
	// VirtualServer names the virtual server that sends the mail. It may be empty.
	VirtualServer string
	// Quarantine says that the messages cannot be read or have caused a crash.
	Quarantine bool
	// Unrouted says that no route leads to the destination.
	Unrouted bool
	// DrainedFor is how long drains of connectors have left the queue without a route. It is 0 if that is unknown.
	DrainedFor time.Duration
	// OutboundDisabled says that the queue is frozen only by `node outbound disable`.
	OutboundDisabled bool
	// FrozenFor is how long a freeze of the whole queue has kept its oldest message.
	FrozenFor time.Duration
	// HeldUp is how long mail that is due has waited without a failure and without a limit that explains it. HeldUpBy says for what.
	HeldUp   time.Duration
	HeldUpBy string
	// Restrained names the client whose share of a daily limit the mail waits for, if there is no other reason.
	Restrained string
}

// Queues judges the mail that waits on a node, and its standing freezes.
func Queues(node string, queues []Queue, freezes []*queuev1.StandingFreeze, m *topologyv1.ShowResponse) []Finding {
	var off, aside, frozen, stalled []Finding
	for _, f := range freezes {
		if f.GetLike().GetKind() == "outbound" {
			off = append(off, outboundDisabled(node, f, queues))
		}
	}
	slices.SortStableFunc(queues, func(a, b Queue) int { return cmp.Compare(b.GetMessages(), a.GetMessages()) })
	if len(queues) == 0 {
		return off
	}
	joinExits(queues)
	names := dependenciesOf(m)
	drained := map[*topologyv1.Connector][]Queue{}
	for _, q := range queues {
		f := Finding{Result: Warn, Object: "queue " + cmp.Or(q.GetDestination(), q.GetId()),
			Text:  fmt.Sprintf("%s for %s", syntax.CountOf(q.GetMessages(), "message waits", "messages wait"), sentence(q.GetWaitingFor())),
			Paste: "postroadctl queue messages " + shellWord(q.GetId()) + " --node " + shellWord(node)}
		switch by := q.drainedBy(m); {
		case q.GetMessages() == 0:
		case by != nil:
			drained[by] = append(drained[by], q)
		case q.Quarantine:
			f.Code = MailQuarantined
			f.Cure = "Look at the messages, then release or delete them."
			f.Remedy = remedyFor(ShowMessages, "node = %q and queue = %q", node, q.GetId())
			aside = append(aside, f)
		case q.GetState() != queuev1.State_STATE_FROZEN:
			if found, ok := stall(q, f, names); ok {
				stalled = append(stalled, withGroupUndrain(found, q, m))
			} else if found, ok := heldUp(q, f, names); ok {
				stalled = append(stalled, found)
			}
		case !q.OutboundDisabled:
			frozen = append(frozen, frozenMail(q, f))
		}
	}
	for _, c := range m.GetConnectors() {
		if len(drained[c]) > 0 {
			stalled = append(drainedMail(c, drained[c], names), stalled...)
		}
	}
	return slices.Concat(off, aside, largest(frozen), largest(stalled))
}

// joinExits counts mail at a backup to that backup if its own mail fails there too, because one host then keeps both waiting.
func joinExits(queues []Queue) {
	fails := map[string]bool{}
	for _, q := range queues {
		fails[q.Exit] = fails[q.Exit] || q.Exit == q.GetConnector() && q.isFailing()
	}
	for i, q := range queues {
		if q.GetConnector() != "" && fails[q.GetConnector()] {
			queues[i].Exit = q.GetConnector()
		}
	}
}

// blamedFor returns how long mail has waited that the next hop may be to blame for.
func (q Queue) blamedFor() time.Duration {
	return time.Duration(q.GetOldestAgeMs())*time.Millisecond - q.Excused
}

// isFailing reports whether the mail of a queue waits because of an error. An attempt in progress does not change that.
func (q Queue) isFailing() bool {
	if q.Unrouted || q.StandingError != "" {
		return true
	}
	return q.GetState() == queuev1.State_STATE_RETRY || q.GetState() == queuev1.State_STATE_READY && q.GetLastError() != ""
}

// stall completes f if the mail of a queue has waited too long.
func stall(q Queue, f Finding, names dependencies) (Finding, bool) {
	if q.isFailing() && q.Excused > 0 && q.blamedFor() < warnInside {
		q.Outside = true // The smart host only passes on the trouble of somebody else's domain or mailbox.
	}
	reason := cmp.Or(q.GetWaitingFor(), q.StandingError)
	age := time.Duration(q.GetOldestAgeMs()) * time.Millisecond
	if q.GetState() == queuev1.State_STATE_RETRY {
		reason = cmp.Or(q.GetLastError(), reason) // without the time of the next attempt
	}
	f.Code = MailStalled
	f.Cure = cmp.Or(instruction(q.GetAdvice()), fixForError(reason)+" The mail is then sent at its next attempt, or at once if you retry it.")
	f.Paste = "postroadctl queue retry " + shellWord(q.GetId()) + " --node " + shellWord(q.GetNode())
	f.Remedy = remedyFor(Retry, "node = %q and queue = %q", q.GetNode(), q.GetId())
	f = q.withOptOut(f, reason)
	if q.Unrouted {
		reason = "the queue needs " + reason
		f.Cure = "Restore a route. Queued mail is then sent automatically."
		f.Paste, f.Remedy = "postroadctl topology show", remedy(ShowMap)
	}
	switch inside := q.isFailing() && !q.Outside; {
	case reason == "" || q.GetState() == queuev1.State_STATE_SCHEDULED || q.GetState() == queuev1.State_STATE_REMOTE:
		return f, false
	case phrase.PathMTU.In(reason):
		f.Result = Fail
		f.Paste, f.Remedy = "", nil
		q.Exit = "" // Small messages pass, so this alert must not stand for a later outage of the connector.
		f.Cure = "If new connections to that host also time out, the link is down or a firewall blocks the port. " +
			`Otherwise let ICMP "fragmentation needed" pass the firewalls, or lower the MTU or clamp the MSS on the router.`
	case inside && q.blamedFor() >= failInside:
		f.Result = Fail
	case age < warnOutside && (!inside || age < warnInside):
		return f, false
	}
	f.Text = fmt.Sprintf("%s, the oldest for %s.", syntax.CountOf(q.GetMessages(), "message is queued", "messages are queued"), syntax.RoundAge(q.GetOldestAgeMs()))
	if reason == q.GetLastError() || reason == q.StandingError {
		f.LastError = reason
	} else {
		f.Text += " Reason: " + sentence(reason)
	}
	return q.withDependencies(f, reason, names), true
}

// heldUp completes f if the next hop of a queue has not failed, but is too slow for its mail.
func heldUp(q Queue, f Finding, names dependencies) (Finding, bool) {
	if q.HeldUp < warnInside || q.Outside && q.HeldUp < warnOutside {
		return f, false
	}
	f.Code = MailStalled
	f.Text = fmt.Sprintf("%s for %s, which is slow or does not answer. The queue waits for %s",
		syntax.CountOf(q.GetMessages(), "message is queued", "messages are queued"), q.GetNextHop(), sentence(q.HeldUpBy))
	f.Cure = "Check the load of that host and of the network. If both have spare capacity, raise outbound.maxConnectionsPerLink."
	f.Remedy = remedyFor(ShowMessages, "node = %q and queue = %q", q.GetNode(), q.GetId())
	return q.withDependencies(f, "", names), true
}

func (q Queue) withDependencies(f Finding, reason string, names dependencies) Finding {
	f.DependsOn = names.in(strings.Join([]string{q.GetDestination(), q.GetNextHop(), q.GetConnector(), reason}, " "))
	if v := q.GetVirtualServer(); v != "" {
		f.DependsOn = append(f.DependsOn, "VirtualServer/"+v)
	}
	if q.Restrained != "" {
		f.DependsOn = append(f.DependsOn, ClientObject(q.Restrained))
	}
	if q.Outside && f.Result == Warn {
		f.DependsOn = append(f.DependsOn, OutsideQueues)
	}
	if !q.Outside { // A connector that is stuck has a queue for each domain, and its mail moves between queues.
		f.Fault = q.Exit
	}
	return f
}

// largest keeps the first of the most serious findings, and counts the rest.
func largest(found []Finding) []Finding {
	if len(found) <= mostQueues {
		return found
	}
	slices.SortStableFunc(found, func(a, b Finding) int { return cmp.Compare(b.Result, a.Result) })
	rest := found[mostQueues:]
	more := Finding{Code: rest[0].Code, Result: rest[0].Result, Object: "queues", DependsOn: rest[0].DependsOn, Fault: rest[0].Fault, Undecided: true,
		Text: fmt.Sprintf("The same applies to %s.", syntax.Count(len(rest), "smaller queue")),
		Cure: "List the queues.", Paste: "postroadctl queue list", Remedy: remedy(ShowQueues)}
	return append(found[:mostQueues], more)
}
