package conventions

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// proven are the pages whose tables name what is in the code, and how many rows each has at least.
// The head of a column says what its backticks hold:
//
//	Shown by   `smtpd.TestDialogues`          a test, fuzz target or benchmark; the package by the end of its path
//	           `deliver.TestOnward/by-trace`  a case of it
//	           `smtpd/order.txt`              a file in the package's testdata
//	Where      `dsn.Report`                   a declaration
//	           `dsn.writer.choose`            a method of a type
var proven = map[string]int{
	"README.md":     5,
	"rfc-status.md": 150,
}

// Every row has a name in each of these columns, unless its State is "no".
func TestTablesNameWhatExists(t *testing.T) {
	atTop(t)
	tests := testSources(t)
	code := goFiles(t)
	for page, least := range proven {
		page = "docs/contributing/" + page
		rows := provenRows(t, page)
		if len(rows) < least {
			t.Errorf("%s has %d rows that name tests or code, not %d", page, len(rows), least)
		}
		for _, r := range rows {
			check := func(column string, find func(string) error) {
				names := quoted.FindAllStringSubmatch(r.cells[column], -1)
				if _, is := r.cells[column]; is && len(names) == 0 && !strings.HasPrefix(r.cells["State"], "no") {
					t.Errorf("%s:%d: nothing in column %q", page, r.line, column)
				}
				for _, n := range names {
					if err := find(n[1]); err != nil {
						t.Errorf("%s:%d: %v", page, r.line, err)
					}
				}
			}
			check("Shown by", tests.find)
			check("Where", code.declares)
		}
	}
}

// A renamed test must not leave a page without its evidence.
func TestPagesNameTestsThatExist(t *testing.T) {
	atTop(t)
	tests := testSources(t)
	for page, text := range pagesIn(t, "docs/contributing") {
		for _, name := range quoted.FindAllStringSubmatch(fence.ReplaceAllString(text, ""), -1) {
			if !testName.MatchString(name[1]) {
				continue
			}
			if err := tests.find(name[1]); err != nil {
				t.Errorf("%s: %v", page, err)
			}
		}
	}
}

type row struct {
	line  int
	cells map[string]string // by the head of the column
}

// provenRows are the rows of all tables of a page that have a column "Shown by" or "Where".
func provenRows(t *testing.T, page string) (rows []row) {
	t.Helper()
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	var head []string
	for i, line := range strings.Split(string(text), "\n") {
		if !strings.HasPrefix(line, "|") {
			head = nil
			continue
		}
		cells := strings.Split(strings.Trim(line, "|"), "|")
		for i := range cells {
			cells[i] = strings.TrimSpace(cells[i])
		}
		switch {
		case head == nil:
			head = cells
		case strings.HasPrefix(cells[0], "--") || !slices.Contains(head, "Shown by") && !slices.Contains(head, "Where"):
		case len(cells) != len(head):
			t.Errorf("%s:%d has %d cells, not %d", page, i+1, len(cells), len(head))
		default:
			r := row{i + 1, map[string]string{}}
			for i, name := range head {
				r.cells[name] = cells[i]
			}
			rows = append(rows, r)
		}
	}
	return rows
}

// Each kind of mistake is found; otherwise the tests above prove nothing.
func TestWrongNamesAreFound(t *testing.T) {
	atTop(t)
	tests := testSources(t)
	code := goFiles(t)
	for _, c := range []struct {
		find         func(string) error
		right, wrong []string
	}{
		{
			tests.find,
			[]string{"smtpd.TestDialogues", "smtpd/order.txt", "deliver.TestOnward/by-trace", "node/inbound/smtpd.FuzzConn"},
			[]string{
				"smtpd.TestNoSuch", "smtpd/no-such.txt", "deliver.TestOnward/no-such", "nowhere.TestDialogues",
				"tpd.TestDialogues", "TestDialogues", "smtpd.Dialogues",
			},
		},
		{
			code.declares,
			[]string{"dsn.Report", "dsn.writer.choose", "dsn.Kind", "dsn.Bound", "node/outbound/dsn.Report", "mail.StatusOK", "dsn.writer"},
			[]string{"dsn.NoSuch", "dsn.writer.nosuch", "nowhere.Report", "dsn.nosuch.choose", "Report"},
		},
	} {
		for _, name := range c.right {
			if err := c.find(name); err != nil {
				t.Error(err)
			}
		}
		for _, name := range c.wrong {
			if c.find(name) == nil {
				t.Errorf("%q counts as right", name)
			}
		}
	}
}

