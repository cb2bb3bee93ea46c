package handover

import (
	"errors"
	"iter"
	"maps"
	"slices"

	handoverv1 "github.com/postroad/postroad/proto/postroad/handover/v1"
	"github.com/postroad/postroad/store/daily"
	"github.com/postroad/postroad/store/directory"
)

// Store is one kind of history, see [daily.Folder].
type Store interface {
	Files() iter.Seq2[daily.File, error]
	Adopt(daily.File) error
}

// ErrStays refuses to send the history of a host that is not being removed.
var ErrStays = errors.New("the host is not being removed, so it keeps its history")

// Send passes the node's inventory and then all its files to send.
func (b *Book) Send(send func(*handoverv1.FetchResponse) error) error {
	// A leaving node inherits nothing more, so the inventory that is read after this is final.
	if !directory.Leaves(b.self().Spec) {
		return ErrStays
	}
	inv := b.Inventory()
	inv.Copies = bestCopies(inv.GetCopies())
	if err := send(&handoverv1.FetchResponse{Inventory: inv}); err != nil {
		return err
	}
	folders := map[string]bool{"": true}
	for _, h := range inv.GetCopies() {
		folders[h.GetFolder()] = true
	}
	for _, kind := range slices.Sorted(maps.Keys(b.cfg.Stores)) {
		if err := b.sendFiles(kind, folders, send); err != nil {
			return err
		}
	}
	return nil
}

func (b *Book) sendFiles(kind string, folders map[string]bool, send func(*handoverv1.FetchResponse) error) error {
	for file, err := range b.cfg.Stores[kind].Files() {
		part := &handoverv1.FetchResponse{Kind: kind, Folder: file.Host, Name: file.Name, Data: file.Data}
		switch {
		case err != nil && file.Name == "": // not even the names are known
			return err
		case !folders[file.Host]:
			continue
		case err != nil:
			part.Data, part.Error = nil, err.Error()
		}
		if err := send(part); err != nil {
			return err
		}
	}
	return nil
}

// bestCopies returns one copy of each history.
func bestCopies(all []*handoverv1.History) (best []*handoverv1.History) {
	for _, h := range all {
		switch i := slices.IndexFunc(best, func(b *handoverv1.History) bool { return identityOf(b) == identityOf(h) }); {
		case i < 0:
			best = append(best, h)
		case isBetter(h, best[i]):
			best[i] = h
		}
	}
	return best
}
