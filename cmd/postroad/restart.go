package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"syscall"

	"github.com/postroad/postroad/cmd/postroad/supervise"
)

// errRestart ends a service that has stopped in order to start again.
var errRestart = errors.New("stopped for the restart that an administrator has asked for")

// restartable runs a service, which calls restart to be stopped as by SIGTERM and started again.
// A supervisor starts it if there is one, because systemd keeps the SMTP ports open and prepares
// the member's files. Otherwise the process replaces itself. Both ways run an upgraded program.
func restartable(ctx context.Context, run func(ctx context.Context, restart func()) error) error {
	program, err := os.Executable()
	if err != nil {
		program = os.Args[0] // a chroot may have no /proc
	}
	running, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	err = run(running, func() { stop(errRestart) })
	switch {
	case err != nil || ctx.Err() != nil || context.Cause(running) != errRestart:
		return err
	case os.Getenv("NOTIFY_SOCKET") != "" || os.Getenv(supervise.Variable) != "":
		return errRestart
	}
	return fmt.Errorf("restart %s: %w", program, syscall.Exec(program, os.Args, os.Environ()))
}
