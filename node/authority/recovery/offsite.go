package recovery

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/internal/pace"
)

const (
	copyWithin     = 10 * time.Minute
	copyAgainAfter = time.Minute
	// maxSaid is how much of a command's last output goes into the log.
	maxSaid = 1000
)

// Offsite takes backups off the host. Only the host's own file names it: from the configuration,
// it would let whoever changes that run programs on the members' hosts.
type Offsite struct {
	// Folder gets a copy of each backup, with the same retention.
	Folder string
	// Command is a program that gets the path of each backup as its argument, and runs with Env.
	Command string
	Env     []string
}

// RunCopies takes each new backup off the host until ctx ends. It runs beside [Maker.Run], because
// a mount that hangs must not stop the backups, and nobody should wait for its return.
func (m *Maker) RunCopies(ctx context.Context) {
	if m.offsite.Folder == "" && m.offsite.Command == "" {
		return
	}
	for copied := ""; pace.Doze(ctx, copyAgainAfter, m.made); {
		m.mu.Lock()
		path := m.newest
		if path == "" || path == copied {
			m.mu.Unlock()
			continue
		}
		m.copyBegan = time.Now()
		m.mu.Unlock()
		err := errors.Join(m.copyToFolder(path), m.runCommand(ctx, path))
		if err == nil {
			copied = path
		}
		if ctx.Err() == nil {
			m.reportCopy(path, err)
		}
	}
}

func (m *Maker) reportCopy(path string, failure error) {
	away := failure == nil && (m.offsite.Command != "" || !sameFileSystem(m.folder, m.offsite.Folder))
	m.mu.Lock()
	defer m.mu.Unlock()
	m.copyBegan = time.Time{}
	if failure == nil {
		m.status.CopyFault = ""
		m.status.CopiedUnixMs = 0
		if away {
			m.status.CopiedUnixMs = TimeOf(path).UnixMilli()
		}
		m.log.Info("backup_copied", zap.String("file", path))
		return
	}
	if m.status.CopyFault == "" {
		m.log.Error("backup_copy_failed", zap.Error(failure))
	}
	m.status.CopyFault = strings.ReplaceAll(failure.Error(), "\n", "; ")
}

// copyToFolder never makes the folder, whose absence may mean that a share is not mounted.
func (m *Maker) copyToFolder(path string) error {
	if m.offsite.Folder == "" {
		return nil
	}
	from, err := os.Open(path)
	if err != nil {
		return err
	}
	defer from.Close()
	err = m.put(filepath.Join(m.offsite.Folder, filepath.Base(path)), func(w io.Writer) error {
		_, err := io.Copy(w, from)
		return err
	})
	if errors.Is(err, syscall.EROFS) {
		return fmt.Errorf("%s is read-only for the member; add ReadWritePaths=%[1]s with 'systemctl edit postroad-etcd', "+
			"or in a container mount it for writing", m.offsite.Folder)
	}
	return err
}

func sameFileSystem(a, b string) bool {
	var x, y syscall.Stat_t
	return syscall.Stat(a, &x) == nil && syscall.Stat(b, &y) == nil && x.Dev == y.Dev
}

// runCommand keeps the command's output in the host's log, because it may name credentials and
// every viewer reads the status.
func (m *Maker) runCommand(ctx context.Context, path string) error {
	if m.offsite.Command == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, copyWithin)
	defer cancel()
	cmd := exec.CommandContext(ctx, m.offsite.Command, path)
	cmd.Env = m.offsite.Env
	cmd.WaitDelay = time.Second
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) } // with the children of a script
	var said ending
	cmd.Stdout, cmd.Stderr = &said, &said
	err := cmd.Run()
	if err == nil || errors.Is(err, exec.ErrWaitDelay) { // it has succeeded, and left a shared ssh connection or the like
		return nil
	}
	m.log.Warn("backup_command_failed", zap.Error(err), zap.ByteString("output", said))
	return fmt.Errorf("the command %s failed: %w", m.offsite.Command, err)
}

// ending keeps the last maxSaid octets that are written to it.
type ending []byte

func (e *ending) Write(p []byte) (int, error) {
	all := append(*e, p...)
	*e = all[:copy(all, all[max(len(all)-maxSaid, 0):])]
	return len(p), nil
}
