package schedule

import (
	"slices"

	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/queue/ondisk"
)

// Wait is the kind of a [Cause].
type Wait uint8

// Waits.
const (
	WaitOther         Wait = iota
	WaitRoute              // no route leads to the destination
	WaitOutbound           // outbound mail is disabled on the node
	WaitRule               // a mail rule holds the mail
	WaitMessage            // the message is frozen, or each message of the queue
	WaitSomeMessages       // some or all messages of a stage before routing are frozen
	WaitQueue              // the queue is frozen by its ID, or by the ID of its kind
	WaitPattern            // the queue is frozen by a pattern
	WaitSetAside           // the message is in the quarantine of the spool
	WaitRequest            // the other side has to ask for the mail
	WaitNeverOpen          // the connector's schedule never opens
	WaitClientShare        // a client has used up its share of a daily limit
	WaitProviderPause      // the provider has asked for a pause with Retry-After
	WaitBlock              // the client is blocked
)

// Cause is a reason for waiting as a value, so that no other package has to read the sentence.
type Cause struct {
	Wait Wait
	// Text is the part of the sentence that states the cause. A front end may put its own words in that place.
	Text string
	// Name is that of the rule, the block, the schedule, the client or the provider's account.
	Name string
	// By and Reason are those of a freeze. Reason may also be that of a rule, or the error of a message that is set aside.
	By, Reason string
	Until      int64 // the end that Text states, Unix ms; 0 if it states none
}

// CauseOf returns the freeze that a note describes, with the words that state it.
func CauseOf(n ondisk.Note, w Wait, text string) Cause {
	return Cause{Wait: w, Text: text, By: n.By, Reason: n.Reason}
}

// Block returns the block whose text is that of the cause, followed by rest.
func (c Cause) Block(kind, rest string) Block {
	return Block{Kind: kind, Text: c.Text + rest, Cause: c}
}

// WaitFor replaces the queue's reason for waiting by the text of the cause, followed by rest.
func (i *Info) WaitFor(c Cause, rest string) {
	i.WaitingFor = c.Text + rest
	i.Causes = nil
	if c.Wait != WaitOther {
		i.Causes = []Cause{c}
	}
}

// WaitsFor reports whether the queue has a cause of this kind.
func (i Info) WaitsFor(w Wait) bool {
	return slices.ContainsFunc(i.Causes, func(c Cause) bool { return c.Wait == w })
}

// freezeOf returns the cause that a queue states if `queue thaw` with these arguments releases it.
func freezeOf(w Wait, n ondisk.Note, arguments string) Cause {
	return CauseOf(n, w, "`queue thaw "+arguments+"`: "+n.Text())
}

// blockCause returns the cause for the mail of a blocked client.
func blockCause(o obstacle, text string) Cause {
	c := CauseOf(o.note, WaitBlock, text)
	c.Name = o.detail
	return c
}

// UnblockCommand ends a block. Its name may be a login, which is the client's own text.
func UnblockCommand(name string) string { return syntax.CommandOn("device unblock", name) }

func blockedBy(n ondisk.Note) string { return n.Words("blocked") }

// FrozenByID returns the cause that a stage, or the placeholder of a kind of queue, states while it is frozen.
func FrozenByID(id string, n ondisk.Note) Cause { return freezeOf(WaitQueue, n, id) }

// wait returns WaitQueue for a pattern that names a kind, because listings show a kind as a queue.
func (l QueuePattern) wait() Wait {
	if l.Kind != "" {
		return WaitQueue
	}
	return WaitPattern
}

// clockStands ends the text of a block that stops the message's clock.
const clockStands = "; it does not expire meanwhile"

// FrozenMessage returns the block of a message that is frozen by itself.
func FrozenMessage(n ondisk.Note) Block {
	return CauseOf(n, WaitMessage, n.Text()+"; `message thaw` releases it").Block(BlockMessage, clockStands)
}

// FrozenQueue returns the block of a message in the frozen queue with this ID.
func FrozenQueue(id string, n ondisk.Note) Block { return queueBlock(WaitQueue, n, id) }

func queueBlock(w Wait, n ondisk.Note, arguments string) Block {
	return CauseOf(n, w, n.Text()+"; `queue thaw "+arguments+"` releases it").Block(BlockQueue, "")
}

// neverOpen returns the cause for mail whose schedule never opens.
func (o Opening) neverOpen() Cause {
	return Cause{Wait: WaitNeverOpen, Name: o.what, Text: o.what + ", which is never open; `queue retry` sends it all the same"}
}

// waitCause says which of the site's limits is reached.
func (st *site) waitCause(now int64) Cause {
	c := Cause{Text: st.waitText(now)}
	if a := st.account; a != nil && st.limit.paused && a.hindrance(now) == askedToWait {
		c.Wait = WaitProviderPause
		c.Name = a.Name
		c.Until = a.notBefore
	}
	return c
}

// shareCause returns the cause for the mail of a limited client.
func (a *account) shareCause(r *clientLimit, now int64) Cause {
	return Cause{Wait: WaitClientShare, Text: a.shareWaitText(r, now), Name: r.who.String(), Until: r.until}
}
