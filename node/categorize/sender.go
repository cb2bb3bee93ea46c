package categorize

import (
	"fmt"
	"slices"
	"sync"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/store/directory"
)

// maxSenderIDs is how many entries of sender lists fit into the name of a queue. The mail of a sender who needs more waits.
const maxSenderIDs = 64

// cachedSenders bounds the senders whose answer is remembered.
const cachedSenders = 8192

// senders knows what was found out about senders, as of one
// state of the directory.
type senders struct {
	lists    *directory.SenderLists
	revision int64

	known   memo[string, mail.Sender] // by address
	authors memo[claim, *author]
	above   memo[string, map[string]bool] // by name
}

// memo remembers up to cachedSenders answers.
type memo[K comparable, V any] struct {
	mu sync.RWMutex
	of map[K]V
}

func (m *memo[K, V]) get(key K) (V, bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	v, ok := m.of[key]
	return v, ok
}

func (m *memo[K, V]) put(key K, v V) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.of == nil {
		m.of = map[K]V{}
	}
	if len(m.of) >= cachedSenders {
		clear(m.of)
	}
	m.of[key] = v
}

// senders gives the answers for the present state of the directory.
func (c *Categorizer) senders() *senders {
	// The revision is read first: what is found out afterwards is at least as new.
	revision, conf := c.dir.Revision(), c.dir.Config()
	s := c.known.Load()
	lists := conf.SenderLists()
	if s == nil || s.lists != lists || s.revision != revision {
		s = &senders{lists: lists, revision: revision}
		c.known.Store(s)
	}
	return s
}

// Sender says which entries of the connectors' sender lists name a sender: by
// its address with or without a tag, its domain, as a recipient, or as a member of a group, however
// deep. Not every such entry is given, but one of each list that has any. An
// error is temporary.
func (c *Categorizer) Sender(from mail.Address) (mail.Sender, error) {
	s := c.senders()
	if s.lists.Empty() {
		return "", nil
	}
	if from.IsZero() {
		return mail.NewSender([]uint64{directory.Sender{Kind: directory.SenderNull}.ID()}), nil
	}
	key := from.Key()
	found, ok := s.known.get(key)
	if ok {
		return found, nil
	}
	ids, err := c.named(s.lists, from)
	if err != nil {
		return "", fmt.Errorf("looking up the sender %s: %w", from, err)
	}
	if ids = needed(s.lists.Lists, ids); len(ids) > maxSenderIDs {
		return "", fmt.Errorf("the sender %s matches %d different entries in the connectors' senders, acceptFrom and rejectFrom, and at most %d "+
			"are supported; let those lists name the sender by the same entry", from, len(ids), maxSenderIDs)
	}
	found = mail.NewSender(ids)
	s.known.put(key, found)
	return found, nil
}

// sender is [Categorizer.Sender] for the message of a run. Anybody can forge a sender, so a
// stranger's mail is marked, and gets no connector that is reserved for the address.
func (r *run) sender() (mail.Sender, error) {
	s, err := r.c.Sender(r.env.SentBy())
	if s == "" || r.trusted || r.env.Ours() || r.c.senders().lists.Reserved().Version == 0 {
		return s, err
	}
	r.tell("the message comes from an untrusted client, so it takes no connector that is reserved by senders")
	return mail.NewSender(append(s.IDs(), mail.UntrustedSender)), nil
}

// Rematch matches queued mail against the senders of the connectors in lists. queued is its present result. The new result
// does not depend on earlier calls, so an undone change puts the mail back. An error is temporary.
func (c *Categorizer) Rematch(lists *directory.SenderLists, env *mail.Envelope, queued mail.Sender) (mail.Sender, error) {
	arrival, _ := queued.Split()
	reserved := lists.Reserved()
	if !env.Ours() {
		// It may have matched a restriction before any connector had senders, and then lacks the mark.
		if slices.ContainsFunc(arrival, reserved.Has) {
			arrival = append(arrival, mail.UntrustedSender)
		}
		return mail.NewSender(arrival), nil
	}
	naming := []uint64{directory.Sender{Kind: directory.SenderNull}.ID()}
	if from := env.SentBy(); !from.IsZero() {
		var err error
		if naming, err = c.named(lists, from); err != nil {
			return queued, fmt.Errorf("looking up the sender %s: %w", from, err)
		}
	}
	return mail.RematchedSender(arrival, reserved.Missing(arrival, naming)), nil
}

// named collects all entries that name the address.
func (c *Categorizer) named(lists *directory.SenderLists, from mail.Address) ([]uint64, error) {
	conf := c.dir.Config()
	ids := lists.Address(from.Key())
	if ours, _ := conf.Domain(from.Domain); !ours && !lists.Recipients() {
		return ids, nil
	}
	o, key, err := conf.Holder(from, c.dir.Lookup)
	if key != from.Key() {
		ids = append(ids, lists.Address(key)...)
	}
	if err != nil || o == nil || !lists.Recipients() {
		return ids, err
	}
	names, err := c.above(o.GetMetadata().GetName())
	for name := range names {
		ids = append(ids, lists.Recipient(name)...)
	}
	return ids, err
}

// above names a recipient and all groups that it is in, however deep. It goes up from the
// sender, not down from the listed groups to their members: groups may be large, and a person is
// in few. The set is shared.
func (c *Categorizer) above(name string) (map[string]bool, error) {
	s := c.senders()
	if seen, ok := s.above.get(name); ok {
		return seen, nil
	}
	seen := map[string]bool{name: true}
	for queue := []string{name}; len(queue) > 0; queue = queue[1:] {
		groups, err := c.dir.GroupsOf(queue[0])
		if err != nil {
			return nil, err
		}
		for _, g := range groups {
			if !seen[g] {
				seen[g] = true
				queue = append(queue, g)
			}
		}
	}
	s.above.put(name, seen)
	return seen, nil
}

// needed keeps one entry of each list that has any: what a connector does
// depends on no more, and senders who are alike become equal.
func needed(lists [][]uint64, ids []uint64) []uint64 {
	if len(ids) == 0 {
		return nil
	}
	slices.Sort(ids)
	var kept []uint64
	has := func(set []uint64) func(uint64) bool {
		return func(id uint64) bool { return slices.Contains(set, id) }
	}
	for _, list := range lists {
		if slices.ContainsFunc(kept, has(list)) {
			continue
		}
		if i := slices.IndexFunc(ids, has(list)); i >= 0 {
			kept = append(kept, ids[i])
		}
	}
	return kept
}
