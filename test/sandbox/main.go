// Sandbox runs a test program as it would run for an ordinary user on a machine that has only Go.
//
//	make test SANDBOX=yes
//
// `.ci/run` uses it for the tests of `make test`, so a test that lacks the build tag "integration" also fails on
// a machine where root has installed all peers. In the sandbox:
//
//   - The user is not root and has no capabilities.
//   - The only installed programs are Go and [basicTools]. The project's bin and .git folders are empty.
//   - Only the project, the temporary folder and Go's build cache are writable.
//   - The network has only loopback, and an attempt to reach another address fails the run.
//
// A user namespace maps the caller to the ordinary user. The tests can therefore use the caller's checkout and build
// cache, even in a folder that only root can enter. The sandbox finds mistakes; it does not confine hostile code.
package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"syscall"

	"golang.org/x/sys/unix"
)

const (
	// innerName is the name under which this program starts itself in the namespaces.
	innerName = "sandbox-inner"
	// ordinaryID is the user and the group in the sandbox. Every distribution has an entry for it, named nobody.
	ordinaryID = 65534
)

func main() {
	if len(os.Args) < 2 {
		fmt.Fprintln(os.Stderr, "usage: sandbox PROGRAM [ARGUMENT...]")
		os.Exit(2)
	}
	runtime.LockOSThread() // Capabilities and Pdeathsig belong to a thread.
	stage := enter
	if os.Args[0] == innerName {
		stage = runInside
	}
	err := stage(os.Args[1:])
	if exit, ok := err.(*exec.ExitError); ok && exit.Exited() {
		os.Exit(exit.ExitCode())
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "sandbox:", err)
		os.Exit(1)
	}
}

// enter starts this program again in new namespaces, with the capabilities to set them up.
func enter(command []string) error {
	cmd := exec.Command("/proc/self/exe", command...)
	cmd.Args[0] = innerName
	err := run(cmd, syscall.SysProcAttr{
		Cloneflags:  unix.CLONE_NEWUSER | unix.CLONE_NEWNS | unix.CLONE_NEWNET,
		UidMappings: []syscall.SysProcIDMap{{ContainerID: ordinaryID, HostID: os.Geteuid(), Size: 1}},
		GidMappings: []syscall.SysProcIDMap{{ContainerID: ordinaryID, HostID: os.Getegid(), Size: 1}},
		AmbientCaps: []uintptr{unix.CAP_SYS_ADMIN, unix.CAP_NET_ADMIN},
	})
	if cmd.Process == nil {
		return fmt.Errorf("cannot create a user namespace: %w", err)
	}
	return err
}

// runInside sets the namespaces up, and runs the command without capabilities.
func runInside(command []string) error {
	if err := errors.Join(restrictFiles(), startLoopback()); err != nil {
		return err
	}
	if err := unix.Prctl(unix.PR_CAP_AMBIENT, unix.PR_CAP_AMBIENT_CLEAR_ALL, 0, 0, 0); err != nil {
		return fmt.Errorf("dropping capabilities: %w", err)
	}
	if err := run(exec.Command(command[0], command[1:]...), syscall.SysProcAttr{}); err != nil {
		return err
	}
	return checkOnlyLoopbackUsed()
}

// run waits for a child that ends with this process. It passes on SIGQUIT, with which `go test` asks for the stacks
// of tests that hang.
func run(cmd *exec.Cmd, attributes syscall.SysProcAttr) error {
	quit := make(chan os.Signal, 1)
	signal.Notify(quit, syscall.SIGQUIT)
	attributes.Pdeathsig = syscall.SIGKILL
	cmd.SysProcAttr = &attributes
	cmd.Stdin, cmd.Stdout, cmd.Stderr = os.Stdin, os.Stdout, os.Stderr
	if err := cmd.Start(); err != nil {
		return err
	}
	go func() { _ = cmd.Process.Signal(<-quit) }()
	return cmd.Wait()
}
