package supervise

import (
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"time"

	"golang.org/x/sys/unix"
)

// A machine is crowded above nodesPerCore nodes for each core. Go's monitor thread polls every 20 µs while a process
// waits for a core, and idle threads spin in search of work, so a crowd would spend its time on waiting.
const (
	nodesPerCore = 25
	crowdSlack   = 5 * time.Millisecond
	crowdNice    = 10
)

// IsCrowd reports whether so many nodes crowd this machine.
func IsCrowd(nodes int) bool { return nodes > nodesPerCore*runtime.NumCPU() }

// StartInCrowd calls start, which must start cmd. The process gets a low priority, timers that may be late, and one
// thread for Go code unless the user has chosen a number.
func StartInCrowd(cmd *exec.Cmd, start func() error) error {
	cmd.Env = append([]string{"GOMAXPROCS=1"}, cmd.Environ()...)
	// A process inherits the timer slack of the thread that starts it.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	// Errors only leave the node as it is on any other machine. The slack 0 is the thread's usual one.
	_ = unix.Prctl(unix.PR_SET_TIMERSLACK, uintptr(crowdSlack), 0, 0, 0)
	defer func() { _ = unix.Prctl(unix.PR_SET_TIMERSLACK, 0, 0, 0, 0) }()
	if err := start(); err != nil {
		return err
	}
	lowerPriority(cmd.Process.Pid)
	return nil
}

// lowerPriority lets etcd run before a node, because all nodes wait for etcd.
func lowerPriority(pid int) {
	own, _ := unix.Getpriority(unix.PRIO_PROCESS, 0) // the kernel answers with 20 minus the nice value
	threads, _ := os.ReadDir("/proc/" + strconv.Itoa(pid) + "/task")
	for _, t := range threads {
		if id, err := strconv.Atoi(t.Name()); err == nil {
			_ = unix.Setpriority(unix.PRIO_PROCESS, id, 20-own+crowdNice)
		}
	}
}
