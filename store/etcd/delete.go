package etcd

import (
	"context"
	"errors"
	"fmt"

	clientv3 "go.etcd.io/etcd/client/v3"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// Delete removes an object. It is refused with ErrInvalid while other objects
// name it, which the error lists; with ErrConflict if revision is neither 0 nor
// the current one.
func (d *Directory) Delete(ctx context.Context, kind, name string, revision int64, dryRun bool) (directory.Change, int64, error) {
	r := &record{}
	for range maxAttempts {
		change, done, err := d.tryDelete(ctx, r, directory.Key{Kind: kind, Name: name}, revision, dryRun)
		if errors.Is(err, errLostRace) {
			continue
		}
		return change, done, err
	}
	return directory.Change{}, 0, fmt.Errorf("%s/%s: %w: gave up after %d attempts", kind, name, directory.ErrConflict, maxAttempts)
}

func (d *Directory) tryDelete(ctx context.Context, r *record, key directory.Key, revision int64, dryRun bool) (directory.Change, int64, error) {
	p, err := d.newPlan(ctx)
	if err != nil {
		return directory.Change{}, 0, err
	}
	current, err := d.currentAt(ctx, p.state, key)
	if err != nil {
		return directory.Change{}, 0, err
	}
	if has := current.GetMetadata().GetRevision(); revision != 0 && revision != has {
		return directory.Change{}, 0, fmt.Errorf("%s: %w (revision %d was read, %d is current)", key, directory.ErrConflict, revision, has)
	}
	change := directory.Change{Action: directoryv1.Action_ACTION_DELETED, Before: current, After: nil}
	p.changes = []directory.Change{change}
	if err := d.checkDeletable(ctx, p, key); err != nil {
		return directory.Change{}, 0, err
	}
	if err := d.checkMounted(ctx, p); err != nil {
		return directory.Change{}, 0, err
	}
	if err := d.address(ctx, p); err != nil {
		return directory.Change{}, 0, err
	}
	// The answer to a deletion is one object: a dry run would not show who loses an address.
	if others := p.changes[1:]; len(others) > 0 {
		return directory.Change{}, 0, directory.Invalid([]directory.Problem{{Kind: key.Kind, Name: key.Name, Rule: fmt.Sprintf(
			"addresses of recipients depend on it, such as those of %s; first apply it with its templates under retiredAddresses, "+
				"or without them and with its domains in another policy too; --dry-run shows who gets what",
			others[0].Key())}})
	}
	if dryRun {
		return change, p.revision, d.judgeDryRun(p)
	}
	done, err := d.logged(ctx, r, p, func() (int64, error) { return d.atOnce(ctx, p, []int{0}) })
	return change, done, err
}

// delete removes an object and its guards.
func (t *transaction) delete(current *directoryv1.Object) {
	key := directory.KeyOf(current)
	path := t.keys.Object(key)
	t.require(path, current.GetMetadata().GetRevision())
	t.remove(path)
	t.put(t.keys.Touched(), "")
	t.removeGUID(current.GetMetadata().GetGuid(), key)
	t.require(t.keys.ConfigTouched(), t.configTouched)
	if key.Kind == directory.KindRecipient {
		t.recipient(key.Name, current, nil)
		// A group that takes the recipient in at this moment must lose or win; so must
		// a connector whose list takes it in.
		t.touchGroups()
		return
	}
	if key.Kind == directory.KindServer {
		t.ifs[t.keys.Homes(key.Name)] = t.unmoved(t.keys.Homes(key.Name))
		t.put(t.keys.Deleted(key.Name), "")
	}
	t.put(t.keys.ConfigTouched(), key.String())
}

// removeGUID removes the guard of an object's GUID, unless another one takes it over.
func (t *transaction) removeGUID(guid string, key directory.Key) {
	if guard := t.keys.GUID(guid); !t.claimed(guard, key.String()) {
		t.remove(guard)
	}
}

func (d *Directory) currentAt(ctx context.Context, s *state, key directory.Key) (*directoryv1.Object, error) {
	if key.Kind != directory.KindRecipient {
		if o, ok := s.config[key]; ok {
			return o, nil
		}
		return nil, fmt.Errorf("%s: %w", key, directory.ErrNotFound)
	}
	return d.object(ctx, key, clientv3.WithRev(s.revision))
}

// checkDeletable gives both refusals at once, so that nobody deletes the listeners of a Server that must stay anyway.
func (d *Directory) checkDeletable(ctx context.Context, p *plan, key directory.Key) error {
	problems, err := d.essentialDeletions(ctx, p)
	if err != nil {
		return err
	}
	if err = d.checkUnused(ctx, p, key); err == nil {
		return directory.Invalid(problems)
	}
	for _, problem := range problems {
		err = errors.Join(err, problem)
	}
	return err
}

// checkUnused refuses to delete what other objects name.
func (d *Directory) checkUnused(ctx context.Context, p *plan, key directory.Key) error {
	var users []directory.Key
	switch key.Kind {
	case directory.KindRecipient:
		groups := map[string]bool{}
		if err := d.addGroups(ctx, groups, p.revision); err != nil {
			return err
		}
		if err := d.addRecipients(ctx, p, groups); err != nil {
			return err
		}
		all := make(map[directory.Key]*directoryv1.Object, len(p.recipients))
		for _, o := range p.recipients {
			all[directory.KeyOf(o)] = o
		}
		users = append(directory.Referrers(key, all), directory.Referrers(key, p.config)...)
	case directory.KindOrganization:
		if len(p.config) > 1 {
			return directory.Invalid([]directory.Problem{{Kind: key.Kind, Name: key.Name, Field: "",
				Rule: "is the organisation of all other objects; delete them first"}})
		}
	default:
		users = directory.Referrers(key, p.config)
	}
	if key.Kind == directory.KindServer {
		homes, err := d.homes(ctx, p.revision, key.Name, 3)
		if err != nil {
			return err
		}
		users = append(homes, users...)
	}
	return directory.Unused(key, users)
}

// homes names some mailboxes of a server; it may have a million.
func (d *Directory) homes(ctx context.Context, revision int64, server string, most int) ([]directory.Key, error) {
	prefix := d.keys.Homes(server)
	resp, err := d.get(ctx, prefix, clientv3.WithPrefix(), clientv3.WithRev(revision), clientv3.WithLimit(int64(most)), clientv3.WithKeysOnly())
	if err != nil {
		return nil, err
	}
	var keys []directory.Key
	for _, kv := range resp.Kvs {
		keys = append(keys, directory.Key{Kind: directory.KindRecipient, Name: string(kv.Key[len(prefix):])})
	}
	return keys, nil
}
