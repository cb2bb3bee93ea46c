package up

import (
	"context"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/postroad/postroad/cmd/postroad/supervise"
	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/node"
)

// spawn runs this program with args until stopping ends. started gets the ID of each new process.
func (c *cluster) spawn(stopping context.Context, name string, started func(pid int), args ...string) error {
	log := c.at.log(name)
	if err := os.MkdirAll(filepath.Dir(log), 0o755); err != nil {
		return err
	}
	out, err := os.OpenFile(log, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	child := &supervise.Child{
		Name: name, Delay: c.opt.RestartDelay, StopWithin: stopWithin, Started: started,
		Crowded: args[0] == "node" && supervise.IsCrowd(len(c.org.servers)),
		Restart: func(error) bool { return !c.opt.NoRestart },
		Say:     func(format string, args ...any) { c.say(format+" (its log: %s)", append(args, log)...) },
		Command: func() *exec.Cmd {
			cmd := exec.Command(c.opt.Executable, args...)
			cmd.Stdout = out
			cmd.Stderr = out
			cmd.ExtraFiles = []*os.File{c.hold} // see outlast
			return cmd
		},
	}
	if err := child.Start(); err != nil {
		return errors.Join(err, out.Close())
	}
	c.children = append(c.children, child)
	c.wg.Go(func() {
		defer out.Close()
		again := "start it again with: " + c.opt.Executable + " " + strings.Join(args, " ")
		if err := child.Run(stopping); err != nil {
			c.say("%s died (%v) and is not restarted; %s", name, err, again)
		} else if stopping.Err() == nil {
			c.say("%s stopped; %s", name, again)
		}
	})
	return nil
}

// bootAtOnce is how many nodes boot at a time. etcd shares the processors with them, and all of them wait for it.
const bootAtOnce = 8

// inTurns starts n nodes, and waits until all are ready.
func inTurns(n int, start, await func(i int) error) error {
	for started, ready := 0, 0; ready < n; ready++ {
		for ; started < min(ready+bootAtOnce, n); started++ {
			if err := start(started); err != nil {
				return err
			}
		}
		if err := await(ready); err != nil {
			return err
		}
	}
	return nil
}

// waitReady asks a node until its start is over, its process ends or ctx does. Each node gets readyWithin
// anew, because all nodes share the processors of this machine.
func waitReady(ctx context.Context, child *supervise.Child, metrics string) error {
	ctx, cancel := context.WithTimeout(ctx, readyWithin)
	defer cancel()
	runs := func(err error) bool { return err != supervise.ErrNotRunning }
	return pace.Retry(ctx, 50*time.Millisecond, runs, func(ctx context.Context) error {
		if child.PID() == 0 {
			return supervise.ErrNotRunning
		}
		h, err := supervise.Ask(ctx, metrics)
		if err == nil && h.Phase == node.Starting {
			return errors.New(h.Reason)
		}
		return err
	})
}

// lastLines shows the end of a log, for a process that would not start.
func lastLines(path string, n int64) string {
	f, err := os.Open(path)
	if err != nil {
		return err.Error()
	}
	defer f.Close()
	if st, err := f.Stat(); err == nil && st.Size() > n {
		_, _ = f.Seek(-n, io.SeekEnd)
	}
	b, _ := io.ReadAll(f)
	return string(b)
}
