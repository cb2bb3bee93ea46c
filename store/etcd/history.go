package etcd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	mvccpb "go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// history is that of one object, as a plan has read it.
type history struct {
	directory.History
	revision int64 // of its key; 0: etcd has none
	complete bool  // it has caught up with the object
	pristine bool  // the log shows that no change is older than the history
	unsaved  bool  // it must be written even if the object stays as it is
}

func historyOf(kv *mvccpb.KeyValue) (*history, error) {
	h := &history{History: directory.History{History: &directoryv1.History{}}, revision: kv.GetModRevision()}
	if err := proto.Unmarshal(kv.GetValue(), h.History.History); err != nil {
		return nil, fmt.Errorf("etcd key %s: does not hold the history of an object: %w", kv.GetKey(), err)
	}
	return h, nil
}

// File returns the file that an object comes from, or nil.
func (d *Directory) File(ctx context.Context, key directory.Key) (*directoryv1.File, error) {
	h, err := d.storedHistory(ctx, key)
	if err != nil {
		return nil, err
	}
	return h.File(), nil
}

// LockingFile returns the mounted file that disables a locked account, or nil.
func (d *Directory) LockingFile(ctx context.Context, account directory.Key) (*directoryv1.File, error) {
	h, err := d.storedHistory(ctx, account)
	if err != nil {
		return nil, err
	}
	return h.LockingFile(), nil
}

// History returns who last changed each field of an object.
func (d *Directory) History(ctx context.Context, key directory.Key) (directory.History, error) {
	h, err := d.storedHistory(ctx, key)
	if err != nil {
		return directory.History{}, err
	}
	return h.History, nil
}

func (d *Directory) storedHistory(ctx context.Context, key directory.Key) (*history, error) {
	resp, err := d.get(ctx, d.keys.History(key))
	if err != nil {
		return nil, err
	}
	return historyOf(cmp.Or(resp.Kvs...))
}

// isBulk reports whether a plan is an import, or as large as one. Most of its recipients then get
// no history, which would make it slower.
func (p *plan) isBulk() bool { return p.divisible || len(p.changes) > changesAtOnce }

// readHistories reads those of the changed objects that the plan lacks, or all that etcd has.
func (d *Directory) readHistories(ctx context.Context, p *plan, all bool) error {
	if p.allHistories {
		return nil
	}
	take := func(path string, kv *mvccpb.KeyValue) (err error) {
		if p.histories[path] == nil {
			p.histories[path], err = historyOf(kv)
		}
		return err
	}
	if p.allHistories = all || len(p.changes) > changesAtOnce; p.allHistories {
		_, err := d.pages(ctx, d.keys.Histories(), p.revision, func(kvs []*mvccpb.KeyValue, _ int64, _ bool) (err error) {
			for _, kv := range kvs {
				err = cmp.Or(err, take(string(kv.Key), kv))
			}
			return err
		})
		return err
	}
	paths := map[string]bool{}
	for _, ch := range p.changes {
		if path := d.keys.History(ch.Key()); p.histories[path] == nil {
			paths[path] = true
		}
	}
	found, err := d.getAll(ctx, paths, p.revision)
	for path := range paths {
		err = cmp.Or(err, take(path, found[path]))
	}
	return err
}

// history returns that of a changed object, which is empty if etcd has none.
func (p *plan) history(ch directory.Change) *history {
	path := p.keys.History(ch.Key())
	if p.histories[path] == nil {
		p.histories[path] = &history{History: directory.History{History: &directoryv1.History{}}}
	}
	return p.histories[path]
}

// catchUp adds the changes that a history lacks, such as those of older versions, from the log.
func (d *Directory) catchUp(ctx context.Context, p *plan, ch directory.Change) error {
	h := p.history(ch)
	revision := ch.Before.GetMetadata().GetRevision()
	knowsDeletion := ch.Before == nil && h.IsDeleted()
	knowsRevision := ch.Before != nil && revision <= h.revision
	if h.complete || knowsDeletion || knowsRevision {
		return nil
	}
	h.complete = true
	if err := p.past.read(ctx, d); err != nil {
		return err
	}
	if ch.Before == nil {
		if e := p.past.deletions[ch.Key().String()]; e.GetRevision() > h.revision {
			h.replay(directory.Change{Before: ch.After}, e)
		} else if h.revision > 0 {
			h.replay(directory.Change{Before: ch.After}, &directoryv1.LogEntry{Revision: p.revision})
		}
		return nil
	}
	var missed []func()
	for revision > h.revision {
		e, logged, err := p.past.change(ctx, d, revision, ch.Key())
		if err != nil {
			return err
		}
		if logged.After == nil || logged.Before == nil && e.GetCommand() != "apply" {
			h.Since = revision
			h.pristine = logged.After != nil
			if h.revision > 0 && logged.After == nil {
				h.Missed(revision)
			}
			break
		}
		missed = append(missed, func() { h.replay(logged, e) })
		revision = logged.Before.GetMetadata().GetRevision()
	}
	for _, replay := range slices.Backward(missed) {
		replay()
	}
	return nil
}

func (h *history) replay(ch directory.Change, e *directoryv1.LogEntry) {
	h.Record(ch, &directoryv1.Edit{Revision: e.GetRevision(), Who: e.GetWho(), Time: e.GetTime(), How: fmt.Sprintf("revision %d", e.GetRevision())})
	if e.GetFilesId() != "" {
		h.Applied(&directoryv1.AppliedFile{FilesId: e.GetFilesId(), Revision: e.GetRevision()})
	}
}

