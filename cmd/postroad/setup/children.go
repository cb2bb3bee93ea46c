package setup

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/postroad/postroad/cmd/postroad/supervise"
	"github.com/postroad/postroad/internal/container"
)

// These values are those of the units.
const (
	restartAfter = 3 * time.Second
	stopWithin   = 90 * time.Second
	needsRepair  = 78 // the exit code of a child that a restart does not help
)

// children are the services as child processes, for hosts without systemd.
type children struct {
	host *Host
	ctx  context.Context
	stop context.CancelCauseFunc

	running sync.WaitGroup
	failure error // why the node ended; read after running
}

func (c *children) start(_ context.Context, name string) error {
	var args []string
	if name == etcdService {
		flags, err := c.host.etcdFlags()
		if err != nil {
			return err
		}
		if err := c.host.prepareMember(); err != nil {
			fmt.Fprintln(c.host.Log, "not all files of the member of etcd could be given to its user:", err)
		}
		f := c.host.identity("etcd")
		args = append([]string{"etcd", "--data", c.host.etcdData(), "--ca", f.CA, "--cert", f.Cert, "--key", f.Key}, flags...)
		args = append(args, c.host.mountedEtcdFlags()...)
	}
	child := &supervise.Child{
		Name: name, Delay: restartAfter, StopWithin: stopWithin,
		Command: func() *exec.Cmd { return c.command(name, args) },
		Say:     func(format string, args ...any) { fmt.Fprintf(c.host.Log, format+"\n", args...) },
		Restart: func(err error) bool {
			exit, ran := errors.AsType[*exec.ExitError](err)
			return ran && exit.ExitCode() != needsRepair
		},
	}
	if err := child.Start(); err != nil {
		return err
	}
	c.running.Go(func() {
		err := child.Run(c.ctx)
		if err != nil {
			err = fmt.Errorf("%s has ended, and a restart would not help: %w", name, err)
		}
		// Mail flows without etcd, so only the end of the node ends the rest.
		if name == nodeService {
			c.failure = err
			c.stop(err)
		} else if err != nil {
			fmt.Fprintln(c.host.Log, err)
		}
	})
	return nil
}

func (c *children) command(name string, args []string) *exec.Cmd {
	h := c.host
	if name == nodeService {
		args = []string{"node", "--config", h.prepareNodeConfig()}
	}
	cmd := exec.Command(h.executable, args...)
	cmd.Dir = "/"
	cmd.Stdout = h.Log
	cmd.Stderr = h.Log
	cmd.Env = slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "NOTIFY_SOCKET=") })
	if h.ownName != "" {
		cmd.Env = append(cmd.Env, container.OwnNameVariable+"="+h.ownName)
	}
	switch {
	case name == nodeService && h.uid != os.Geteuid():
		as := &syscall.Credential{Uid: uint32(h.uid), Gid: uint32(h.gid)}
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: as, AmbientCaps: []uintptr{unix.CAP_NET_BIND_SERVICE}}
	case name == etcdService && h.member.uid != os.Geteuid():
		// The node's group opens /etc/postroad.
		as := &syscall.Credential{Uid: uint32(h.member.uid), Gid: uint32(h.member.gid), Groups: []uint32{uint32(h.gid)}}
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: as}
	}
	return cmd
}

func (*children) log(string) string { return "above" }

func (c *children) wait() error {
	c.running.Wait()
	return c.failure
}
