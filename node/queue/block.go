package queue

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"go.uber.org/zap"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/ondisk"
)

// A block is a standing freeze by client, and the weakest hold: every other hold replaces it, and it returns when that hold ends.
// This file has the blocks, and block_hold.go the places at which they stop mail.

// ClientBlock holds all mail of some clients until it is removed.
type ClientBlock struct {
	Name     string         `json:"name"`
	Networks []netip.Prefix `json:"networks,omitempty"`
	Account  string         `json:"account,omitempty"`
	Note     ondisk.Note    `json:"note"`
	// Inherited marks the block of a node whose mail was taken over. It holds only such mail, because that node may have
	// missed the unblock.
	Inherited bool `json:"inherited,omitempty"`
}

// maxBlocks bounds the blocks, because each is matched against every message.
const maxBlocks = 256

// matches reports whether a message is from one of the clients. That is where it entered the organisation, and never a node or a
// scanner that has passed it on. Our own reports carry the client of their subject, but are not its mail.
func (b *ClientBlock) matches(env *mail.Envelope) bool {
	if env.System || b.Inherited && env.Inherited == nil {
		return false
	}
	if b.Account != "" && strings.EqualFold(b.Account, env.Account) {
		return true
	}
	from := env.Source()
	if env.Scanned {
		from = env.BeforeScanner.Source
	}
	ip, _ := netip.ParseAddr(from.Client) // no network contains the zero address
	ip = ip.Unmap().WithZone("")
	return slices.ContainsFunc(b.Networks, func(n netip.Prefix) bool { return n.Contains(ip) })
}

func (b *ClientBlock) hold() string { return ondisk.BlockHold(b.Name) }

// blockList has one block for each name. It is replaced, never modified.
type blockList []ClientBlock

// of returns the first block of a message, or nil.
func (l blockList) of(env *mail.Envelope) *ClientBlock {
	for i := range l {
		if l[i].matches(env) {
			return &l[i]
		}
	}
	return nil
}

func (l blockList) index(name string) int {
	return slices.IndexFunc(l, func(b ClientBlock) bool { return strings.EqualFold(b.Name, name) })
}

func (l blockList) without(name string) blockList {
	return slices.DeleteFunc(slices.Clone(l), func(b ClientBlock) bool { return strings.EqualFold(b.Name, name) })
}

// with adds a block. A block of the same name only grows, so that nothing but an unblock releases mail.
func (l blockList) with(b ClientBlock) blockList {
	l = slices.Clone(l)
	i := l.index(b.Name)
	if i < 0 {
		return append(l, b)
	}
	old := &l[i]
	old.Networks = slices.Concat(old.Networks, b.Networks)
	slices.SortFunc(old.Networks, netip.Prefix.Compare)
	old.Networks = slices.Compact(old.Networks)
	old.Account = cmp.Or(old.Account, b.Account)
	if old.Inherited && !b.Inherited {
		old.Inherited, old.Note = false, b.Note
	}
	return l
}

// blocks returns the blocks in force. It takes no lock, because it is asked for each message.
func (cr *controlRecord) blocks() blockList {
	if l := cr.blocked.Load(); l != nil {
		return *l
	}
	return nil
}

// Blocks returns the blocks of this node. They must not be changed.
func (cr *controlRecord) Blocks() []ClientBlock { return cr.blocks() }

// IsBlocked reports whether a block applies to a message.
func (cr *controlRecord) IsBlocked(env *mail.Envelope) bool { return cr.blocks().of(env) != nil }

// BlockedEntries counts the entries that each block holds, by its name.
func (cr *controlRecord) BlockedEntries() map[string]int64 {
	if len(cr.blocks()) == 0 {
		return nil
	}
	held := map[string]int64{}
	for block, queues := range cr.blockedQueues() {
		for _, name := range queues {
			held[block] += cr.c.Store.Weigh(name).Entries
		}
	}
	return held
}

func (cr *controlRecord) blockedQueues() (held map[string][]string) {
	cr.dispatcher.do(func(int64) { held = cr.dispatcher.sched.BlockedQueues() })
	return held
}

// addBlocks stores blocks and applies them to new mail. mu must be locked.
func (cr *controlRecord) addBlocks(list ...ClientBlock) error {
	next := cr.data.Blocks
	for _, b := range list {
		next = next.with(b)
	}
	if len(next) > max(maxBlocks, len(cr.data.Blocks)) {
		return fmt.Errorf("there are %d blocks already: unblock some clients, or block their network", len(cr.data.Blocks))
	}
	return cr.setBlocks(next)
}

func (cr *controlRecord) setBlocks(list blockList) error {
	if err := cr.update(func(d *controlData) { d.Blocks = list }); err != nil {
		return err
	}
	cr.applyBlocks()
	return nil
}

// applyBlocks publishes the stored blocks. The scheduler gets them in the same step, because it releases the mail of any block that it
// does not know. mu must be locked.
func (cr *controlRecord) applyBlocks() {
	list := cr.data.Blocks
	holds := map[string]ondisk.Note{}
	for _, b := range list {
		holds[b.hold()] = b.Note
	}
	cr.dispatcher.do(func(now int64) {
		cr.blocked.Store(&list)
		cr.dispatcher.sched.SetBlocks(holds, now)
	})
}

