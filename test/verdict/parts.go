package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

const tableFile = "test/parts.txt"

// part is an entry of the table, whose first lines describe the format.
type part struct {
	name     string
	needs    []string // are arguments for make.
	commands []command
}

// command is one call of `go test`.
type command struct {
	env, folders, flags []string
}

// inCI reports whether .ci/run can choose the part. The other parts are the long runs.
func (p part) inCI() bool { return p.name == "core" || strings.HasPrefix(p.name, "slice-") }

// hasTests is false for a part whose make targets do the checking.
func (p part) hasTests() bool { return len(p.commands) > 0 }

var (
	partLine = regexp.MustCompile(`^([a-z0-9-]+):(.*)$`)
	variable = regexp.MustCompile(`^[A-Z_]+=`)
)

func readTable() ([]part, error) {
	text, err := os.ReadFile(tableFile)
	if err != nil {
		return nil, err
	}
	top, err := os.Getwd()
	if err != nil {
		return nil, err
	}
	return parseTable(string(text), top)
}

// parseTable puts top in the place of $PWD.
func parseTable(text, top string) ([]part, error) {
	var parts []part
	continued := false
	for i, line := range strings.Split(text, "\n") {
		words := strings.Fields(line)
		if len(words) == 0 || strings.HasPrefix(words[0], "#") {
			continue
		}
		fail := func(format string, a ...any) error {
			return fmt.Errorf("%s:%d: %s", tableFile, i+1, fmt.Sprintf(format, a...))
		}
		if head := partLine.FindStringSubmatch(line); head != nil {
			if slices.ContainsFunc(parts, func(p part) bool { return p.name == head[1] }) {
				return nil, fail("there is already a part %s", head[1])
			}
			if continued {
				return nil, fail(`the command before this line ends with \`)
			}
			parts = append(parts, part{name: head[1], needs: strings.Fields(head[2])})
			continue
		}
		if len(parts) == 0 || strings.HasPrefix(line, words[0]) {
			return nil, fail("begin a part with \"NAME:\", and indent its commands")
		}
		p := &parts[len(parts)-1]
		if !continued {
			p.commands = append(p.commands, command{})
		}
		continued = words[len(words)-1] == `\`
		if continued {
			words = words[:len(words)-1]
		}
		c := &p.commands[len(p.commands)-1]
		for _, word := range words {
			if err := c.add(strings.ReplaceAll(word, "$PWD", top)); err != nil {
				return nil, fail("%v", err)
			}
		}
		if !continued && len(c.folders) == 0 {
			return nil, fail("the command names no folder; a \\ at the end of a line continues it")
		}
	}
	if continued {
		return nil, fmt.Errorf(`%s: the last command ends with \`, tableFile)
	}
	return parts, nil
}

func (c *command) add(word string) error {
	name, value, _ := strings.Cut(word, "=")
	if name == "-run" || name == "-skip" {
		if _, err := regexp.Compile(value); err != nil {
			return err
		}
	}
	switch {
	case strings.HasPrefix(word, "./"):
		c.folders = append(c.folders, word)
	case strings.HasPrefix(word, "-"):
		c.flags = append(c.flags, word)
	case variable.MatchString(word):
		c.env = append(c.env, word)
	default:
		return fmt.Errorf("%q is none of ./FOLDER, -FLAG=VALUE and VARIABLE=VALUE", word)
	}
	return nil
}

// selects reports whether -run and -skip let the command run a top-level test.
func (c command) selects(test string) bool {
	for _, word := range c.flags {
		name, pattern, _ := strings.Cut(word, "=")
		if name != "-run" && name != "-skip" {
			continue
		}
		if regexp.MustCompile(pattern).MatchString(test) != (name == "-run") {
			return false
		}
	}
	return true
}

// within returns the folders that are both in the command and in one of the given patterns.
func (c command) within(patterns []string) []string {
	var both []string
	for _, own := range c.folders {
		for _, pattern := range patterns {
			pattern = "./" + filepath.Clean(pattern)
			if covers(own, pattern) {
				both = append(both, pattern)
			} else if covers(pattern, own) {
				both = append(both, own)
			}
		}
	}
	return both
}

// covers reports whether a folder, or a pattern such as ./node/..., includes all of another.
func covers(outer, inner string) bool {
	tree, isTree := strings.CutSuffix(outer, "...")
	return outer == inner || isTree && strings.HasPrefix(inner+"/", tree)
}
