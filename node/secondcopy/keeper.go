package secondcopy

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/secondcopy/custody"
	secondcopyv1 "github.com/postroad/postroad/proto/postroad/secondcopy/v1"
	"github.com/postroad/postroad/store/spool"
)

// CopySpoolName is the folder of the copy spool, inside the folder of the node's own spool. A copy has
// the ID of its message, and a secondcopyv1.Copy as its envelope.
const CopySpoolName = "copies"

// A note's key is one of these prefixes, followed by a message ID or a server's GUID.
const (
	noteProgress = "p" // in the copy spool: the latest Update of a copy
	noteOrders   = "o" // in the copy spool: the Orders of an owner
	noteTaken    = "t" // in the node's spool: a Taken, written in one batch with the message that was taken over
	noteKeeper   = "k" // in the node's spool: this keeper may have copies
)

func noteKey(kind string, of [16]byte) string { return kind + string(of[:]) }

func note(kind string, of [16]byte, m proto.Message) spool.Note {
	return spool.Note{Key: noteKey(kind, of), Value: marshal(m)}
}

func marshal(m proto.Message) []byte {
	b, _ := proto.Marshal(m) // cannot fail: these messages hold only numbers and bytes
	return b
}

// readNote decodes a note of the given kind into m, and returns the ID in its key. ok is false for any other or damaged note.
func readNote(n spool.Note, kind string, m proto.Message) (of [16]byte, ok bool) {
	rest, ok := strings.CutPrefix(n.Key, kind)
	return sixteen([]byte(rest)), ok && proto.Unmarshal(n.Value, m) == nil
}

// keeper stores copies for other nodes.
type keeper struct {
	secondcopyv1.UnimplementedSecondCopyServiceServer

	c    *Config
	own  *owner
	wake chan struct{}

	clock pace.JumpWatch

	// openCopySpool opens the copy spool on first use, because an open spool costs memory.
	openCopySpool func() error
	copySpool     atomic.Pointer[spool.Spool]
	streams       sync.WaitGroup

	mu     sync.Mutex
	owners map[mail.GUID]*ownerState
	strays map[mail.ID]bool // copies that are on disk but in no core, because they could not be read or deleted
}

// ownerState is the keeper's state for one owner.
type ownerState struct {
	server mail.GUID
	name   string // remembered in case the server is deleted from the directory
	// stream is a lock that is held while a stream is served, so a new list cannot overtake the previous stream's writes.
	stream chan struct{}

	// disk is held from a decision until the core has been told that the result is on disk. It also guards the orders.
	disk   sync.Mutex
	orders *secondcopyv1.Orders
	// formerOrders are the orders of the owner's previous spool. They apply to the copies from that spool.
	formerOrders *secondcopyv1.Orders
	spool        custody.Spool
	took         int // messages taken over since startup
	misreads     int // read errors in the current takeover

	// keeper.mu guards these.
	core   *custody.Keeper
	hangUp func(error)
}

func openKeeper(c *Config, own *owner) *keeper {
	k := &keeper{c: c, own: own, wake: make(chan struct{}, 1), owners: map[mail.GUID]*ownerState{}, strays: map[mail.ID]bool{}}
	k.openCopySpool = sync.OnceValue(func() error {
		err := k.load(false)
		if errors.Is(err, spool.ErrCorrupt) {
			err = k.load(true)
		}
		if err != nil {
			c.Logger.Error("copies_unusable", zap.Error(err), zap.String("cure",
				"this node keeps no copies until it is started again; if that does not help and all other nodes run, delete spool/"+CopySpoolName+" before"))
		}
		return err
	})
	err := c.Spool.ScanNotes(noteTaken, "", func(n spool.Note) bool {
		var t secondcopyv1.Taken
		if id, ok := readNote(n, noteTaken, &t); ok {
			k.ownerState(sixteen(t.GetOwner())).core.Took(id, sixteen(t.GetSpool()), time.UnixMilli(t.GetAtUnixMs()))
		}
		return true
	})
	if err != nil {
		c.Logger.Error("second_copy_unreadable", zap.Error(err), zap.String("cure", "start the node again, which repairs its spool"))
	}
	if c.Spool.HasAnnex(CopySpoolName) {
		_ = k.openCopySpool() // the node's own mail does not depend on it
	}
	return k
}

func (k *keeper) locked(f func()) {
	k.mu.Lock()
	defer k.mu.Unlock()
	f()
}

func (k *keeper) ownerState(server mail.GUID) *ownerState {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.owners[server] == nil {
		k.owners[server] = &ownerState{
			server: server, name: k.c.name(server), stream: make(chan struct{}, 1), core: custody.NewKeeper(), hangUp: func(error) {},
		}
	}
	return k.owners[server]
}