// Blocked is the result of [Runner.Block] or [Runner.Unblock].
type Blocked struct {
	Existed  bool // there was a block of that name before
	Messages int  // that the block holds, or has released
	InFlight int  // messages that the block holds if their attempt is deferred
	Remain   int  // messages that another block holds after an unblock
}

// Block holds the queued and the future mail of some clients until Unblock, even across restarts. With dry, it only counts. No
// attempt begins once the block is on disk. If ctx ends after that, the queued mail is moved in the background.
func (r *Runner) Block(ctx context.Context, b ClientBlock, dry bool) (res Blocked, err error) {
	if err := r.restore(); err != nil {
		return res, err
	}
	res.Existed = r.blocks().index(b.Name) >= 0
	list := r.blocks().with(b)
	merged := &list[list.index(b.Name)]
	if dry {
		res.Messages, err = r.countQueued(ctx, nil, func(it Item) bool {
			return it.Key.Hold == merged.hold() || it.Key.Hold == "" && merged.matches(it.Envelope)
		})
		return res, err
	}
	if err := r.storeBlock(b); err != nil {
		return res, err
	}
	tallies, err := r.holdQueued(ctx, blockList{*merged})
	res.InFlight = tallies[0].InFlight
	if err != nil {
		pace.Wake(r.unswept)
		return res, fmt.Errorf("the block is in force, but the queued mail is not counted yet: %w", err)
	}
	res.Messages, err = r.countQueued(ctx, r.queuesOf(merged), nil)
	return res, err
}

// storeBlock waits for the messages that are being planned, so that each of them either meets the block or is in a queue.
func (r *Runner) storeBlock(b ClientBlock) error {
	r.ruleSet.mu.Lock()
	defer r.ruleSet.mu.Unlock()
	r.controlRecord.lock()
	defer r.controlRecord.mu.Unlock()
	return r.addBlocks(b)
}

// Unblock removes a block, whose mail the scheduler then releases. With dry, it only counts.
func (r *Runner) Unblock(ctx context.Context, name string, dry bool) (res Blocked, err error) {
	if err := r.restore(); err != nil {
		return res, err
	}
	list := r.blocks()
	i := list.index(name)
	if res.Existed = i >= 0; !res.Existed {
		return res, nil
	}
	queues, others := r.queuesOf(&list[i]), list.without(name)
	var uncounted error
	res.Messages, uncounted = r.countQueued(ctx, queues, func(it Item) bool { return others.of(it.Envelope) == nil })
	if uncounted == nil && len(others) > 0 {
		res.Remain, uncounted = r.countQueued(ctx, queues, func(it Item) bool { return others.of(it.Envelope) != nil })
	}
	if dry {
		return res, uncounted
	}
	r.controlRecord.lock()
	defer r.controlRecord.mu.Unlock()
	// A spool that is too large to count in time must not keep the block.
	if err := r.setBlocks(r.controlRecord.data.Blocks.without(name)); err != nil || uncounted == nil {
		return res, err
	}
	return res, fmt.Errorf("the block has ended, but its mail was not counted: %w", uncounted)
}

// queuesOf returns the IDs of the queues that a block holds. The result is never nil, which would select all queues.
func (cr *controlRecord) queuesOf(b *ClientBlock) []string {
	ids := []string{}
	for _, name := range cr.blockedQueues()[b.Name] {
		ids = append(ids, ondisk.QueueID(name))
	}
	return ids
}

// countQueued counts messages with the dry run of a deletion, which is the one action that applies to every entry.
func (r *Runner) countQueued(ctx context.Context, queues []string, match func(Item) bool) (int, error) {
	t, err := r.Act(ctx, Selection{Queues: queues, ByRule: true, Match: match}, Action{Verb: VerbDelete}, true)
	return t.Messages, err
}

// holdQueued moves the queued mail of some blocks to their holds.
func (r *Runner) holdQueued(ctx context.Context, list blockList) ([]Tally, error) {
	actions := make([]Action, len(list))
	for i, b := range list {
		actions[i] = *b.action(r.c.now())
		actions[i].Match = func(it Item) bool { return b.matches(it.Envelope) && r.blocks().index(b.Name) >= 0 }
	}
	return r.actTogether(ctx, actions, func(it Item) []int {
		for i := 0; it.Key.Hold == "" && i < len(actions); i++ {
			if actions[i].Match(it) {
				return []int{i}
			}
		}
		return nil
	})
}

// blocksLoop finishes the work of a Block that a restart or its caller has interrupted.
func (r *Runner) blocksLoop(ctx context.Context) {
	for {
		if _, err := r.holdQueued(ctx, r.blocks()); err != nil && ctx.Err() == nil {
			r.log.Error("block_not_applied", zap.Error(err))
		}
		select {
		case <-ctx.Done():
			return
		case <-r.unswept:
		}
	}
}

// inheritBlock keeps the block that a message had at the node from which it is taken over, unless this node blocks it too.
func (cr *controlRecord) inheritBlock(env *mail.Envelope, owners blockList) error {
	taken := *env
	taken.Inherited = &mail.Progress{}
	b := owners.of(&taken)
	if b == nil {
		return nil
	}
	cr.lock()
	defer cr.mu.Unlock()
	if i := cr.data.Blocks.index(b.Name); i >= 0 && cr.data.Blocks[i].matches(&taken) {
		return nil
	}
	inherited := *b
	inherited.Inherited = true
	return cr.addBlocks(inherited)
}
