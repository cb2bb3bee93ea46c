package etcd

import (
	"context"
	"errors"
	"fmt"
	"slices"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// Configuration reads everything but recipients as it is now; a catalog may lag.
func (d *Directory) Configuration(ctx context.Context) (*directory.Configuration, error) {
	return d.configurationBelow(ctx, d.keys.Config())
}

// ConfigurationOf is [Directory.Configuration] with only the objects of some kinds.
func (d *Directory) ConfigurationOf(ctx context.Context, kinds ...string) (*directory.Configuration, error) {
	var prefixes []string
	for _, kind := range kinds {
		prefixes = append(prefixes, d.keys.Kind(kind))
	}
	return d.configurationBelow(ctx, prefixes...)
}

// configurationBelow reads all prefixes at the revision of the first read.
func (d *Directory) configurationBelow(ctx context.Context, prefixes ...string) (_ *directory.Configuration, err error) {
	var objs []*directory.Object
	var revision int64
	for _, prefix := range prefixes {
		revision, err = d.objectPages(ctx, prefix, revision, func(page []*directory.Object, _ int64) error {
			objs = append(objs, page...)
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	return directory.NewConfiguration(revision, objs)
}

// SetKeys writes DKIM keys by name, with their states, which Apply cannot; nil deletes one. It
// fails with ErrConflict unless all keys are still those of seen. Other objects are not validated:
// no fault of theirs may keep a leaked key signing.
func (d *Directory) SetKeys(ctx context.Context, seen *directory.Configuration, keys map[string]*directoryv1.DKIMKey) error {
	if why := d.Refused(); why != "" {
		return fmt.Errorf("%w: %s", directory.ErrUnavailable, why)
	}
	p, err := d.newPlan(ctx)
	if err != nil {
		return err
	}
	if p.changes, err = directory.KeyChanges(seen, p.config, keys); err != nil {
		return err
	}
	_, err = d.logged(ctx, &record{}, p, func() (int64, error) { return d.commit(ctx, p) })
	if errors.Is(err, errLostRace) {
		return fmt.Errorf("the configuration was %w", directory.ErrConflict)
	}
	return err
}

// replacesSecret says whether undoing a change would need what forLog leaves out.
func replacesSecret(ch directory.Change) bool {
	was := directory.SigningSecrets(ch.Before)
	return len(was) > 0 && ch.After != nil && !slices.Equal(was, directory.SigningSecrets(ch.After))
}