// pastChanges reads each part of the log at most once.
type pastChanges struct {
	entries   map[int64]*directoryv1.LogEntry
	deletions map[string]*directoryv1.LogEntry // the last entry that deletes something and names an object
	changes   map[int64]map[directory.Key]directory.Change
}

func (l *pastChanges) read(ctx context.Context, d *Directory) error {
	if l.entries != nil {
		return nil
	}
	*l = pastChanges{map[int64]*directoryv1.LogEntry{}, map[string]*directoryv1.LogEntry{}, map[int64]map[directory.Key]directory.Change{}}
	entries, err := d.Log(ctx, 0)
	for _, e := range slices.Backward(entries) {
		l.entries[e.GetRevision()] = e
		for _, name := range e.GetObjects() {
			if e.GetDeleted() > 0 {
				l.deletions[name] = e
			}
		}
	}
	return err
}

// change returns what a revision did to an object. The change is empty if the log lacks it.
func (l *pastChanges) change(ctx context.Context, d *Directory, revision int64, key directory.Key) (*directoryv1.LogEntry, directory.Change, error) {
	if l.entries[revision].GetUndoBytes() > 0 && l.changes[revision] == nil {
		_, changes, err := d.Logged(ctx, revision)
		if err != nil && !errors.Is(err, directory.ErrNotFound) {
			return nil, directory.Change{}, err
		}
		l.changes[revision] = map[directory.Key]directory.Change{}
		for _, ch := range changes {
			l.changes[revision][ch.Key()] = ch
		}
	}
	return l.entries[revision], l.changes[revision][key], nil
}

// remember works out the histories that are written with the changes of a plan.
func (d *Directory) remember(ctx context.Context, p *plan) error {
	if err := d.readHistories(ctx, p, false); err != nil {
		return err
	}
	author, _ := ctx.Value(directory.AuthorKey{}).(directory.Author)
	p.remembered = map[int]string{}
	for i, ch := range p.changes {
		file := p.file(i)
		if !p.needsHistory(ch, file, author) {
			continue
		}
		if err := d.catchUp(ctx, p, ch); err != nil {
			return err
		}
		h := p.history(ch)
		revision := p.revision
		if author.Apply.GetDetach() {
			h.Detach()
		} else if ch.Before == ch.After && h.Knows(file) && !h.unsaved {
			continue
		}
		if ch.Before != ch.After {
			revision++
			h.Record(ch, &directoryv1.Edit{Revision: revision, Who: author.Who, Time: time.Now().UTC().Format(time.RFC3339),
				How: how(author, file), Mounted: file.GetFile().GetMounted()})
		}
		if file != nil {
			file = proto.CloneOf(file)
			file.Revision = revision
			h.Applied(file)
		}
		value, err := proto.Marshal(h.History.History)
		if err != nil {
			return err
		}
		p.remembered[i] = string(value)
	}
	return nil
}

// needsHistory leaves out the objects that init, restore and imports create. Any file may replace them.
func (p *plan) needsHistory(ch directory.Change, file *directoryv1.AppliedFile, author directory.Author) bool {
	switch {
	case ch.Before == ch.After && file == nil:
		return author.Apply.GetDetach()
	case file.GetFile().GetMounted(), p.histories[p.keys.History(ch.Key())].exists():
		return true
	case p.isBulk() && ch.Key().Kind == directory.KindRecipient:
		return file != nil && ch.Action == directoryv1.Action_ACTION_CHANGED
	}
	return ch.Before != nil || author.Apply != nil
}

func (h *history) exists() bool { return h != nil && h.revision > 0 }

// how names the way in which a change is made.
func how(author directory.Author, file *directoryv1.AppliedFile) string {
	switch name := file.GetFile().GetName(); {
	case name == directory.Piped:
		return "from standard input"
	case file != nil:
		return "from " + cmp.Or(name, "a file")
	case author.Apply != nil:
		return "in the console or with a command"
	}
	return cmp.Or(author.Command, "by Postroad")
}

// addHistory writes the history of a change, if it has a new one.
func (t *transaction) addHistory(i int) {
	if value, ok := t.remembered[i]; ok {
		ch := t.plan.changes[i]
		t.require(t.keys.Object(ch.Key()), ch.Before.GetMetadata().GetRevision())
		t.require(t.keys.History(ch.Key()), t.history(ch).revision)
		t.put(t.keys.History(ch.Key()), value)
	}
}

// rememberUnchanged notes that files describe the objects as they are. That is no change of the
// configuration, so the log has no entry for it.
func (d *Directory) rememberUnchanged(ctx context.Context, p *plan) error {
	if err := d.remember(ctx, p); err != nil || len(p.remembered) == 0 {
		return err
	}
	_, err := d.inSteps(ctx, p, p.indexes())
	return err
}

// release frees the objects that a mounted file no longer has.
func (d *Directory) release(ctx context.Context, p *plan) error {
	if err := d.readHistories(ctx, p, true); err != nil {
		return err
	}
	inFile := map[string]bool{}
	for _, ch := range p.changes {
		inFile[d.keys.History(ch.Key())] = true
	}
	for path, h := range p.histories {
		if inFile[path] || !h.File().GetMounted() {
			continue
		}
		h.Detach()
		value, err := proto.Marshal(h.History.History)
		if err != nil {
			return err
		}
		t := p.newTransaction()
		t.require(path, h.revision)
		t.put(path, string(value))
		if _, err := d.run(ctx, t); err != nil {
			return err
		}
	}
	return nil
}
