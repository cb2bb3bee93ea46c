package main

import (
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"testing"
	"testing/synctest"
)

// SIGHUP asks to look at files; only where the terminal went with it, it is the end.
func TestHangup(t *testing.T) {
	for name, c := range map[string]struct {
		before, after bool // there is a terminal
		looks         int
		ends          bool
	}{
		"a service":               {false, false, 2, false},
		"in a terminal":           {true, true, 2, false},
		"the terminal was closed": {true, false, 0, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			hangups := make(chan os.Signal, 1)
			terminal := c.before
			looks := 0
			ctx := followHangups(t.Context(), hangups, func() bool { return terminal }, func() { looks++ })
			terminal = c.after
			for range 2 {
				hangups <- syscall.SIGHUP
				synctest.Wait()
				if c.ends {
					break
				}
			}
			if ended := ctx.Err() != nil; ended != c.ends || looks != c.looks {
				t.Errorf("%s: ended: %t, want %t; looked %d times, want %d", name, ended, c.ends, looks, c.looks)
			}
		})
	}
}

// A log without a reader costs its lines, not the process: this test is that process, too.
func TestOutliveLog(t *testing.T) {
	const child = "POSTROAD_TEST_LOG"
	if os.Getenv(child) != "" {
		outliveLog()
		if _, err := os.Stderr.WriteString("a line\n"); err == nil {
			t.Fatal("somebody reads it")
		}
		return
	}
	cmd := exec.Command(os.Args[0], "-test.run", "^TestOutliveLog$")
	cmd.Env = append(os.Environ(), child+"=yes")
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	r.Close()
	cmd.Stderr = w
	out, err := cmd.Output()
	w.Close()
	if err != nil {
		t.Errorf("%v: %s", err, out)
	}
}

// A service that was started under nohup hears it, too, and outlives its terminal.
func TestHangupUnderNohup(t *testing.T) {
	signal.Ignore(syscall.SIGHUP)
	defer signal.Reset(syscall.SIGHUP)
	looked := make(chan struct{})
	ctx := onHangup(t.Context(), func() { looked <- struct{}{} })
	for range 2 {
		if err := syscall.Kill(os.Getpid(), syscall.SIGHUP); err != nil {
			t.Fatal(err)
		}
		<-looked
	}
	if ctx.Err() != nil {
		t.Error("it ended")
	}
}
