package mail

import (
	"slices"
	"time"
)

// Degradation says in which way a link half works. The numbers are those of link state.
type Degradation uint8

// Kinds of degradation.
const (
	Sound     Degradation = iota
	Refusing              // connections fail
	Silent                // connections or transfers make no progress
	Lossy                 // the line loses packets
	Deferring             // the host defers mail for a trouble of its own
	Hanging               // the host does not reply to the end of a message
	// OnTrial follows a fault that only a real message can show. The link takes mail again, but none of high priority.
	OnTrial
	Mute      // the host accepts connections and acknowledges packets, but does not answer
	Forbidden // the host does not let our account send, from any bridgehead
)

// HostPatience is how long a host outside the cluster may take for a greeting or a reply, while it acknowledges our packets, before
// any mail goes elsewhere. Healthy hosts need up to 30 s, as Exchange does for its delayed acknowledgement.
const HostPatience = 36 * time.Second

// Line is what TCP has seen of a line since the last such report.
type Line struct {
	Sent, Lost int           // packets; those that were sent again count in both
	Delay      time.Duration // the round trip, with any queue in it
	Least      time.Duration // the shortest round trip of the connection, or 0 if it is not known
	// Full says that packets wait in a long queue on the way, so that losses may come from too much traffic.
	Full bool
}

// LongQueue reports whether a round trip exceeds the shortest by more than delayed and lost acknowledgements explain.
func LongQueue(delay, least time.Duration) bool {
	return delay-least > max(least/4, 100*time.Millisecond)
}

// Trial is a session without a message that tests a link.
type Trial struct {
	// Within bounds each step at a node. At any other host it bounds only the wait until packets are acknowledged, and the
	// timeouts of mail apply beyond that. With 0, they alone apply.
	Within time.Duration
	// Delay is the round trip that the connection should expect.
	Delay time.Duration
	// Listed limits the trial to one entry of the smart hosts, unless it is empty. The addresses in Skip are left out, and Turn
	// rotates the others, because one that drops packets uses up the time.
	Listed string
	Skip   []string
	Turn   int
	// Padded asks for further packets, to measure losses.
	Padded bool
}

// TrialResult is how a trial has ended.
type TrialResult struct {
	// Listed is that of the trial, and Address is the one that has answered.
	Listed, Address string
	// Failure is the failed connection. It is nil if there was none.
	Failure *Outcome
	// Late says that the time of a step has run out.
	Late bool
	Line Line
}

// NoDetour stands among the visited groups of a message that a spare exit has refused. It does not go round a degraded link again.
func NoDetour() GUID { return GUID{0: 0xff, 15: 0xde} }

// Travelled stands among the visited groups of a queue whose mail has come back to this node several times. Older versions ignore it.
func Travelled() GUID { return GUID{0: 0xff, 15: 0xdc} }

// NearHopLimit joins [Travelled] when the mail can afford no further round trip.
func NearHopLimit() GUID { return GUID{0: 0xff, 15: 0xdb} }

// IsMark reports whether an entry of a visited list is such a mark, and names no object.
func IsMark(g GUID) bool { return [3]byte(g[:3]) == [3]byte{0xff} }

// ByRule stands among the visited groups of mail that a rule has redirected, and not an administrator.
func ByRule() GUID { return GUID{0: 0xff, 15: 0xd9} }

// Chosen stands among the visited groups of a queue whose exit another node has chosen. Old spools have an administrator's
// redirects without any mark, and those must hold.
func Chosen() GUID { return GUID{0: 0xff, 15: 0xd8} }

// readPrefix takes the place of the first octets of a connector's GUID in [ReadBy].
const readPrefix = "\xff\x00\x00\xda"

// ReadBy stands among the visited groups of mail whose content a gateway of the connector has deferred.
func ReadBy(connector GUID) GUID {
	copy(connector[:], readPrefix)
	return connector
}

// IsReadMark reports whether an entry of a visited list comes from [ReadBy].
func IsReadMark(g GUID) bool { return string(g[:len(readPrefix)]) == readPrefix }

// SentBack reports whether a backup has sent mail back to the exit that its destination names.
func SentBack(to Destination, visited []GUID) bool {
	return slices.Contains(visited, NoDetour()) && slices.Contains(visited, to.Connector)
}

// Marked returns the visited list of a message for the next node, with the given marks and the hop's marks.
func (h *Hop) Marked(visited []GUID, marks ...GUID) []GUID {
	var back, rule GUID
	if h.ByRule {
		rule = ByRule()
	}
	if h.SentBack {
		back = h.Travel
	} else if i := slices.Index(visited, h.Travel); i >= 0 && h.Around == NoDetour() { // a redirect must not look like a return
		visited = slices.Concat(visited[:i], visited[i+1:])
	}
	// The hop says whether these marks still hold.
	visited = slices.DeleteFunc(slices.Clone(visited), func(g GUID) bool { return g == NoDetour() || g == ByRule() })
	for _, mark := range append([]GUID{h.RefusedFrom, h.Around, back, rule}, marks...) {
		if !mark.IsZero() && !slices.Contains(visited, mark) {
			visited = append(slices.Clip(visited), mark)
		}
	}
	return visited
}
