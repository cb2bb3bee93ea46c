package main

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const pipedFile = "testdata/piped.txt"

// pipedOutput is everything that a command line may write to a pipe.
type pipedOutput struct {
	command  string
	headings []string
	lines    []*regexp.Regexp
}

// readPiped parses pipedFile, which describes its own format.
func readPiped(t *testing.T) (tables []*pipedOutput, others []string) {
	text, err := os.ReadFile(pipedFile)
	if err != nil {
		t.Fatal(err)
	}
	var current *pipedOutput
	for line := range strings.Lines(string(text)) {
		word, rest, _ := strings.Cut(strings.TrimSuffix(line, "\n"), " ")
		switch word {
		case "", "#", "columns":
		case "$":
			current = &pipedOutput{command: rest}
			tables = append(tables, current)
		case "table":
			current.headings = append(current.headings, rest)
		case "line":
			current.lines = append(current.lines, regexp.MustCompile("^(?:"+rest+")$"))
		case "other":
			others = append(others, strings.Split(rest, ", ")...)
		default:
			t.Fatalf("%s: cannot read %q", pipedFile, line)
		}
	}
	return tables, others
}

var betweenColumns = regexp.MustCompile(`  +`)

// isRow reports whether a line has a gap before each column of a heading.
func isRow(line, heading string) bool {
	runes := []rune(line)
	for _, gap := range betweenColumns.FindAllStringIndex(heading, -1) {
		if start := gap[1]; start > len(runes) || string(runes[start-2:start]) != "  " {
			return false
		}
	}
	return heading != ""
}

// unexpected returns the lines that are neither a heading, a row nor a listed line. It marks the headings that it finds.
func (p *pipedOutput) unexpected(stdout string, headings []*regexp.Regexp, seen []bool) (found []string) {
	heading := ""
	for line := range strings.Lines(stdout) {
		line = strings.TrimSuffix(line, "\n")
		columns := betweenColumns.ReplaceAllString(line, ", ")
		i := slices.IndexFunc(headings, func(h *regexp.Regexp) bool { return h.MatchString(columns) })
		switch {
		case i >= 0:
			heading = line
			seen[i] = true
		case line == "" && heading != "" && len(headings) > 1:
			heading = ""
		case isRow(line, heading):
		case !slices.ContainsFunc(p.lines, func(l *regexp.Regexp) bool { return l.MatchString(line) }):
			found = append(found, line)
		}
	}
	return found
}

func (p *pipedOutput) check(t *testing.T, node *randomNode, fixedNode, format string) {
	const seeds = 20
	var headings []*regexp.Regexp
	for _, h := range p.headings {
		columns, wide, _ := strings.Cut(h, " + ")
		if format == "wide" && wide != "" {
			columns += ", " + wide
		}
		headings = append(headings, regexp.MustCompile("^"+columns+"$"))
	}
	seen := make([]bool, len(headings))
	for seed := range int64(seeds + 1) {
		node.seed.Store(seed)
		args := append(strings.Fields(p.command), "-o", format)
		if seed == seeds { // some faults depend on words that no random answer has
			args = append(args, "--endpoint", fixedNode)
		}
		code, stdout, stderr := run(t, "", args...)
		if code == exitUsage {
			t.Fatal(stderr)
		}
		for _, line := range p.unexpected(stdout, headings, seen) {
			t.Errorf("-o %s, seed %d: a script does not expect the line %q", format, seed, line)
		}
	}
	if i := slices.Index(seen, false); i >= 0 {
		t.Errorf("-o %s never printed the heading %s", format, headings[i])
	}
}

// Scripts read tables with awk and wc. A new summary or hint belongs in [printer.printSummary].
func TestPipedTablesKeepTheirColumnsAndGainNoLines(t *testing.T) {
	tables, _ := readPiped(t)
	w := newWorkstation(t)
	node := &randomNode{}
	fixedNode := (&fakeNode{name: "paris-1"}).serve(t)
	w.expect(w.context("ada", 0, node.serve(t)), "context import - --ca-dir "+w.caDir, 0, "added")
	for _, p := range tables {
		t.Run(p.command, func(t *testing.T) {
			p.check(t, node, fixedNode, "table")
			p.check(t, node, fixedNode, "wide")
		})
	}
}

func TestEveryCommandDeclaresItsPipedOutput(t *testing.T) {
	tables, declared := readPiped(t)
	root := newRoot()
	for _, p := range tables {
		cmd, _, _ := root.Find(strings.Fields(p.command))
		declared = append(declared, pathOf(cmd))
	}
	for _, cmd := range below(root) {
		if !strings.HasSuffix(cmd.Use, " VERB") && !slices.Contains(declared, pathOf(cmd)) {
			t.Errorf("add %q to %s, with its columns if it prints a table", pathOf(cmd), pipedFile)
		}
	}
}

// An old command may gain a table, or print one only with a flag.
func TestEveryTableInTheSourceIsDeclared(t *testing.T) {
	read := func(path string) string {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		return strings.ReplaceAll(string(text), `\`, "")
	}
	declared := read(pipedFile)
	newTable := regexp.MustCompile(`NewTable\(("[^"]+"(?:,\s+"[^"]+")*)\)`)
	for _, folder := range []string{".", "../../node/admin/view", "../../migration/replay"} {
		files, err := filepath.Glob(folder + "/*.go")
		if len(files) == 0 {
			t.Fatalf("no source in %s: %v", folder, err)
		}
		for _, file := range files {
			for _, call := range newTable.FindAllStringSubmatch(read(file), -1) {
				columns := strings.Join(strings.Fields(strings.ReplaceAll(call[1], `"`, "")), " ")
				if !strings.HasSuffix(file, "_test.go") && !strings.Contains(declared, columns) {
					t.Errorf("%s: the table %s is not in %s", file, columns, pipedFile)
				}
			}
		}
	}
}
