package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os/exec"
	"slices"
	"strings"
	"time"
)

// event is one line of `go test -json`, which `go doc cmd/test2json` describes.
type event struct {
	Action, Package, Test, Output string
	Elapsed                       float64 // seconds
}

// reader follows the output of one part. It prints what `go test` would print without -json, and notes the results.
type reader struct {
	out      io.Writer
	choice   choice
	part     string
	summary  *summary
	verbose  bool
	packages map[string]*packageRun
	times    []packageTime
}

// packageRun is a package whose tests have not ended yet.
type packageRun struct {
	// output has the lines of the tests that are running, subtests included, by the name of the top-level test.
	// The lines of the package itself have the empty name.
	output map[string][]event
	failed []string
}

func newReader(out io.Writer, c choice, part string, s *summary) *reader {
	return &reader{out: out, choice: c, part: part, summary: s, verbose: slices.Contains(c.flags, "-v"), packages: map[string]*packageRun{}}
}

// follow runs a command to its end. A failure that no test explains, such as a missing tool, counts for the whole part.
func (r *reader) follow(cmd *exec.Cmd) {
	earlier := len(r.summary.failures)
	output, input := io.Pipe()
	cmd.Stdout, cmd.Stderr = input, input
	cmd.WaitDelay = time.Minute // A process that a test has left behind may hold the output open.
	ended := make(chan error, 1)
	go func() {
		ended <- cmd.Run()
		input.Close()
	}()
	r.read(output)
	for _, name := range slices.Sorted(maps.Keys(r.packages)) {
		r.endPackage(name, true)
	}
	if err := <-ended; err != nil && len(r.summary.failures) == earlier {
		fmt.Fprintf(r.out, "%s: %v\n", strings.Join(cmd.Args, " "), err)
		r.fail("", "")
	}
}

func (r *reader) fail(folder, test string) {
	r.summary.failures = append(r.summary.failures, r.choice.repeat(r.part, folder, test))
}

func (r *reader) read(input io.Reader) {
	lines := bufio.NewReader(input)
	for {
		line, err := lines.ReadString('\n')
		var e event
		switch {
		case json.Unmarshal([]byte(line), &e) != nil || e.Action == "":
			fmt.Fprint(r.out, line)
		case e.Package == "": // The compiler speaks.
			fmt.Fprint(r.out, e.Output)
		default:
			r.take(e)
		}
		if err != nil {
			return
		}
	}
}

func (r *reader) take(e event) {
	p := r.packages[e.Package]
	if p == nil {
		p = &packageRun{output: map[string][]event{}}
		r.packages[e.Package] = p
	}
	top, _, isSubtest := strings.Cut(e.Test, "/")
	if e.Action == "output" {
		if r.verbose {
			fmt.Fprint(r.out, e.Output)
		}
		p.output[top] = append(p.output[top], e)
		return
	}
	if !slices.Contains([]string{"pass", "fail", "skip"}, e.Action) {
		return
	}
	if e.Test == "" {
		r.times = append(r.times, packageTime{folderOf(e.Package), time.Duration(e.Elapsed * float64(time.Second))})
		r.endPackage(e.Package, e.Action == "fail")
		return
	}
	switch {
	case e.Action == "skip":
		r.summary.skip(folderOf(e.Package), e.Test, reasonToSkip(p.output[top], e.Test))
	case isSubtest && e.Action == "pass":
		p.output[top] = slices.DeleteFunc(p.output[top], func(line event) bool { return line.Test == e.Test })
	case e.Action == "pass":
		r.summary.passed++
	case !isSubtest:
		r.print(p.output[top])
		p.failed = append(p.failed, top)
	}
	if !isSubtest {
		delete(p.output, top)
	}
}

func (r *reader) endPackage(name string, failed bool) {
	p := r.packages[name]
	delete(r.packages, name)
	own := p.output[""]
	delete(p.output, "")
	if !failed {
		r.print(slices.DeleteFunc(own, func(line event) bool { return !strings.HasPrefix(line.Output, "ok ") }))
		return
	}
	// A timeout or a crash leaves tests without a result, and the output of one of them has the cause.
	unfinished := slices.Sorted(maps.Keys(p.output))
	for _, test := range unfinished {
		r.print(p.output[test])
	}
	r.print(own)
	for _, test := range p.failed {
		r.fail(folderOf(name), test)
	}
	if len(p.failed) == 0 || len(unfinished) > 0 {
		r.fail(folderOf(name), "")
	}
}

func (r *reader) print(lines []event) {
	for _, line := range lines {
		if !r.verbose && !strings.HasPrefix(line.Output, "=== ") {
			fmt.Fprint(r.out, line.Output)
		}
	}
}

// reasonToSkip is the last message of a test, without the place in the source.
func reasonToSkip(lines []event, test string) string {
	for _, line := range slices.Backward(lines) {
		place, text, _ := strings.Cut(strings.TrimSpace(line.Output), ": ")
		if line.Test == test && strings.Contains(place, ".go:") && text != "" {
			return text
		}
	}
	return "the test gives no reason"
}

// folderOf names a package as the go command takes it in the project's top folder.
func folderOf(importPath string) string {
	return strings.Replace(importPath, "github.com/postroad/postroad", ".", 1)
}
