// Verdict runs the tests of `make test` and `make test-all`, and sums them up.
//
//	verdict -short           the tests that need only Go, at a small size
//	verdict core slice-2     these parts of test/parts.txt
//	verdict                  each part that has not passed yet
//
// The parts run one after the other, even if one of them fails. The run ends by listing the time of each part,
// the skipped tests, and each failure with the command that repeats it.
//
// The program uses only the standard library, so it still runs when the product does not compile.
package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"
)

func main() {
	passed, err := run(os.Stdout, os.Args[1:])
	if err != nil {
		fmt.Fprintln(os.Stderr, "verdict:", err)
		os.Exit(2)
	}
	if !passed {
		os.Exit(1)
	}
}

// run works in the project's top folder, and reports whether all tests have passed.
func run(out io.Writer, arguments []string) (bool, error) {
	c, err := parseChoice(arguments)
	if err != nil {
		return false, err
	}
	parts, err := c.parts()
	if err != nil {
		return false, err
	}
	if c.resumes() {
		if err := beginStamps(); err != nil {
			return false, err
		}
	}
	var s summary
	for _, p := range parts {
		if stamp := readStamp(p.name); stamp != "" && c.resumes() {
			s.earlier = append(s.earlier, p.name+": "+stamp)
			continue
		}
		stamp := newStamp() // The checkout may change while the part runs.
		switch passed := runPart(out, p, c, &s); {
		case passed && c.wholeParts():
			err = errors.Join(err, writeStamp(p.name, stamp))
		case !passed && !c.short:
			err = errors.Join(err, removeStamp(p.name))
		}
	}
	if c.wholeParts() {
		err = errors.Join(err, endStamps(out))
	} else if s.passed+len(s.failures) == 0 && slices.ContainsFunc(parts, part.hasTests) {
		err = errors.Join(err, errors.New("no test ran; check ONLY, RUN and ARGS, and the skipped tests above"))
	}
	s.print(out)
	return len(s.failures) == 0, err
}

// runPart builds what a part needs, and then runs all its commands.
func runPart(out io.Writer, p part, c choice, s *summary) (passed bool) {
	fmt.Fprintf(out, "==> %s\n", p.name)
	began, busy := time.Now(), machineCPU()
	failures, passes := len(s.failures), s.passed
	r := newReader(out, c, p.name, s)
	if len(p.needs) > 0 {
		// With two jobs the compiler works while dpkg, which uses only one core, installs the peers.
		r.follow(exec.Command("make", append([]string{"--no-print-directory", "--jobs=2"}, p.needs...)...))
	}
	built := time.Since(began)
	if len(s.failures) == failures {
		for _, command := range p.commands {
			r.follow(c.goTest(p, command))
		}
	}
	if c.wholeParts() && p.hasTests() && s.passed == passes && len(s.failures) == failures {
		fmt.Fprintf(out, "%s ran no test; check GOFLAGS, and the skipped tests below\n", p.name)
		r.fail("", "")
	}
	s.ran = append(s.ran, partTime{p.name, time.Since(began), built, machineCPU() - busy, r.times})
	return len(s.failures) == failures
}

// parseChoice reads the flags into which the Makefile turns its variables.
func parseChoice(arguments []string) (choice, error) {
	var c choice
	flags := flag.NewFlagSet("verdict", flag.ContinueOnError)
	flags.BoolVar(&c.short, "short", false, "run the tests of `make test`")
	flags.StringVar(&c.sandbox, "sandbox", "", "the program of test/sandbox, which then starts the tests")
	only := flags.String("only", "", "run only these folders, such as './node/queue ./store/...'")
	flags.StringVar(&c.test, "run", "", "run only the test with this name")
	flags.StringVar(&c.count, "count", "", "run each test so many times")
	more := flags.String("args", "", "more flags for go test")
	err := flags.Parse(arguments)
	c.names, c.only, c.flags = flags.Args(), strings.Fields(*only), strings.Fields(*more)
	return c, err
}
