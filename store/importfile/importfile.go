package importfile

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/postroad/postroad/internal/lazyregexp"
	"github.com/postroad/postroad/store/people"
)

// The formats.
const (
	CSV     = "csv"
	LDIF    = "ldif"
	Aliases = "aliases"
	Virtual = "virtual"
)

// Options are what a file cannot say itself. All may be empty.
type Options struct {
	Format   string
	Encoding string
	Columns  []string // "FIELD=HEADER", or "FIELD=ATTRIBUTE"
	Domain   string   // of names without one in aliases and virtual
	Group    string   // whose members the rows of a table are
}

// File is what was understood of one.
type File struct {
	Format   string `json:"format"`
	Layout   string `json:"layout"` // for people: separator and header, or the domain
	Encoding string `json:"encoding"`
	people.Contents
}

// ErrNoDomain says that a file needs [Options.Domain].
var ErrNoDomain = errors.New("has names without a domain; say which with --domain")

// Read reads a file. An error means that nothing of it can be used.
func Read(data []byte, opt Options) (*File, error) {
	headers, err := people.NewHeaders(opt.Columns)
	if err != nil {
		return nil, fmt.Errorf("--column: %w", err)
	}
	f := &File{Format: strings.ToLower(opt.Format)}
	text, err := f.decode(data, opt.Encoding)
	if err != nil {
		return nil, err
	}
	if strings.TrimSpace(text) == "" {
		return nil, errors.New("is empty; export it again")
	}
	head := findHeader(text, headers)
	if f.Format == "" {
		f.Format = recognise(text, head)
	}
	switch postfix := f.Format == Aliases || f.Format == Virtual; {
	case f.Format == CSV:
		err = f.readTable(text, head, headers, opt.Group)
	case f.Format != LDIF && !postfix:
		err = fmt.Errorf("--format %s: must be one of %s, %s, %s, %s", opt.Format, CSV, LDIF, Aliases, Virtual)
	case opt.Group != "":
		err = fmt.Errorf("has the format %s, and --group is for tables; leave it out", f.Format)
	case !postfix:
		err = f.readLDIF(text, opt.Columns)
	case len(opt.Columns) > 0:
		err = fmt.Errorf("has the format %s, which has no columns; leave --column out", f.Format)
	default:
		err = f.readPostfix(text, opt.Domain)
	}
	if err != nil {
		return nil, err
	}
	// Lists are never null in JSON.
	f.Columns = append([]people.Column{}, f.Columns...)
	f.Warnings = append([]string{}, f.Warnings...)
	return f, nil
}

// sample is how many lines are looked at for the format and the header.
const sample = 50

var (
	ldifLine    = lazyregexp.New(`(?i)^dn:(:|.*=)`)
	aliasesLine = lazyregexp.New(`^("[^"]+"|[^\s,;:"{\[<]+)\s*:`)
	// Two columns of names and addresses are not to pass for it.
	virtualLine = lazyregexp.New(`^([^\s,;"]*@[^\s,;"]+|[a-z0-9._+-]+)(\s+|$)(([^\s,;"]*@[^\s,;"]+|[a-z0-9._+-]+)([\s,]+|$))+(#.*)?$`)
)

// recognise goes by most lines, so that a bad one costs only itself.
func recognise(text string, head header) string {
	var lines, aliases, virtual int
	for _, line := range logicalLines(text) {
		switch {
		case ldifLine().MatchString(line):
			return LDIF
		case strings.HasPrefix(line, "kind:"): // objects for apply
			return CSV
		case aliasesLine().MatchString(line) && !strings.HasPrefix(strings.ToLower(line), "smtp:"):
			aliases++
		case virtualLine().MatchString(line) && strings.Contains(text, "@"):
			virtual++
		}
		if lines++; lines == sample {
			break
		}
	}
	tabbedHeader := head.known != 0 && !head.comment && head.separator == '\t'
	switch {
	case head.known > 1 && !head.comment:
	case 2*aliases > lines:
		return Aliases
	case 2*virtual > lines && !tabbedHeader:
		return Virtual
	}
	return CSV
}

func place(line int) string { return "line " + strconv.Itoa(line) }
