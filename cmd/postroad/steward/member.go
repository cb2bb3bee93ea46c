package steward

import (
	"context"
	"errors"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"

	"github.com/postroad/postroad/node/authority/member"
	"github.com/postroad/postroad/store/safefile"
)

const (
	memberFolder = volumeFolder + "/etcd"
	// asideFolder keeps the data that a member had before a restore, or before its volume was replaced for a while.
	asideFolder = memberFolder + ".before"

	// codeRemoved is the exit code of a member that etcd no longer counts.
	codeRemoved = 78
	stopWithin  = 30 * time.Second
)

// child is a process of the steward. The rounds look after it, so it needs no supervisor.
type child struct {
	stop  context.CancelFunc
	ended chan struct{}
	err   error // read after ended
}

func startChild(out io.Writer, program string, args ...string) (*child, error) {
	ctx, stop := context.WithCancel(context.Background())
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Stdout = out
	cmd.Stderr = out
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.WaitDelay = stopWithin
	if err := cmd.Start(); err != nil {
		stop()
		return nil, err
	}
	c := &child{stop: stop, ended: make(chan struct{})}
	go func() {
		defer close(c.ended)
		defer stop()
		c.err = cmd.Wait()
	}()
	return c, nil
}

// runs is false for nil.
func (c *child) runs() bool {
	if c == nil {
		return false
	}
	select {
	case <-c.ended:
		return false
	default:
		return true
	}
}

// end stops the process and waits for it. It does nothing for nil.
func (c *child) end() {
	if c != nil {
		c.stop()
		<-c.ended
	}
}

// etcdMember is the pod's member of etcd.
type etcdMember struct{ process *child }

func (m *etcdMember) end() {
	m.process.end()
	m.process = nil
}

// removed reports whether the member has ended because etcd no longer counts it.
func (m *etcdMember) removed() bool {
	if m.process == nil || m.process.runs() {
		return false
	}
	exit, ran := errors.AsType[*exec.ExitError](m.process.err)
	return ran && exit.ExitCode() == codeRemoved
}

// setAside lets the member begin again without data.
func (m *etcdMember) setAside() error {
	m.end()
	if _, err := os.Stat(memberFolder); os.IsNotExist(err) {
		return nil
	}
	if err := os.RemoveAll(asideFolder); err != nil {
		return err
	}
	if err := os.Rename(memberFolder, asideFolder); err != nil {
		return err
	}
	return safefile.SyncFolder(volumeFolder)
}

// erase deletes the data of a member that was removed. It has the secrets of the configuration.
func (m *etcdMember) erase() error {
	if err := m.setAside(); err != nil {
		return err
	}
	return os.RemoveAll(asideFolder)
}

// runMember keeps a member running for as long as etcd may count on it.
func (s *steward) runMember(ctx context.Context) error {
	if s.member.process.runs() {
		return nil
	}
	if s.member.removed() {
		// The roster comes first, because it must never count a vote that has no data.
		if err := s.update(ctx, func(r *roster) { r.setVote(s.self, "") }); err != nil {
			return err
		}
		return s.member.erase()
	}
	hasData := member.HasData(memberFolder)
	founds := s.founds() && !hasData
	joins := s.stays() && s.charter.Founded && s.hasServer && s.charter.Seats[s.self].Vote != ""
	switch {
	case s.member.process != nil:
		failure := s.member.process.err
		s.member.end()
		return errors.Join(errors.New("the member of etcd has ended"), failure, s.startMember(founds))
	case hasData || founds || joins:
		return s.startMember(founds)
	}
	return nil
}

func (s *steward) startMember(founds bool) (err error) {
	if founds {
		err = member.AllowFounding(memberFolder)
	}
	if err := errors.Join(err, safefile.MakeFolder(outbox, 0o700)); err != nil {
		return err
	}
	var others []int
	for n := range maxMembers {
		if n != s.self {
			others = append(others, n)
		}
	}
	f := memberFiles()
	// With --join, a member without data waits for the others, and never begins an etcd by itself.
	s.member.process, err = startChild(s.log, s.program, "etcd", "--data", memberFolder, "--ca", f.CA, "--cert", f.Cert, "--key", f.Key,
		"--name", s.pod(s.self), "--client", s.address(s.self, portEtcd), "--peer", s.address(s.self, portEtcdPeers),
		"--join", strings.Join(s.etcdURLs(others), ","), "--backup-folder", outbox)
	return err
}
