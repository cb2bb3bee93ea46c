package setup

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/postroad/postroad/internal/container"
	"github.com/postroad/postroad/node/authority/trust"
	"github.com/postroad/postroad/store/safefile"
)

// serviceUser runs the node on a host with the package.
const serviceUser = "postroad"

// Host is the machine or the container that is set up. Its methods know where the host's files are, who owns them, and
// how they are read and written. The steps of a command belong to that command's own type, such as founder or joiner.
type Host struct {
	// Foreground runs the services as child processes until the context ends.
	Foreground bool
	// File is the organisation file that init follows in the foreground. It may be empty or NoFile.
	File string
	// Terminal is where questions are answered; nil if nobody can be asked.
	Terminal io.Reader
	// Strays are the mistyped variables of this command.
	Strays []StrayVariable
	// Out gets the progress and the results. Log gets the logs of the child processes.
	Out, Log io.Writer

	root       string // empty but in tests
	executable string
	// beside says that another command runs the services, or that none will be started.
	beside bool
	// uid and gid own the node's data and run the node.
	uid, gid int
	// member runs the member of etcd. It is the node's user on a host that has no other.
	member owner

	// inImage says that the host is a container of our image. layout is zero on other hosts.
	inImage bool
	layout  container.Layout
	// ownName is the host name for which the services use the loopback address, or empty.
	ownName string

	mu        sync.Mutex
	unapplied []container.Unapplied
}

// paths are those of the package's units, except in a container with one volume.
func (h *Host) paths() container.Layout { return cmp.Or(h.layout, container.Packaged()) }

func (h *Host) etc(name ...string) string {
	return filepath.Join(append([]string{h.root, h.paths().Etc}, name...)...)
}
func (h *Host) data() string     { return h.root + container.Data }
func (h *Host) etcdData() string { return h.root + h.paths().Etcd }
func (h *Host) socket() string   { return h.root + h.paths().Socket }
func (h *Host) ctlPath() string  { return filepath.Join(filepath.Dir(h.executable), "postroadctl") }

// identity names the files of "node" or "etcd".
func (h *Host) identity(of string) trust.Files {
	return trust.Files{CA: h.etc("ca.crt"), Cert: h.etc(of + ".crt"), Key: h.etc(of + ".key")}
}

func (h *Host) say(format string, args ...any) { fmt.Fprintf(h.Out, format+"\n", args...) }

// locate finds the folders of a container.
func (h *Host) locate() {
	if h.inImage = container.Inside(); h.inImage {
		h.layout = h.chooseLayout(container.ReadMounts())
	}
}

// errLocked says that another command has opened the host.
var errLocked = errors.New("another 'postroad init', 'postroad join' or 'postroad recover' runs on this host; stop it first")

// open finds the programs and the user of the services, and keeps a second run out until release is called.
func (h *Host) open() (release func(), err error) {
	if h.executable, err = os.Executable(); err != nil {
		return nil, err
	}
	if !exists(h.ctlPath()) {
		return nil, fmt.Errorf("%s is missing; install postroadctl in the same folder as postroad", h.ctlPath())
	}
	h.locate()
	h.uid, h.gid = os.Geteuid(), os.Getegid()
	node, noUser := lookupOwner(serviceUser)
	if h.uid == 0 && noUser == nil {
		h.uid, h.gid = node.uid, node.gid
	}
	h.member = owner{h.uid, h.gid}
	if member, err := lookupOwner(MemberUser); err == nil && os.Geteuid() == 0 {
		h.member = member
	} else if noUser == nil && !exists(h.etc(progressFile)) {
		noUser = err // a host that is already set up may have a unit without this user
	}
	if h.beside {
		return func() {}, nil
	}
	if !h.Foreground {
		if err := checkSystemd(noUser); err != nil {
			return nil, err
		}
	}
	if err := h.makeFolder(h.etc(), 0o750, owner{os.Geteuid(), h.gid}); err != nil {
		return nil, err
	}
	folder, err := os.Open(h.etc())
	if err != nil {
		return nil, fmt.Errorf("%w; run this command as root", err)
	}
	if err := unix.Flock(int(folder.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		folder.Close()
		return nil, fmt.Errorf("%s is locked: %w", h.etc(), errLocked)
	}
	if err := h.forgetReports(); err != nil {
		folder.Close()
		return nil, err
	}
	return func() { folder.Close() }, nil
}

// write puts a file into /etc/postroad that the services can read and, under root, cannot change.
func (h *Host) write(name string, content []byte) error {
	to := h.sharedOwner()
	return safefile.WriteOwned(h.etc(name), content, 0o640, to.uid, to.gid)
}

// sharedOwner owns the files in /etc/postroad that the services read. Only root can choose an owner.
func (h *Host) sharedOwner() owner {
	if os.Geteuid() != 0 {
		return owner{-1, -1}
	}
	return owner{0, h.gid}
}

// share lets the services read files, whatever the umask is.
func (h *Host) share(paths ...string) error {
	for _, path := range paths {
		if err := changeFile(path, func(f *os.File, _ fs.FileInfo) error { return give(f, h.sharedOwner(), 0o640) }); err != nil {
			return err
		}
	}
	return nil
}

// shareLeftovers gives the node the files that an interrupted run has left to root alone. The node
// could not start without them, and a later run may not write them again.
func (h *Host) shareLeftovers() (err error) {
	if os.Geteuid() != 0 || h.uid == 0 {
		return nil
	}
	for _, name := range []string{"node.yaml", "etcd.env", "ca.crt", "node.crt", "node.key"} {
		info, missing := os.Lstat(h.etc(name))
		rootsAlone := missing == nil && info.Mode() == 0o600 && ownerOf(info).uid == 0
		if rootsAlone {
			err = errors.Join(err, h.share(h.etc(name)))
		}
	}
	for _, folder := range []string{"trust", "issuer"} {
		if exists(filepath.Join(h.data(), folder)) {
			err = errors.Join(err, h.handOver(h.data(), folder))
		}
	}
	return err
}

// handOver gives a folder below a data folder, and all that is in it, to the user of that service.
func (h *Host) handOver(data, folder string) error {
	if os.Geteuid() != 0 {
		return nil
	}
	return chownTree(data, folder, h.userOf(data))
}

// userOf returns who works in a data folder. A member that has run since before an upgrade still has
// the node's user, so the owner of its folder decides.
func (h *Host) userOf(data string) owner {
	if data != h.etcdData() {
		return owner{h.uid, h.gid}
	}
	if info, err := os.Stat(data); err == nil && ownerOf(info).uid == h.uid {
		return ownerOf(info)
	}
	return h.member
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return !errors.Is(err, fs.ErrNotExist)
}
