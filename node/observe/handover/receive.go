package handover

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"slices"

	handoverv1 "github.com/postroad/postroad/proto/postroad/handover/v1"
	"github.com/postroad/postroad/store/daily"
	"github.com/postroad/postroad/store/directory"
)

const (
	// maxBytes bounds one handover. It has room for the busiest year of many hosts.
	maxBytes = 4 << 30
	// maxSkipped is how many files a handover leaves out before it fails.
	maxSkipped = 20
)

var errNoHeir = errors.New("this node is in the perimeter or is being removed, so it cannot keep the history")

// Receive stores the history that next returns from [Book.Send] of a server, until io.EOF. The copies count only
// once all their files are on disk. It can be repeated after any failure.
func (b *Book) Receive(ctx context.Context, from directory.Server, next func() (*handoverv1.FetchResponse, error)) (*handoverv1.HandOverResponse, error) {
	select {
	case b.receiving <- struct{}{}:
		defer func() { <-b.receiving }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if !MayInherit(b.self()) {
		return nil, errNoHeir
	}
	first, err := next()
	if err != nil {
		return nil, err
	}
	r, err := b.expect(from, first.GetInventory())
	for err == nil {
		var part *handoverv1.FetchResponse
		if part, err = next(); err == nil {
			err = r.store(part)
		}
	}
	if err != io.EOF {
		return nil, err
	}
	return r.result, b.commit(r)
}

// receipt is a handover under way.
type receipt struct {
	cfg     Config
	copies  map[string]*handoverv1.History // by their folder at the source
	removed []*handoverv1.Membership
	result  *handoverv1.HandOverResponse
}

// expect decides what to believe of a source's inventory, and where its files go.
func (b *Book) expect(from directory.Server, inv *handoverv1.Inventory) (*receipt, error) {
	own := inv.GetOwn()
	r := &receipt{cfg: b.cfg, result: &handoverv1.HandOverResponse{Heir: b.cfg.Name}, copies: map[string]*handoverv1.History{"": {
		Name: from.Name, Id: own.GetId(), SinceUnixMs: own.GetSinceUnixMs(), UntilUnixMs: b.cfg.Now().UnixMilli(), Revision: from.Revision,
		Perimeter: directory.Exposed(from.Spec),
	}}}
	if !directory.Exposed(from.Spec) {
		r.removed = latest(inv.GetRemoved())
		for _, h := range inv.GetCopies() {
			if h.GetFolder() != "" {
				r.copies[h.GetFolder()] = h
			}
		}
	}
	folders := map[string]bool{}
	for _, h := range r.copies {
		if _, err := directory.ParseGUID(h.GetId()); err != nil {
			return nil, fmt.Errorf("the history of %.80q has no valid ID", h.GetName())
		}
		sum := sha256.Sum256([]byte(from.GUID.String() + own.GetId() + h.GetId() + h.GetName()))
		h.Folder = hex.EncodeToString(sum[:16])
		folders[h.Folder] = true
	}
	for _, h := range b.Inventory().GetCopies() {
		folders[h.GetFolder()] = true
	}
	if len(folders) > maxCopies {
		return nil, fmt.Errorf("%s would keep the history of more than %d hosts; use another node with --endpoint", b.cfg.Name, maxCopies)
	}
	return r, nil
}

// store adopts one file. A damaged file costs only its own day.
func (r *receipt) store(part *handoverv1.FetchResponse) error {
	h, store := r.copies[part.GetFolder()], r.cfg.Stores[part.GetKind()]
	r.result.Bytes += int64(len(part.GetData()))
	switch {
	case r.result.Bytes > maxBytes:
		return fmt.Errorf("the history has more than %d GiB", maxBytes>>30)
	case r.cfg.LowOnSpace():
		return fmt.Errorf("%s is low on disk space", r.cfg.Name)
	case h == nil:
		return nil // of a history that the source may not pass on
	}
	var err error
	switch {
	case part.GetError() != "":
		err = fmt.Errorf("%.300s", part.GetError())
	case store == nil:
		err = fmt.Errorf("%s does not know the kind %.40q; upgrade it", r.cfg.Name, part.GetKind())
	default:
		err = store.Adopt(daily.File{Host: h.GetFolder(), Name: part.GetName(), Data: part.GetData()})
	}
	if err == nil {
		r.result.Files++
		return nil
	}
	if _, ofDisk := errors.AsType[*fs.PathError](err); ofDisk || len(r.result.Skipped) == maxSkipped {
		return err
	}
	h.Partial = true
	r.result.Skipped = append(r.result.Skipped, fmt.Sprintf("%s: %v", h.GetName(), err))
	return nil
}

// commit makes the copies of a handover count.
func (b *Book) commit(r *receipt) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if self, _ := b.conf.Server(b.cfg.Name); !MayInherit(self) {
		return errNoHeir // its own removal has begun, and may have sent its inventory
	}
	next := b.unexpired()
	for _, folder := range slices.Sorted(maps.Keys(r.copies)) {
		h := r.copies[folder]
		next.Copies = append(slices.DeleteFunc(next.Copies, func(old *handoverv1.History) bool { return old.GetFolder() == h.GetFolder() }), h)
	}
	next.Removed = latest(merged(append(next.Removed, r.removed...)))
	if err := b.save(next); err != nil {
		return err
	}
	b.state = next
	return nil
}
