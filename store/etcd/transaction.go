package etcd

import (
	"fmt"
	"maps"
	"slices"

	"github.com/google/uuid"
	clientv3 "go.etcd.io/etcd/client/v3"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/etcd/protocol"
)

// unchanged compares a key with the revision at which it was read; 0 stands for
// a key that did not exist, as it does in etcd.
func unchanged(key string, revision int64) clientv3.Cmp {
	return clientv3.Compare(clientv3.ModRevision(key), "=", revision)
}

// transaction is an etcd transaction being built. Compares and operations are keyed by etcd
// key, because etcd accepts each key once.
type transaction struct {
	*plan
	ifs     map[string]clientv3.Cmp
	thens   map[string]clientv3.Op
	changes []int // indexes into plan.changes
}

func (p *plan) newTransaction() *transaction {
	t := &transaction{plan: p, ifs: map[string]clientv3.Cmp{}, thens: map[string]clientv3.Op{}}
	if p.identity == "" {
		t.require(p.keys.Identity(), 0)
		t.put(p.keys.Identity(), uuid.NewString())
	}
	if p.readdresses && p.latest == 0 {
		t.ifs[p.keys.Touched()] = t.unmoved(p.keys.Touched())
	}
	return t
}

// written makes later transactions of the plan expect what this one wrote.
func (t *transaction) written(revision int64) {
	t.latest = revision
	if _, ok := t.thens[t.keys.Identity()]; ok {
		t.identity = "set"
	}
	if _, ok := t.thens[t.keys.ConfigTouched()]; ok {
		t.configTouched = revision
	}
	if _, ok := t.thens[t.keys.GroupsTouched()]; ok {
		t.groupsTouched = revision
	}
}

func (t *transaction) require(key string, revision int64) { t.ifs[key] = unchanged(key, revision) }
func (t *transaction) put(key, value string)              { t.thens[key] = clientv3.OpPut(key, value) }
func (t *transaction) remove(key string)                  { t.thens[key] = clientv3.OpDelete(key) }

// parts are the compares and operations in key order, so that a transaction is
// the same however it was built.
func (t *transaction) parts() (cmps []clientv3.Cmp, ops []clientv3.Op) {
	for _, k := range slices.Sorted(maps.Keys(t.ifs)) {
		cmps = append(cmps, t.ifs[k])
	}
	for _, k := range slices.Sorted(maps.Keys(t.thens)) {
		ops = append(ops, t.thens[k])
	}
	return cmps, ops
}

func (t *transaction) add(i int) error {
	ch := t.plan.changes[i]
	t.changes = append(t.changes, i)
	t.addHistory(i)
	if ch.Action == directoryv1.Action_ACTION_UNCHANGED {
		return nil
	}
	t.markRemovedAPIKeys(ch)
	if ch.After == nil {
		t.delete(ch.Before)
		return nil
	}
	key := directory.KeyOf(ch.After)
	if directory.Withheld(ch.After.GetDkimKey()) {
		return fmt.Errorf(
			"%s: this server does not sign, so it lacks the private key and cannot change the object; use an administrator's context (`--context`)", key)
	}
	value, err := protocol.Marshal(ch.After)
	if err != nil {
		return err
	}
	path := t.keys.Object(key)
	t.require(path, ch.Before.GetMetadata().GetRevision())
	t.put(path, value)
	t.put(t.keys.Touched(), "")
	if was, is := ch.Before.GetMetadata().GetGuid(), ch.After.GetMetadata().GetGuid(); was != is {
		if ch.Before != nil {
			t.removeGUID(was, key)
		}
		guard := t.keys.GUID(is)
		t.require(guard, t.revisionOf(guard))
		t.put(guard, key.String())
	}
	if key.Kind == directory.KindServer && ch.Before == nil {
		t.remove(t.keys.Deleted(key.Name))
	}
	if key.Kind != directory.KindRecipient {
		t.require(t.keys.ConfigTouched(), t.configTouched)
		t.put(t.keys.ConfigTouched(), key.String())
		for _, name := range directory.SendersNamed(ch.After) {
			t.exists(directory.Key{Kind: directory.KindRecipient, Name: name})
		}
		return nil
	}
	policies := t.keys.Kind(directory.KindRecipientPolicy)
	t.ifs[policies] = t.unmoved(policies)
	t.recipient(key.Name, ch.Before, ch.After)
	return nil
}

// recipient updates the guard keys of a recipient; was or is may be nil.
func (t *transaction) recipient(name string, was, is *directoryv1.Object) {
	before := was.GetRecipient()
	after := is.GetRecipient()
	for _, a := range before.GetAddresses() {
		// Whoever takes the address over in the same change writes the guard.
		if guard := t.keys.Address(a); !directory.HasAddress(after, a) && !t.claimed(guard, name) {
			t.remove(guard)
		}
	}
	for _, a := range after.GetAddresses() {
		guard := t.keys.Address(a)
		if t.owner(guard) == name {
			continue
		}
		t.require(guard, t.revisionOf(guard))
		t.put(guard, name)
	}
	t.home(name, before.GetMailbox().GetHomeServer(), after.GetMailbox().GetHomeServer())
	wasGroup, isGroup := refers(was), refers(is)
	if wasGroup || isGroup {
		t.touchGroups()
	}
	if isGroup && !wasGroup {
		t.put(t.keys.Group(name), "")
	} else if wasGroup && !isGroup {
		t.remove(t.keys.Group(name))
	}
}

// refers says whether a recipient is a group, or names others as groups do.
func refers(o *directoryv1.Object) bool {
	return o.GetRecipient().GetGroup() != nil || len(directory.RecipientsNamed(o)) > 0
}

// revisionOf is that of a guard when the plan was made; 0: there was none.
func (t *transaction) revisionOf(guard string) int64 { return t.guards[guard].GetModRevision() }

// claimed says whether another object in the plan takes over the guard key.
func (p *plan) claimed(guard, from string) bool {
	by, ok := p.claims[guard]
	return ok && by != from
}

func (t *transaction) touchGroups() {
	t.require(t.keys.GroupsTouched(), t.groupsTouched)
	t.put(t.keys.GroupsTouched(), "")
}

// home keeps the list of mailboxes by server, and makes sure that the server is
// still there when the mailbox arrives.
func (t *transaction) home(name, before, after string) {
	if before == after {
		return
	}
	if before != "" {
		t.remove(t.keys.Home(before, name))
	}
	if after == "" {
		return
	}
	t.put(t.keys.Home(after, name), "")
	server := directory.Key{Kind: directory.KindServer, Name: after}
	if _, exists := t.config[server]; exists {
		t.exists(server)
	}
}

// exists requires that an object which was found is still there. Objects that the plan
// creates need no check.
func (t *transaction) exists(key directory.Key) {
	path := t.keys.Object(key)
	if _, stricter := t.ifs[path]; !stricter && t.current(key) != nil {
		t.ifs[path] = clientv3.Compare(clientv3.CreateRevision(path), ">", 0)
	}
}

// unmoved requires that nothing below a prefix was written since the plan was made or went on: etcd
// compares each key of the range, and with none a key that was never written.
func (t *transaction) unmoved(prefix string) clientv3.Cmp {
	return clientv3.Compare(clientv3.ModRevision(prefix), "<", max(t.revision, t.latest)+1).WithPrefix()
}
