package supervise

import (
	"context"
	"errors"
	"os/exec"
	"testing"
	"time"
)

// start runs the scripts one after the other, as the starts of one child.
func start(t *testing.T, scripts ...string) (c *Child, starts *int) {
	starts = new(int)
	c = &Child{
		Name: "sh", StopWithin: time.Minute, Say: t.Logf,
		Command: func() *exec.Cmd { *starts++; return exec.Command("sh", "-c", scripts[*starts-1]) },
		Restart: func(err error) bool { return err.(*exec.ExitError).ExitCode() != 78 },
	}
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	return c, starts
}

func TestChildIsRestartedUntilItEndsForGood(t *testing.T) {
	for last, fails := range map[string]bool{"exit 0": false, "exit 78": true} {
		c, starts := start(t, "exit 1", "kill -9 $$", last)
		if err := c.Run(t.Context()); (err != nil) != fails || *starts != 3 || c.PID() != 0 {
			t.Errorf("%s: %v after %d starts, process %d", last, err, *starts, c.PID())
		}
	}
}

func TestCrashAndStop(t *testing.T) {
	c, starts := start(t, "exec sleep 600", "exec sleep 600")
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan error)
	go func() { done <- c.Run(ctx) }()
	between := -1
	err := ErrNotRunning
	for errors.Is(err, ErrNotRunning) { // Run may not have begun yet
		err = c.Crash(func() error { between = c.PID(); return nil })
	}
	stop()
	if err = errors.Join(err, <-done); err != nil || between != 0 || *starts != 2 || c.PID() != 0 {
		t.Errorf("%v after %d starts; process %d during the crash, %d at the end", err, *starts, between, c.PID())
	}
}
