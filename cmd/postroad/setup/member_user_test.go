//go:build integration

package setup

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
)

// Hosts that were set up by hand have keys of the node's user, and links.
func TestPrepareMember(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Fatal("only root can change owners; run the tests as root")
	}
	const key, other = "/etc/postroad/etcd.key", "/other"
	for name, c := range map[string]struct {
		keyLeadsTo string
		otherOwner int
		want       map[string]string
	}{
		"files of the node's user": {"", 0, map[string]string{key: "0:2 640", "/etc/postroad": "0:1 750", "/etc/postroad/etcd.crt": "0:1 640",
			"/etc/postroad/node.key": "1:1 600", "/var/lib/postroad-etcd": "2:2 700", "/var/lib/postroad-etcd/member/db": "2:2 600", other: "0:0 600"}},
		"a link to a key elsewhere": {other, 1, map[string]string{other: "0:2 640"}},
		"a link to a foreign file":  {other, 0, map[string]string{other: "0:0 600"}},
		"one key for both services": {"/etc/postroad/node.key", 0, map[string]string{key: "0:1 640"}},
	} {
		h := Host{root: t.TempDir(), uid: 1, gid: 1, member: owner{2, 2}}
		var err error
		for _, file := range []string{key, "/etc/postroad/etcd.crt", "/etc/postroad/node.key", "/var/lib/postroad-etcd/member/db", other} {
			err = errors.Join(err, os.MkdirAll(filepath.Dir(h.root+file), 0o700), os.WriteFile(h.root+file, nil, 0o600))
		}
		err = errors.Join(err, os.Symlink(h.root+other, h.etcdData()+"/link"), chownTree(h.root, ".", owner{1, 1}),
			os.Chown(h.root+other, c.otherOwner, c.otherOwner))
		if c.keyLeadsTo != "" {
			err = errors.Join(err, os.Remove(h.root+key), os.Symlink(h.root+c.keyLeadsTo, h.root+key))
		}
		if got := h.userOf(h.etcdData()); got != (owner{1, 1}) {
			t.Errorf("%s: before its restart, the member is taken for the user %v", name, got)
		}
		if err := errors.Join(err, h.prepareMember()); err != nil {
			t.Fatal(err)
		}
		for path, want := range c.want {
			info, err := os.Stat(h.root + path)
			if err != nil {
				t.Fatal(err)
			}
			if got := fmt.Sprintf("%d:%d %o", ownerOf(info).uid, ownerOf(info).gid, info.Mode().Perm()); got != want {
				t.Errorf("%s: %s is %s, want %s", name, path, got, want)
			}
		}
	}
}
