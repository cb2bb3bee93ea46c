package importfile

import (
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"iter"
	"slices"
	"strings"

	"github.com/postroad/postroad/internal/lazyregexp"
	"github.com/postroad/postroad/store/people"
)

type row struct {
	line    int
	cells   []string // nil: its quotes do not match
	comment bool     // it begins with "#"
}

// rows gives those that are not empty. After a quote that is not closed it goes on with the next
// line, which a CSV reader would have taken for a part of the value.
func rows(text string, separator rune) iter.Seq[row] {
	open := func(text string) *csv.Reader {
		r := csv.NewReader(strings.NewReader(text))
		r.Comma = separator
		r.FieldsPerRecord = -1
		r.TrimLeadingSpace = separator != '\t'
		return r
	}
	return func(yield func(row) bool) {
		for r, rest, line := open(text), text, 1; ; {
			from := r.InputOffset()
			cells, err := r.Read()
			if errors.Is(err, io.EOF) {
				return
			}
			read := rest[:r.InputOffset()-from]
			raw := strings.TrimLeft(read, "\n")
			empty := len(read) - len(raw)
			if err != nil {
				raw, _, _ = strings.Cut(raw, "\n")
				read = read[:empty+len(raw)]
				cells = nil
				r = open(rest[len(read):])
				if errors.Is(err, csv.ErrBareQuote) && strings.Count(raw, `"`)%2 == 0 { // Robert "Bob" Smith
					lazy := open(raw)
					lazy.LazyQuotes = true
					cells, _ = lazy.Read()
				}
			}
			if (cells == nil || filled(cells) > 0) && !yield(row{line + empty, cells, strings.HasPrefix(raw, "#")}) {
				return
			}
			rest = rest[len(read):]
			line = line + strings.Count(read, "\n")
		}
	}
}

// filled counts the cells that have more than a line drawn through the table.
func filled(cells []string) (n int) {
	for _, c := range cells {
		if strings.Trim(strings.TrimSpace(c), "-=`") != "" {
			n++
		}
	}
	return n
}

func hasAddress(cell string) bool { return strings.Contains(cell, "@") }

type header struct {
	row
	separator rune
	known     int // names of columns; 0: there is no header
}

// separatorLine is how Excel is told.
var separatorLine = lazyregexp.New(`(?i)^"?sep=([\t!#-~])`)

// findHeader takes the row and the separator that give the most names of columns.
func findHeader(text string, headers *people.Headers) (best header) {
	separators := ",;\t|"
	if m := separatorLine().FindStringSubmatch(text); m != nil {
		separators = m[1]
	}
	for _, separator := range separators {
		seen := 0
		for r := range rows(text, separator) {
			if seen++; seen > sample {
				break
			}
			if r.cells == nil || slices.ContainsFunc(r.cells, hasAddress) || strings.Contains(strings.TrimRight(r.cells[0], ": "), ":") {
				continue
			}
			known := headers.Known(r.cells)
			tied := known > 0 && known == best.known
			splitsFiner := r.line == best.line && len(r.cells) > len(best.cells)
			replacesComment := best.comment && !r.comment
			winsTie := tied && (splitsFiner || replacesComment)
			if known > best.known || winsTie {
				best = header{r, separator, known}
			}
		}
	}
	return best
}

// isAddressList says whether most lines are one address and nothing else.
func isAddressList(text string) bool {
	votes := 0
	for _, line := range logicalLines(text) {
		if strings.Count(line, "@") == 1 && !strings.ContainsAny(line, ",;|\t{") {
			votes++
		} else {
			votes--
		}
	}
	return votes > 0
}

func (f *File) readTable(text string, head header, headers *people.Headers, group string) (err error) {
	f.Layout = fmt.Sprintf("separated by %q, header in line %d", string(head.separator), head.line)
	if head.known == 0 {
		if !isAddressList(text) {
			return errors.New(
				`is no LDIF, aliases or virtual, and has no header that is known; ` +
					`write one such as "name,email" above the rows, or use --column address=HEADER or --format`)
		}
		head = header{row: row{cells: []string{"address"}}, separator: '\t'}
		f.Layout = "one address a line"
	}
	var body []people.Row
	for r := range rows(text, head.separator) {
		next := people.Row{Place: place(r.line)}
		switch {
		case r.line < head.line && !r.comment && filled(r.cells) >= filled(head.cells) && slices.ContainsFunc(r.cells, hasAddress):
			next.Problem = "is above the header; move it below"
		case r.line < head.line, slices.Equal(r.cells, head.cells), r.comment && (filled(r.cells) < 2 || !slices.ContainsFunc(r.cells, hasAddress)):
			continue
		case r.comment:
			next.Problem = `begins with "#"; put quotes around the first cell if it is no comment`
		case r.cells == nil:
			next.Problem = `has a quote that is not closed, or text behind a closing one; write "" for a quote within a value`
		default:
			next.Cells = r.cells
		}
		body = append(body, next)
	}
	f.Contents, err = headers.Table(head.cells, body, group)
	return err
}