// load opens the copy spool and fills the cores. It deletes copies that were already taken over, and
// copies with a corrupt envelope, which their owners send again.
func (k *keeper) load(repair bool) error {
	copySpool, err := k.c.Spool.OpenAnnex(CopySpoolName, repair)
	if err != nil {
		return err
	}
	type found struct {
		of *ownerState
		custody.Copy
	}
	copies := map[mail.ID]found{}
	var stale spool.Transfer
	err = copySpool.Walk(spool.ID{}, func(id spool.ID, st *spool.Stored) (bool, error) {
		c, err := copyOf(st.Envelope)
		if err != nil {
			stale.Out = append(stale.Out, id)
			return true, nil
		}
		if w := k.ownerState(sixteen(c.GetOwner())); w.core.HasTaken(mail.ID(id)) {
			stale.Out = append(stale.Out, id)
		} else {
			copies[mail.ID(id)] = found{w, custody.Copy{Spool: sixteen(c.GetSpool()), Mark: markOf(c.GetMark()), VirtualServer: sixteen(c.GetVirtualServer())}}
		}
		return true, nil
	})
	err = errors.Join(err, copySpool.Notes(func(n spool.Note) {
		orders, u := &secondcopyv1.Orders{}, &secondcopyv1.Update{}
		if server, ok := readNote(n, noteOrders, orders); ok {
			k.ownerState(server).orders = orders
		} else if id, ok := readNote(n, noteProgress, u); ok && copies[id].of != nil {
			c := copies[id]
			c.Digest = digestOf(u.GetProgress())
			c.Mark = markOf(u.GetMark())
			c.Updated, c.Blocked = true, k.c.blocked(u.GetProgress())
			copies[id] = c
		} else if ok {
			stale.Notes = append(stale.Notes, spool.Note{Key: n.Key})
		}
	}))
	if err == nil {
		err = commitCopies(copySpool, stale)
	}
	if err != nil {
		return errors.Join(err, copySpool.Close())
	}
	for id, c := range copies {
		c.of.core.Stored(id, c.Copy)
	}
	k.copySpool.Store(copySpool)
	return nil
}

// kept reports whether a copy with this ID is held for any owner, since a spool may have moved to
// another server. mu must be locked.
func (k *keeper) kept(id mail.ID) bool {
	for _, w := range k.owners {
		if _, has := w.core.Copy(id); has {
			return true
		}
	}
	return false
}

// remove adds the deletion of a copy and of its progress note to t.
func remove(t *spool.Transfer, id mail.ID) {
	t.Out = append(t.Out, spool.ID(id))
	t.Notes = append(t.Notes, spool.Note{Key: noteKey(noteProgress, id)})
}

// commitCopies commits t to the copy spool. Unreadable copies in t.Out are quarantined first, because
// the spool deletes them only then.
func commitCopies(copySpool *spool.Spool, t spool.Transfer) error {
	if err := copySpool.Transfer(t); !errors.Is(err, spool.ErrCorrupt) && !errors.Is(err, spool.ErrUnreadable) {
		return err
	}
	for _, id := range t.Out {
		if _, err := copySpool.Load(id); err != nil && !errors.Is(err, spool.ErrNotFound) {
			if err := copySpool.SetAside(id, nil); err != nil {
				return err
			}
		}
	}
	return copySpool.Transfer(t)
}

func copyOf(envelope []byte) (*secondcopyv1.Copy, error) {
	c := &secondcopyv1.Copy{}
	if proto.Unmarshal(envelope, c) != nil || len(c.GetEnvelope()) == 0 {
		return nil, fmt.Errorf("%w: the envelope of a copy", spool.ErrCorrupt)
	}
	return c, nil
}

// forget deletes the notes of takeovers. w.disk must be locked.
func (k *keeper) forget(w *ownerState, ids []mail.ID) error {
	if len(ids) == 0 {
		return nil
	}
	var t, strays spool.Transfer
	k.locked(func() {
		ids = slices.DeleteFunc(ids, func(id mail.ID) bool { return !w.core.HasTaken(id) })
		for _, id := range ids {
			t.Notes = append(t.Notes, spool.Note{Key: noteKey(noteTaken, id)})
			if k.strays[id] {
				remove(&strays, id)
			}
		}
	})
	if len(strays.Out) > 0 { // delete these first: without their takeover notes they could be taken over again
		if err := commitCopies(k.copySpool.Load(), strays); err != nil {
			return err
		}
	}
	if err := k.c.Spool.Transfer(t); err != nil {
		return err
	}
	k.locked(func() {
		for _, id := range ids {
			w.core.Forgot(id)
			delete(k.strays, id)
		}
	})
	return nil
}

// forgetOrders deletes the orders of an owner that was deleted, and so cannot ask for that. w.disk must be locked.
func (k *keeper) forgetOrders(w *ownerState) error {
	copySpool := k.copySpool.Load()
	if w.orders == nil || copySpool == nil {
		return nil
	}
	w.orders = nil
	return copySpool.Transfer(spool.Transfer{Notes: []spool.Note{{Key: noteKey(noteOrders, w.server)}}})
}

// Close closes the copy spool. It must be called after Run has returned and the gRPC server has stopped.
func (k *keeper) Close() error {
	ended := make(chan struct{})
	go func() {
		k.streams.Wait()
		close(ended)
	}()
	pace.Doze(context.Background(), deadAfter, ended) // bounded, because a write to a full disk ends only when its spool is closed
	if s := k.copySpool.Load(); s != nil {
		return s.Close()
	}
	return nil
}