// declares says with an error that no package of that name declares it.
func (s sources) declares(name string) error {
	m := placeName.FindStringSubmatch(name)
	if m == nil {
		return fmt.Errorf("`%s` is neither PACKAGE.Name nor PACKAGE.Type.Method", name)
	}
	want := `(?m)^func (\([^)]*\) )?` + m[2] + `[(\[]|^(type|var|const) ` + m[2] + `\b|^\t` + m[2] + `\s+(=|[\w.\[\]*]+\s*=|[\w.]+$)`
	if m[3] != "" {
		want = `(?m)^func \(\w* ?\*?` + m[2] + `\) ` + m[3] + `\(`
	}
	declared := regexp.MustCompile(want)
	for folder, text := range s {
		if endsWith(folder, m[1]) && declared.MatchString(text) {
			return nil
		}
	}
	return fmt.Errorf("no `%s` is declared", name)
}

var (
	quoted    = regexp.MustCompile("`([^`]+)`")
	testName  = regexp.MustCompile(`^([a-z0-9/]+)\.((?:Test|Fuzz|Benchmark)\w+)(?:/(.+))?$`)
	fileName  = regexp.MustCompile(`^([a-z0-9/]+)/([\w.-]+\.(?:txt|eml|json))$`)
	placeName = regexp.MustCompile(`^([a-z0-9/]+)\.(\w+)(?:\.(\w+))?$`)
)

// sources has the text of all test files of each folder.
type sources map[string]string

func (s sources) find(name string) error {
	if m := testName.FindStringSubmatch(name); m != nil {
		for folder, text := range s {
			if !endsWith(folder, m[1]) || !strings.Contains(text, "func "+m[2]+"(") {
				continue
			}
			// A case is written out in the test, or is a file that the test reads.
			files, _ := filepath.Glob(filepath.Join(folder, "testdata", m[3]+".*"))
			if m[3] != "" && !strings.Contains(text, `"`+m[3]+`"`) && len(files) == 0 {
				return fmt.Errorf("%s.%s has no case %q", m[1], m[2], m[3])
			}
			return nil
		}
		return fmt.Errorf("no test `%s`", name)
	}
	if m := fileName.FindStringSubmatch(name); m != nil {
		for folder := range s {
			if !endsWith(folder, m[1]) {
				continue
			}
			if _, err := os.Stat(filepath.Join(folder, "testdata", m[2])); err == nil {
				return nil
			}
		}
		return fmt.Errorf("no file `%s` in a testdata folder", name)
	}
	return fmt.Errorf("`%s` is neither PACKAGE.TestName nor PACKAGE/file", name)
}

func endsWith(folder, tail string) bool { return folder == tail || strings.HasSuffix(folder, "/"+tail) }

func testSources(t *testing.T) sources {
	t.Helper()
	s := make(sources)
	err := filepath.WalkDir(".", func(p string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && (p == "bin" || p == "data" || p == ".git"):
			return fs.SkipDir
		case d.IsDir() || !strings.HasSuffix(p, "_test.go"):
			return nil
		}
		b, err := os.ReadFile(p)
		folder := filepath.ToSlash(filepath.Dir(p))
		s[folder] += string(b)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// goFiles has the text of all files of each folder that are no tests.
func goFiles(t *testing.T) sources {
	t.Helper()
	s := make(sources)
	for _, root := range []string{"node", "store", "routing", "linkstate"} {
		err := filepath.WalkDir(root, func(p string, d fs.DirEntry, err error) error {
			if err != nil || d.IsDir() || !strings.HasSuffix(p, ".go") || strings.HasSuffix(p, "_test.go") {
				return err
			}
			b, err := os.ReadFile(p)
			s[filepath.ToSlash(filepath.Dir(p))] += string(b)
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return s
}

// goSources is the text of all that is compiled into the nodes.
func goSources(t *testing.T) string {
	t.Helper()
	var b strings.Builder
	err := filepath.WalkDir("node", func(p string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || !strings.HasSuffix(p, ".go") || strings.HasSuffix(p, "_test.go") || strings.HasPrefix(p, "node/outbound/dsn") {
			return err
		}
		text, err := os.ReadFile(p)
		b.Write(text)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return b.String()
}
