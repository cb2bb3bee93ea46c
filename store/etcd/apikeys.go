package etcd

import (
	"context"

	mvccpb "go.etcd.io/etcd/api/v3/mvccpb"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// This file keeps revoked API keys from coming back. A key that leaves its Account leaves a mark
// that says why. The marks are no objects, so apply, undo and restore cannot take them back.

// The values of a mark.
const (
	keyRevoked = "revoked"
	// keyDropped says that the key went with its Account, or in an undo or a restore. It may come back.
	keyDropped = "dropped"
)

// markRemovedAPIKeys writes the marks of the keys that a change removes.
func (t *transaction) markRemovedAPIKeys(ch directory.Change) {
	why := keyRevoked
	if ch.After == nil || t.goesBack {
		why = keyDropped
	}
	for _, k := range directory.APIKeysOnlyIn(ch.Before, ch.After) {
		t.put(t.keys.RemovedAPIKey(directory.APIKeyFingerprint(k)), why)
	}
}

// withoutRevokedAPIKeys returns an object that is about to be written without the keys that were revoked, and those keys.
func (d *Directory) withoutRevokedAPIKeys(ctx context.Context, p *plan, o *directory.Object) (_ *directory.Object, revoked []*directoryv1.APIKey, err error) {
	if len(o.GetAccount().GetApiKeys()) == 0 {
		return o, nil, nil
	}
	current := p.current(directory.KeyOf(o))
	for _, k := range directory.APIKeysOnlyIn(o, current) {
		if err := d.readRemovedAPIKeys(ctx, p); err != nil {
			return nil, nil, err
		}
		why := p.removedAPIKeys[p.keys.RemovedAPIKey(directory.APIKeyFingerprint(k))]
		// Versions up to 0.9.0 left no marks, and a backup has none. A key that its Account has lost for no known reason counts as revoked.
		unexplained := why == "" && p.goesBack && directory.SameAccount(o, current)
		if why == keyRevoked || unexplained {
			revoked = append(revoked, k)
		}
	}
	return directory.WithoutAPIKeys(o, revoked), revoked, nil
}

// readRemovedAPIKeys reads all marks, once for each plan.
func (d *Directory) readRemovedAPIKeys(ctx context.Context, p *plan) error {
	if p.removedAPIKeys != nil {
		return nil
	}
	p.removedAPIKeys = map[string]string{}
	_, err := d.pages(ctx, d.keys.RemovedAPIKey(""), p.revision, func(kvs []*mvccpb.KeyValue, _ int64, _ bool) error {
		for _, kv := range kvs {
			p.removedAPIKeys[string(kv.Key)] = string(kv.Value)
		}
		return nil
	})
	return err
}
