package main

import (
	"runtime/debug"

	"github.com/postroad/postroad/node/observe/pressure"
)

// collectInTime has the garbage collector keep the node within 70% of its memory, which is below the
// default threshold of back pressure. The heap would otherwise grow to twice what is in use, whatever
// the machine has. What an administrator set holds.
func collectInTime(getenv func(string) string) {
	if memory := pressure.MemoryLimit(); memory > 0 && getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(memory / 10 * 7)
	}
}
