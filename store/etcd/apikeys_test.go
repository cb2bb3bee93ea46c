package etcd

import (
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/postroad/postroad/store/directory"
)

// keyring is a directory with the Account shop, which has the API keys web and batch.
type keyring struct {
	*testing.T
	d *Directory
}

func newKeyring(t *testing.T) keyring {
	k := keyring{t, newDirectory(t)}
	apply(t, k.d, decodeAll(t, "[{kind: Organization, name: o}, {kind: Account, name: shop, spec: {password: k3Xq9vLm2Zp7}}]")...)
	k.add("web")
	k.add("batch")
	return k
}

func (k keyring) account() *directory.Object { return get(k.T, k.d, directory.KindAccount, "shop") }

func (k keyring) add(name string) (revision int64) {
	o := k.account()
	_, err := directory.AddAPIKey(o, name, time.Now())
	succeeds(k.T, err)
	apply(k.T, k.d, o)
	return k.account().GetMetadata().GetRevision()
}

func (k keyring) revoke(name string) (revision int64) {
	o := k.account()
	succeeds(k.T, directory.WithdrawAPIKey(o, name))
	apply(k.T, k.d, o)
	return k.account().GetMetadata().GetRevision()
}

func (k keyring) deleteAccount() (revision int64) {
	_, revision, err := k.d.Delete(k.Context(), directory.KindAccount, "shop", 0, false)
	succeeds(k.T, err)
	return revision
}

// backup returns a function that restores the present state into a directory.
func (k keyring) backup() func(*Directory) {
	origin, objs := backup(k.T, k.d)
	return func(d *Directory) {
		_, _, err := d.Restore(k.Context(), origin, objs, 0, false)
		succeeds(k.T, err)
	}
}

func (k keyring) has(want string) {
	k.Helper()
	var names []string
	for _, key := range k.account().GetAccount().GetApiKeys() {
		names = append(names, key.GetName())
	}
	if got := strings.Join(names, " "); got != want {
		k.Errorf("the account has the keys %q, want %q", got, want)
	}
}

func TestRevokedAPIKeyStaysRevoked(t *testing.T) {
	for name, story := range map[string]func(keyring){
		"restore": func(k keyring) {
			restore := k.backup()
			k.revoke("web")
			restore(k.d)
		},
		"restore of the deleted account": func(k keyring) {
			restore := k.backup()
			k.revoke("web")
			k.deleteAccount()
			restore(k.d)
		},
		"revoked by an older version": func(k keyring) {
			restore := k.backup()
			k.revoke("web")
			_, err := k.d.client.Delete(k.Context(), string(k.d.keys)+"removed/", clientv3.WithPrefix())
			succeeds(k.T, err)
			restore(k.d)
		},
		"undo": func(k keyring) {
			requireIs(k.T, undo(k.Context(), k.d, k.revoke("web")), directory.ErrFinal)
		},
		"forced undo of an earlier change": func(k keyring) {
			added := k.add("third")
			k.revoke("web")
			_, _, err := k.d.Undo(k.Context(), added, true, false)
			succeeds(k.T, err)
		},
		"apply of the object from a backup": func(k keyring) {
			old := k.account()
			old.Metadata.Revision = 0
			k.revoke("web")
			apply(k.T, k.d, old)
		},
	} {
		t.Run(name, func(t *testing.T) {
			k := newKeyring(t)
			story(k)
			k.has("batch")
		})
	}
}

func TestAPIKeyThatWasNotRevokedComesBack(t *testing.T) {
	k := newKeyring(t)
	older := k.backup()
	added := k.add("third")
	newer := k.backup()
	const all = "web batch third"

	succeeds(t, undo(t.Context(), k.d, added))
	k.has("web batch")
	succeeds(t, undo(t.Context(), k.d, k.account().GetMetadata().GetRevision()))
	k.has(all)

	older(k.d)
	k.has("web batch")
	newer(k.d)
	k.has(all)

	succeeds(t, undo(t.Context(), k.d, k.deleteAccount()))
	k.has(all)
	k.deleteAccount()
	newer(k.d)
	k.has(all)

	empty := keyring{t, newDirectory(t)}
	newer(empty.d)
	empty.has(all)

	k.revoke("third")
	k.add("third")
	k.has(all)
}
