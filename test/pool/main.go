// Pool runs the tests of many folders side by side, and starts more of them while the processors are idle.
//
//	printf 'go test %s\n' ./test/e2e/setup ./test/e2e/wan | pool -jobs 2 -quiet ./test/e2e/wan
//
// Each line of the input is a command whose last word is its folder. The words are passed on without a shell. The commands
// start in that order, and all of them run even if one fails. `go test -p` cannot do this: a number that is safe for folders
// that compute leaves the machine idle beside folders that wait for timers.
package main

import (
	"bufio"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"time"
)

func main() {
	jobs := flag.Int("jobs", 1, "how many folders run at once on a busy machine")
	quiet := flag.String("quiet", "", "the folders that depend on punctual timers")
	flag.Parse()
	input, err := io.ReadAll(os.Stdin)
	var all []job
	for line := range strings.Lines(string(input)) {
		if words := strings.Fields(line); len(words) > 0 {
			all = append(all, job{words, slices.Contains(strings.Fields(*quiet), words[len(words)-1])})
		}
	}
	if err != nil || len(all) == 0 || *jobs < 1 {
		fmt.Fprintln(os.Stderr, "usage: pool [-jobs N] [-quiet 'FOLDER...'] <COMMANDS")
		os.Exit(2)
	}
	out := &output{to: os.Stdout}
	if !schedule(all, *jobs, newIdleMeter().read, out.run) {
		os.Exit(1)
	}
}

// output keeps the lines of concurrent commands whole, because each may be a JSON event.
type output struct {
	mu sync.Mutex
	to io.Writer
}

func (o *output) print(line string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	fmt.Fprintln(o.to, strings.TrimSuffix(line, "\n"))
}

// run reports whether a job has passed.
func (o *output) run(j job) bool {
	cmd := exec.Command(j.command[0], j.command[1:]...)
	r, w := io.Pipe()
	cmd.Stdout, cmd.Stderr = w, w
	cmd.WaitDelay = time.Minute // A process that a test has left behind may hold the output open.
	go func() { w.CloseWithError(cmd.Run()) }()
	for lines := bufio.NewReader(r); ; {
		line, err := lines.ReadString('\n')
		if line != "" {
			o.print(line)
		}
		if err == io.EOF {
			return true
		}
		if err != nil {
			o.print(fmt.Sprintf("%s: %v", j.command[len(j.command)-1], err))
			return false
		}
	}
}
