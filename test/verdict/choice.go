package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
)

// choice is what the caller has asked for.
type choice struct {
	short   bool
	sandbox string
	names   []string // are those of parts.
	only    []string
	test    string
	count   string
	flags   []string
}

// wholeParts reports whether parts run as the table has them, so that a pass counts for `make test-all`.
func (c choice) wholeParts() bool {
	return !c.short && !c.narrows() && c.count == "" && len(c.flags) == 0 && !drawsOtherCases()
}

func (c choice) narrows() bool { return len(c.only) > 0 || c.test != "" }

func (c choice) resumes() bool { return c.wholeParts() && len(c.names) == 0 }

// parts returns the chosen parts, with only the chosen folders and the commands that can run the chosen test.
func (c choice) parts() ([]part, error) {
	parts, err := c.named()
	if err != nil || !c.narrows() {
		return parts, err
	}
	if len(c.only) == 0 {
		return nil, fmt.Errorf("name the folder of %s too, as in ONLY=./node/queue", c.test)
	}
	var narrowed []part
	for _, p := range parts {
		var kept []command
		for _, command := range p.commands {
			command.folders = command.within(c.only)
			top, _, _ := strings.Cut(c.test, "/")
			if len(command.folders) > 0 && (top == "" || command.selects(top)) {
				kept = append(kept, command)
			}
		}
		if len(kept) > 0 {
			narrowed = append(narrowed, part{p.name, p.needs, kept})
		}
	}
	if len(narrowed) == 0 {
		return nil, fmt.Errorf("no chosen part has %s; see %s", strings.Join(append(c.only, c.test), " "), tableFile)
	}
	return narrowed, nil
}

func (c choice) named() ([]part, error) {
	if c.short {
		if len(c.names) > 0 {
			return nil, errors.New("`make test` has no parts; give PART to `make test-all`")
		}
		// Many packages wait for sockets, so two cores are busy only with four at once.
		// The stories take longest, so their folder starts first.
		all := command{folders: []string{"./test/...", "./..."}, flags: []string{fmt.Sprint("-p=", max(4, runtime.NumCPU()))}}
		return []part{{name: "make test", commands: []command{all}}}, nil
	}
	table, err := readTable()
	if err != nil {
		return nil, err
	}
	if len(c.names) == 0 {
		// Somebody who works on a folder wants its usual tests, and not the long runs that have it too.
		return slices.DeleteFunc(table, func(p part) bool { return c.narrows() && !p.inCI() }), nil
	}
	var known []string
	for _, p := range table {
		known = append(known, p.name)
	}
	var parts []part
	for _, name := range c.names {
		i := slices.Index(known, name)
		if i < 0 {
			return nil, fmt.Errorf("there is no part %q; %s has %s", name, tableFile, strings.Join(known, ", "))
		}
		parts = append(parts, table[i])
	}
	return parts, nil
}

// goTest makes the process for a command. Of two values for one flag or variable, the later one counts.
func (c choice) goTest(p part, command command) *exec.Cmd {
	// `make lint` vets everything. The vet of `go test` would analyze all dependencies a second time.
	args := append([]string{"test", "-json", "-vet=off"}, command.folders...)
	var env []string
	if c.short || p.inCI() {
		args = append(args, "-timeout=40m")
		env = append(env, "RAPID_SEED=1") // One commit, one verdict. The long runs draw new cases.
	} else {
		args = append(args, "-timeout=0")
	}
	if c.short {
		args = append(args, "-short")
	} else {
		args = append(args, "-tags=integration", "-short=false") // GOFLAGS may have -short.
	}
	if !c.mayUseCache() {
		args = append(args, "-count=1")
	}
	if c.sandbox != "" {
		args = append(args, "-exec='"+c.sandbox+"'")
	}
	args = append(args, command.flags...)
	if c.test != "" {
		args = append(args, "-run=^"+c.test+"$")
	}
	if c.count != "" {
		args = append(args, "-count="+c.count)
	}
	cmd := exec.Command("go", append(args, c.flags...)...)
	cmd.Env = slices.Concat(env, os.Environ(), command.env)
	return cmd
}

// mayUseCache is false wherever the cache of `go test` would miss a change. It does not know the programs that end-to-end tests
// start, or the variables of the property tests, which are read before the tests begin. A single test may rely on others in its
// package to read the files that its child processes use.
func (c choice) mayUseCache() bool {
	return c.short && c.sandbox == "" && c.test == "" && len(c.flags) == 0 && !drawsOtherCases()
}

func drawsOtherCases() bool {
	return slices.ContainsFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "RAPID_") })
}

// repeat is the command that runs a part, one of its folders, or one test of that folder again. Empty names stand for all.
func (c choice) repeat(partName, folder, test string) string {
	words := []string{"make test-all PART=" + partName}
	if c.short {
		words = []string{"make test"}
	}
	if c.sandbox != "" {
		words = append(words, "SANDBOX=yes")
	}
	if folder != "" {
		words = append(words, "ONLY="+folder)
	}
	if test != "" {
		words = append(words, "RUN="+test)
	}
	if len(c.flags) > 0 {
		words = append(words, "ARGS='"+strings.Join(c.flags, " ")+"'")
	}
	return strings.Join(words, " ")
}
