// Verdict runs the checks of `make test`, `make test-all` and `.ci/run`, and sums them up.
//
//	verdict 'lint unit fixtures' 'end-to-end race'
//
// Each argument is a round of make targets. All targets of a round run, one after the other, even if one of them
// fails. The next round begins only if nothing has failed, so a plain mistake shows before the long tests start.
// The run ends by listing the time of each target, what it has left out, and each failure with the command that repeats it.
//
// The program uses only the standard library, so it still runs when the product does not compile.
package main

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"time"
)

func main() {
	if len(os.Args) < 2 {
		fmt.Fprintln(os.Stderr, "usage: verdict 'TARGET...' ['TARGET...' ...]")
		os.Exit(2)
	}
	if !run(os.Stdout, ".", os.Args[1:]) {
		os.Exit(1)
	}
}

// run makes the rounds of targets in a folder, and reports whether all of them passed.
func run(out io.Writer, folder string, rounds []string) bool {
	var s summary
	for _, round := range rounds {
		if len(s.failures) > 0 {
			s.notStarted = append(s.notStarted, strings.Fields(round)...)
			continue
		}
		for target := range strings.FieldsSeq(round) {
			fmt.Fprintf(out, "==> make %s\n", target)
			began, busy := time.Now(), machineCPU()
			r := newReader(out, target, &s)
			r.end(makeTarget(folder, target, r.read))
			s.made = append(s.made, made{target, time.Since(began), machineCPU() - busy, r.times})
		}
	}
	s.print(out)
	return len(s.failures) == 0
}

// makeTarget hands all output of make to read. JSON has `go test` print events.
func makeTarget(folder, target string, read func(io.Reader)) error {
	cmd := exec.Command("make", "--keep-going", "--no-print-directory", target, "JSON=-json")
	cmd.Dir = folder
	output, input := io.Pipe()
	cmd.Stdout, cmd.Stderr = input, input
	cmd.WaitDelay = time.Minute // A process that a test has left behind may hold the output open.
	ended := make(chan error, 1)
	go func() {
		ended <- cmd.Run()
		input.Close()
	}()
	read(output)
	return <-ended
}
