package schedule

import (
	"github.com/postroad/postroad/node/mail"
)

// ConnID names a connection of the scheduler; it is never used twice.
type ConnID uint64

// EffectKind says what a runner has to do.
type EffectKind uint8

// Kinds of effect. Each comment names the fields of Effect that are set.
const (
	// EffectDial: run a connection to Hop, then call Closed. If Verdict is set, do not dial, and give that outcome to every
	// entry that Take returns.
	EffectDial EffectKind = iota + 1
	// EffectWake: the idle connection Conn should call Take again.
	EffectWake
	// EffectHangUp: the idle connection Conn must close, for example because another link needs its slot.
	EffectHangUp
	// EffectBreak: break Conn at once, for Reason; then call Closed as usual.
	EffectBreak
	// EffectAbandon: Conn was broken but has not ended. Return its entries, call Closed, and ignore it from then on.
	EffectAbandon
	// EffectFill: read up to Limit entries of Queue after After, then call Filled.
	EffectFill
	// EffectDelay and EffectExpire: send the delay notice or the bounce for Ref of Queue, then settle the entry.
	EffectDelay
	EffectExpire
	// EffectRelease: Ref of Queue is no longer held; move it to the queue it belongs to.
	EffectRelease
	// EffectAction: carry out Action on Ref of Queue, then settle the entry. Ref may be outdated, so read it from disk.
	EffectAction
	// EffectVoid: Action will not be carried out, because its entry is gone or it was recalled.
	EffectVoid
	// EffectLink: a connection over Hop was opened (OK), or failed for Reason; tell link state.
	EffectLink
	// EffectSilent: a connection over Hop has stalled; check whether its host is reachable.
	EffectSilent
	// EffectLookUp: find the names of the hosts of Hop, then call Closed for Conn with them.
	EffectLookUp
	// EffectSpeed: Site was slowed down, or sped up (OK); tell the operator.
	EffectSpeed
	// EffectAlarm: Alarm was raised, or has ended (OK); tell the operator.
	EffectAlarm
	// EffectVerdict: the connector of Hop is now in the state Cause, for Reason; tell link state.
	EffectVerdict
	// EffectTrial: make Trial over the connector of Hop, then call Tried.
	EffectTrial
	// EffectReport: an action waits for Ref, which is collected; end the rounds of its message.
	EffectReport
	// EffectReroute: a backup takes no mail now; call Reroute.
	EffectReroute
)

// Effect is an instruction to the caller. The scheduler assumes that every effect is performed.
type Effect struct {
	Kind EffectKind
	Conn ConnID
	Hop  mail.Hop

	Verdict *mail.Outcome
	Site    *SiteInfo
	Alarm   *Alarm
	Trial   *mail.Trial
	Cause   mail.Degradation

	Queue string
	After Position
	Limit int
	Fill  uint64 // see Stale
	// Clients asks a fill for the Client and the Size of each entry.
	Clients bool
	// FirstClients asks for the same, but only for so many entries at the front, and only if they are due.
	FirstClients int
	Ref          Ref
	Action       Action
	// For an overdue entry, Delay is why it is late, Begun is when it began to age, and End is when it expires (Unix ms).
	Delay      DelayReason
	Begun, End int64

	OK     bool
	Reason string
}

// effects is the output that all parts of the scheduler share: the effects that the caller has yet to fetch, and the timers.
type effects struct {
	list   []Effect
	timers timers
}

// Effects returns the effects since the last call. The caller owns the slice.
func (f *effects) Effects() []Effect {
	out := f.list
	f.list = nil
	return out
}

func (f *effects) effect(e Effect) { f.list = append(f.list, e) }
