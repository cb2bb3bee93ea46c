// Package supervise keeps nodes and members of etcd running as child processes, where systemd does
// not: in `postroad up`, and in `postroad init --foreground`.
package supervise

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/postroad/postroad/internal/pace"
)

// Variable is set in the environment of a child. It says that the child is started again at once if it ends with wantsRestart.
const Variable = "POSTROAD_SUPERVISED"

const wantsRestart = 75

// Child is a process that is started again when it dies. A process that ends with exit code 0 was
// asked to stop, and stays stopped.
type Child struct {
	Name string
	// Command returns a new command for each start.
	Command func() *exec.Cmd
	// Restart says whether to start the process again after it has died of err.
	Restart func(err error) bool
	// Delay is the pause before a restart. StopWithin is the time between SIGTERM and SIGKILL.
	Delay, StopWithin time.Duration
	// Say prints one line for the user.
	Say func(format string, args ...any)
	// Started, if not nil, is called after each start.
	Started func(pid int)
	// Crowded makes each start use [StartInCrowd].
	Crowded bool

	pid     atomic.Int64
	cmd     *exec.Cmd
	crashes chan crash
}

type crash struct {
	meanwhile func() error
	done      chan error
}

// PID returns 0 while the process does not run.
func (c *Child) PID() int { return int(c.pid.Load()) }

// Start starts the process for the first time. [Child.Run] must follow.
func (c *Child) Start() error {
	c.crashes = make(chan crash)
	return c.start()
}

func (c *Child) start() error {
	c.cmd = c.Command()
	c.cmd.Env = append(c.cmd.Environ(), Variable+"=1")
	if c.cmd.SysProcAttr == nil {
		c.cmd.SysProcAttr = &syscall.SysProcAttr{}
	}
	// In a process group of its own, a child gets only our signal for Ctrl-C. A second one would end
	// it at once. The death signal keeps it from outliving a parent that was killed.
	c.cmd.SysProcAttr.Setpgid = true
	c.cmd.SysProcAttr.Pdeathsig = syscall.SIGTERM
	start := c.cmd.Start
	if c.Crowded {
		start = func() error { return StartInCrowd(c.cmd, c.cmd.Start) }
	}
	if err := start(); err != nil {
		return fmt.Errorf("start %s: %w", c.Name, err)
	}
	c.pid.Store(int64(c.cmd.Process.Pid))
	if c.Started != nil {
		c.Started(c.cmd.Process.Pid)
	}
	return nil
}

// Run keeps the process alive until ctx ends, and then stops it. If the process ends for good before
// that, Run returns its error, which is nil for exit code 0.
func (c *Child) Run(ctx context.Context) error {
	for {
		cmd := c.cmd
		exited := make(chan error, 1)
		go func() {
			err := cmd.Wait()
			c.pid.Store(0)
			exited <- err
		}()
		select {
		case <-ctx.Done():
			c.stop(exited)
			return nil
		case crash := <-c.crashes:
			_ = cmd.Process.Kill()
			<-exited
			crash.done <- errors.Join(crash.meanwhile(), c.start())
		case err := <-exited:
			if cmd.ProcessState.ExitCode() == wantsRestart && ctx.Err() == nil {
				if err = c.start(); err == nil {
					continue
				}
			}
			if err == nil || !c.Restart(err) {
				return err
			}
			c.Say("%s died (%v); starting it again in %v", c.Name, err, c.Delay)
		}
		if !c.revive(ctx) {
			return nil
		}
	}
}

// revive starts the process unless it runs. It returns false if ctx ends first.
func (c *Child) revive(ctx context.Context) bool {
	for c.PID() == 0 {
		if !pace.Sleep(ctx, c.Delay) {
			return false
		}
		if err := c.start(); err != nil {
			c.Say("%v; trying again in %v", err, c.Delay)
		} else {
			c.Say("%s runs again, process %d", c.Name, c.PID())
		}
	}
	return true
}

func (c *Child) stop(exited <-chan error) {
	_ = c.cmd.Process.Signal(syscall.SIGTERM)
	select {
	case err := <-exited:
		if err != nil {
			c.Say("%s ended with %v", c.Name, err)
		}
	case <-time.After(c.StopWithin):
		c.Say("%s did not stop within %v and is killed", c.Name, c.StopWithin)
		_ = c.cmd.Process.Kill()
		<-exited
	}
}

// ErrNotRunning says that the process has ended.
var ErrNotRunning = errors.New("its process ended")

// Crash kills the process, calls meanwhile, and starts the process again at once.
func (c *Child) Crash(meanwhile func() error) error {
	crash := crash{meanwhile, make(chan error, 1)}
	select {
	case c.crashes <- crash:
		return <-crash.done
	case <-time.After(time.Second):
		return ErrNotRunning
	}
}
