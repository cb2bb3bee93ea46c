package maillog

import (
	"slices"
	"strings"
	"time"
)

// w3cFile is the state of a log in the W3C extended format, whose "#Fields:" line names its columns. Exchange and IIS
// write such logs. Their versions and settings differ in the columns, so each column is found by its name.
type w3cFile struct {
	date      string // This is the day of the "#Date:" line, for logs without a column for the date.
	isSendLog bool   // The file is Exchange's SMTP send log, which has the same columns as the receive log.
	// readRow processes a line and reports whether it was understood. It is nil before the "#Fields:" line.
	readRow func(line string) bool
	cells   []string // This buffer is reused for the cells of each line.
}

// columnNames are the names in a "#Fields:" line.
type columnNames []string

// column is the position of a field in a row, or -1 if the log does not have the field.
type column int

// find returns the column with the given name.
func (c columnNames) find(name string) column { return column(slices.Index(c, name)) }

// hasAll reports whether the log has all the named columns.
func (c columnNames) hasAll(names ...string) bool {
	for _, name := range names {
		if c.find(name) < 0 {
			return false
		}
	}
	return true
}

// of returns the column's cell in a row. It returns "" if the log lacks the column or the row is too short.
func (c column) of(row []string) string {
	if c < 0 || int(c) >= len(row) {
		return ""
	}
	return row[c]
}

// readW3CDirective processes a line that begins with "#", and ignores directives that it does not know.
func (r *reader) readW3CDirective(line string) error {
	name, value, _ := strings.Cut(line, ": ")
	switch name {
	case "#Date":
		r.w3c.date, _ = cutWord(boundedCopy(value))
	case "#Log-type":
		r.w3c.isSendLog = strings.Contains(value, "SMTP Send")
	case "#Fields":
		return r.chooseRowReader(strings.FieldsFunc(value, func(c rune) bool { return c == ',' || c == ' ' }))
	}
	return nil
}

// chooseRowReader recognises the kind of log by its columns, and selects the parser for the following rows. It returns an
// error with advice for a mail log that lacks the facts for a replay. The rows of an unknown log count as not understood.
func (r *reader) chooseRowReader(names columnNames) error {
	switch {
	case names.hasAll("event-id", "source", "recipient-address", "message-id"):
		r.noteFormat("Exchange message tracking")
		r.w3c.readRow = r.tracking.rowReader(names)
	case names.hasAll("session-id", "remote-endpoint", "event", "data"):
		if r.w3c.isSendLog {
			return unusableLogError("this is Exchange's SMTP send log, which has no clients; name the folder SmtpReceive or MessageTracking")
		}
		r.noteFormat("Exchange SMTP receive")
		r.w3c.readRow = r.receive.rowReader(names)
	case names.hasAll("c-ip", "cs-method"):
		r.noteFormat("IIS SMTP")
		r.w3c.readRow = r.iis.rowReader(names)
	case names.hasAll("cs-method"):
		return unusableLogError("this IIS log has no clients; in the logging properties of the SMTP virtual server, " +
			"select Client IP Address, Method, URI Query and Protocol Status, and collect a new log")
	default:
		r.w3c.readRow = func(string) bool { return false }
	}
	return nil
}

// splitCSV splits a line of Exchange at its commas. The result is valid until the next line is split. Doubled quotes
// within a quoted cell stay doubled, since no field that is read here has any.
func (w *w3cFile) splitCSV(line string) []string {
	w.cells = w.cells[:0]
	for more := true; more; {
		var cell string
		if strings.HasPrefix(line, `"`) {
			end := closingQuote(line)
			cell = line[1:end]
			_, line, more = strings.Cut(line[end:], ",")
		} else {
			cell, line, more = strings.Cut(line, ",")
		}
		w.cells = append(w.cells, cell)
	}
	return w.cells
}

// closingQuote returns the position of the quote that ends the CSV cell at the beginning of s, or len(s) if it is missing.
func closingQuote(s string) int {
	for i := 1; i < len(s); i++ {
		if s[i] != '"' {
			continue
		}
		if !strings.HasPrefix(s[i:], `""`) {
			return i
		}
		i++ // A doubled quote belongs to the cell.
	}
	return len(s)
}

// splitAtSpaces splits a line of IIS, which writes "-" for an empty field. The result is valid until the next line is split.
func (w *w3cFile) splitAtSpaces(line string) []string {
	w.cells = w.cells[:0]
	for cell := range strings.SplitSeq(line, " ") {
		if cell == "-" {
			cell = ""
		}
		w.cells = append(w.cells, cell)
	}
	return w.cells
}

// parseW3CTime reads a time of Exchange or IIS, which both log in UTC. It returns zero if s is no such time.
func parseW3CTime(s string) time.Time {
	t, err := time.Parse(time.RFC3339, s)
	if err != nil {
		t, _ = time.Parse(time.DateTime, s)
	}
	return t
}

// parsePath splits the argument of MAIL or RCPT, such as "FROM:<a@example.com> SIZE=5", into the address and the
// parameters. The angle brackets may be missing. space is the character that the log writes for a space, which is "+" in IIS.
func parsePath(argument, space string) (address, parameters string) {
	_, path, _ := strings.Cut(argument, ":")
	path, bracketed := strings.CutPrefix(strings.TrimLeft(path, space), "<")
	end := space
	if bracketed {
		end = ">"
	}
	address, parameters, _ = strings.Cut(path, end)
	return boundedCopy(address), parameters
}
