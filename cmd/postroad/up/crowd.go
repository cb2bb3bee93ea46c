package up

import (
	"os"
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

func isCrowd(nodes int) bool { return nodes > nodesPerCore*runtime.NumCPU() }

// crowdEnvironment gives a node one thread for Go code, unless the user has chosen a number.
func crowdEnvironment() []string { return append([]string{"GOMAXPROCS=1"}, os.Environ()...) }

// withSlack calls start on a thread whose timers may be late. A process that start makes inherits that.
func withSlack(start func() error) error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	// Errors only leave the node as it is on any other machine. The slack 0 is the thread's usual one.
	_ = unix.Prctl(unix.PR_SET_TIMERSLACK, uintptr(crowdSlack), 0, 0, 0)
	defer func() { _ = unix.Prctl(unix.PR_SET_TIMERSLACK, 0, 0, 0, 0) }()
	return start()
}

// lowerPriority lets etcd run before a node, because all nodes wait for etcd.
func lowerPriority(pid int) {
	threads, _ := os.ReadDir("/proc/" + strconv.Itoa(pid) + "/task")
	for _, t := range threads {
		if id, err := strconv.Atoi(t.Name()); err == nil {
			_ = unix.Setpriority(unix.PRIO_PROCESS, id, crowdNice)
		}
	}
}
