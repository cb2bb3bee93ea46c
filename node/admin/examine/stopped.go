package examine

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/postroad/postroad/node/admin/doctor"
)

// Port is an address on which a node would listen.
type Port struct {
	// Object and Setting say where the address is configured.
	Object, Setting, Address string
}

// FreePorts returns the exam of the ports of a node that does not run.
func (h Host) FreePorts(ports []Port) Exam {
	return Exam{[]string{doctor.PortTaken}, func(ctx context.Context) (found []doctor.Finding) {
		if h.Runs() {
			return []doctor.Finding{doctor.Skipped(doctor.PortTaken, "The node runs, so `postroadctl doctor` checks its ports.")}
		}
		for _, p := range ports {
			if err := tryPort(ctx, p.Address); err != nil {
				found = append(found, doctor.CannotListen(p.Object, p.Setting, p.Address, err.Error()))
			}
		}
		return found
	}}
}

// tryPort listens for a moment. The service may use ports below 1024 although this process may not,
// so such a port counts as taken if a program answers on it.
func tryPort(ctx context.Context, address string) error {
	l, err := net.Listen("tcp", address)
	if err == nil {
		return l.Close()
	}
	if !errors.Is(err, fs.ErrPermission) {
		return err
	}
	host, _, _ := net.SplitHostPort(address)
	if l, err = net.Listen("tcp", net.JoinHostPort(host, "0")); err != nil {
		return err
	}
	_ = l.Close()
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return nil
	}
	_ = conn.Close()
	return syscall.EADDRINUSE
}

// Runs reports whether another process holds the lock of the spool. The process that holds the lock
// must not call it: closing the file would give the lock up.
func (h Host) Runs() bool {
	f, err := os.Open(filepath.Join(h.Data, "spool", "LOCK"))
	if err != nil {
		return false
	}
	defer f.Close()
	lock := unix.Flock_t{Type: unix.F_WRLCK}
	return unix.FcntlFlock(f.Fd(), unix.F_GETLK, &lock) == nil && lock.Type != unix.F_UNLCK
}

// SocketFolder returns the exam of the folder of the admin socket. systemd makes the folder below
// /run only when it starts the service.
func (h Host) SocketFolder(socket string) Exam {
	return Exam{[]string{doctor.DataFolder}, func(context.Context) []doctor.Finding {
		folder := filepath.Dir(socket)
		switch err := Writable(folder); {
		case err == nil || folder == filepath.Clean(h.Data):
			return nil
		case !errors.Is(err, fs.ErrNotExist):
			return []doctor.Finding{{Code: doctor.DataFolder, Result: doctor.Fail, Object: folder,
				Text: fmt.Sprintf("The user %s cannot make the admin socket in this folder: %v.", UserName(), err),
				Cure: "Set adminSocket in node.yaml to a path in a folder of the node's user."}}
		case strings.HasPrefix(folder, "/run/"):
			return nil
		}
		return []doctor.Finding{doctor.MissingFolder(folder, UserName())}
	}}
}

// Disk returns the exam of the data folder's disk for a node that does not run. judge gets the
// free space in bytes.
func (h Host) Disk(judge func(free int64) []doctor.Finding) Exam {
	return Exam{[]string{doctor.DiskFull}, func(context.Context) []doctor.Finding {
		var st unix.Statfs_t
		if err := unix.Statfs(h.Data, &st); err != nil {
			return []doctor.Finding{doctor.Undecided(doctor.DiskFull, "The data folder cannot be measured: "+err.Error()+".")}
		}
		return judge(int64(st.Bavail) * int64(st.Bsize))
	}}
}
