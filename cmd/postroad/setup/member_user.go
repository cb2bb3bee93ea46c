package setup

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"strconv"
	"syscall"

	"github.com/postroad/postroad/store/safefile"
)

// MemberUser runs the member of etcd on a host with the package. The member judges what nodes may
// change, so the node's user must not be able to read or replace its files.
const MemberUser = "postroad-etcd"

// owner is a user with its group.
type owner struct{ uid, gid int }

func lookupOwner(name string) (owner, error) {
	u, err := user.Lookup(name)
	if err != nil {
		return owner{}, err
	}
	uid, badUser := strconv.Atoi(u.Uid)
	gid, badGroup := strconv.Atoi(u.Gid)
	return owner{uid, gid}, errors.Join(badUser, badGroup)
}

func ownerOf(info fs.FileInfo) owner {
	st := info.Sys().(*syscall.Stat_t)
	return owner{int(st.Uid), int(st.Gid)}
}

// PrepareMember gives the member's files to the named user. The member must not be running.
func PrepareMember(name string) error {
	if os.Geteuid() != 0 {
		return errors.New("only root can change the owners of the member's files; run this command with sudo")
	}
	node, noNode := lookupOwner(serviceUser)
	member, noMember := lookupOwner(name)
	if err := errors.Join(noNode, noMember); err != nil {
		return fmt.Errorf("%w; install the package, or make the user with 'useradd --system --user-group'", err)
	}
	h := Host{uid: node.uid, gid: node.gid, member: member}
	return h.prepareMember()
}

// prepareMember runs before each start of the member, which is the only time at which its files can
// change hands. It does as much as it can, so that one file cannot keep the member from the others.
func (h *Host) prepareMember() error {
	if os.Geteuid() != 0 || h.member.uid == 0 {
		return nil
	}
	data := h.etcdData()
	err := errors.Join(safefile.MakeFolder(data, 0o700), os.Chmod(data, 0o700), chownTree(data, ".", h.member))
	for _, name := range []string{"", "ca.crt", "etcd.crt", "etcd.env"} {
		err = errors.Join(err, h.takeFromNode(h.etc(name)))
	}
	return errors.Join(err, h.giveMemberKey(h.member.gid))
}

// takeFromNode gives root a file that the node's user owns. Both services still read it, by the node's group.
func (h *Host) takeFromNode(path string) error {
	return changeFile(path, func(f *os.File, info fs.FileInfo) error {
		if h.uid == 0 || ownerOf(info).uid != h.uid {
			return nil
		}
		mode := info.Mode().Perm()
		return give(f, owner{0, h.gid}, (mode|mode>>3&0o050)&^0o022)
	})
}

// giveMemberKey lets only that group read the member's key.
func (h *Host) giveMemberKey(gid int) error {
	path := h.identity("etcd").Key
	return changeFile(path, func(f *os.File, info fs.FileInfo) error {
		if ofNode, err := os.Stat(h.identity("node").Key); err == nil && os.SameFile(info, ofNode) {
			return h.takeFromNode(path) // the node needs this key too
		}
		// A link may lead to any file, so its target changes only if it belongs to one of the services.
		was := ownerOf(info)
		ours := was.uid == h.uid || was.gid == h.gid || was.uid == h.member.uid || was.gid == h.member.gid
		if direct, err := os.Lstat(path); err != nil || !os.SameFile(direct, info) && !ours {
			return err
		}
		return give(f, owner{0, gid}, 0o640)
	})
}

// give sets the owner and the mode of a file, and returns when they are on disk.
func give(f *os.File, to owner, mode fs.FileMode) error {
	return errors.Join(f.Chown(to.uid, to.gid), f.Chmod(mode), f.Sync())
}

// changeFile opens a file, if it exists, so that change looks at the same file that it changes.
func changeFile(path string, change func(*os.File, fs.FileInfo) error) error {
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	return change(f, info)
}

// chownTree gives a folder below data, and all that is in it, to an owner. A service may have put
// links there, so nothing outside data is followed.
func chownTree(data, folder string, to owner) error {
	root, err := os.OpenRoot(data)
	if err != nil {
		return err
	}
	defer root.Close()
	var failed error
	err = fs.WalkDir(root.FS(), folder, func(path string, e fs.DirEntry, err error) error {
		if err == nil && path != folder && path == e.Name() && ofFileSystem(e) {
			return fs.SkipDir
		}
		if err == nil {
			err = chownIn(root, path, to)
		}
		if failed == nil {
			failed = err
		}
		return nil
	})
	return errors.Join(err, failed)
}

// chownIn gives one file to an owner, and returns when that is on disk.
func chownIn(root *os.Root, path string, to owner) error {
	info, err := root.Lstat(path)
	if errors.Is(err, fs.ErrNotExist) { // a running service has renamed it
		return nil
	}
	if err != nil || ownerOf(info) == to {
		return err
	}
	syncable := info.IsDir() || info.Mode().IsRegular()
	if err := root.Lchown(path, to.uid, to.gid); err != nil || !syncable {
		return err
	}
	f, err := root.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}
