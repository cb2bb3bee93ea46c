package maillog

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"
)

// Summary describes the logs that were read, apart from their messages.
type Summary struct {
	Files int `json:"files"`
	// Lines counts all lines, or the events of Postroad's tracking.
	Lines int64 `json:"lines"`
	// Formats names the kinds of logs that were found.
	Formats []string `json:"formats"`
	// OtherPrograms counts the lines in a system log that Postfix has not written.
	OtherPrograms int64 `json:"lines_of_other_programs"`
	NotUnderstood int64 `json:"lines_not_understood"`
	// Examples are the first lines that were not understood.
	Examples []Line `json:"examples_not_understood"`
	// LeftOut counts the messages that cannot be replayed, by the reason.
	LeftOut map[string]int64 `json:"messages_left_out"`
	// Gaps says which files or nodes could not be read to their end.
	Gaps []string `json:"gaps"`
	// WindowsClients are sorted by their addresses.
	WindowsClients []WindowsClient `json:"windows_clients,omitempty"`
	// Clients come from the IIS logs that have no senders and recipients. The busiest client is the first.
	Clients []ClientCount `json:"clients_without_recipients,omitempty"`
}

// Line is a line of a log.
type Line struct {
	File string `json:"file"`
	Line int    `json:"line"`
	Text string `json:"text"`
}

// These reasons for leaving a message out are the keys of [Summary.LeftOut].
const (
	leftOutGenerated   = "written by the server itself, such as bounces"
	leftOutBeforeLog   = "received before the log begins"
	leftOutNoRecipient = "still queued when the log ends, with no recipient in it"
	leftOutMailbox     = "submitted from a mailbox, not by SMTP"
	leftOutInternal    = "passed between servers of the organisation"
	leftOutProbe       = "health probes"
)

const (
	maxLine     = 1 << 20 // The limit is high because Exchange writes all recipients of a message into one line.
	maxExamples = 10
)

// Input says which logs [Read] reads.
type Input struct {
	// Paths are files, folders and zip archives. "-" stands for Stdin.
	Paths []string
	Stdin io.Reader
	// Progress is told now and then how many octets are read. total is 0 if it is not known. It may be nil.
	Progress func(done, total int64)
}

// reader recognises the format of each line and passes the line to that format's parser. One reader serves all files,
// because a message may begin in one file and end in the next.
type reader struct {
	Summary
	emit func(*Message) // This is the caller's callback for finished messages.

	// These fields describe the current file, and are reset for the next file.
	place    Place        // This is the current line.
	modified time.Time    // The file's modification time supplies the year that classic syslog times lack.
	journal  journalEntry // This collects a journal entry that spans several lines.
	w3c      w3cFile      // This is the header of a log of Exchange or IIS.

	// The parsers hold the messages of which more lines may follow.
	postfix  *postfixParser
	tracking *exchangeTrackingParser
	receive  *exchangeReceiveParser
	iis      *iisParser
}

// newReader returns a reader that passes finished messages to emit.
func newReader(emit func(*Message)) *reader {
	r := &reader{
		emit: emit,
		// JSON shows empty lists as [] and nil lists as null.
		Summary: Summary{Formats: []string{}, Examples: []Line{}, Gaps: []string{}, LeftOut: map[string]int64{}},
	}
	r.postfix = newPostfixParser(r)
	r.tracking = newExchangeTrackingParser(r)
	r.receive = newExchangeReceiveParser(r)
	r.iis = newIISParser(r)
	return r
}

// Read passes each message of the logs to emit. A file that breaks off is read up to that point, and
// named in [Summary.Gaps].
func Read(ctx context.Context, in Input, emit func(*Message)) (Summary, error) {
	logs := sources{seen: map[string]bool{}}
	defer logs.close()
	for _, path := range in.Paths {
		if path == "-" {
			logs.addStdin(in.Stdin)
		} else if err := logs.add(path); err != nil {
			return Summary{}, err
		}
	}
	logs.sort()
	progress := &progressReader{ctx: ctx, report: in.Progress, total: logs.totalSize()}
	r := newReader(emit)
	for _, s := range logs.list {
		if err := r.readSource(s, progress); err != nil {
			return r.Summary, fmt.Errorf("%s: %w", s.name, err)
		}
	}
	r.flush()
	r.Clients = r.iis.sortedClients()
	return r.Summary, nil
}

// progressReader counts the octets that are read from all logs, and fails once its context has ended. Its Reader is
// replaced for each log.
type progressReader struct {
	io.Reader
	ctx         context.Context
	report      func(done, total int64) // This may be nil.
	done, total int64
}

// Read reads from the current log and reports the progress.
func (p *progressReader) Read(buf []byte) (int, error) {
	if err := p.ctx.Err(); err != nil {
		return 0, err
	}
	n, err := p.Reader.Read(buf)
	p.done += int64(n)
	if p.report != nil {
		p.report(p.done, p.total)
	}
	return n, err
}

// readSource reads one log. It fails if the log cannot be opened or is of no use, or if the context ends. A read error
// in the middle of the log is only noted in Gaps.
func (r *reader) readSource(s source, progress *progressReader) error {
	raw, err := s.open()
	if err != nil {
		return err
	}
	defer raw.Close()
	progress.Reader = raw
	text, release, err := decode(progress)
	if err != nil {
		return err
	}
	defer release()

	r.Files++
	r.place = Place{File: s.name}
	r.modified = s.modified
	r.journal = journalEntry{}
	r.w3c = w3cFile{}

	err = r.readLines(text)
	r.endJournalEntry()
	switch {
	case progress.ctx.Err() != nil:
		return progress.ctx.Err()
	case errors.As(err, new(unusableLogError)):
		return err
	case err != nil:
		r.Gaps = append(r.Gaps, fmt.Sprintf("%s breaks off after line %d: %v", s.name, r.place.Line, err))
	}
	return nil
}

// unusableLogError says why no line of a log can be replayed.
type unusableLogError string

func (e unusableLogError) Error() string { return string(e) }

// readLines splits a log into lines and processes each line. A line longer than maxLine counts as not understood.
func (r *reader) readLines(text io.Reader) error {
	in := bufio.NewReaderSize(text, maxLine)
	lineEnd := detectLineEnd(in)
	for {
		raw, err := in.ReadSlice(lineEnd)
		if len(raw) == 0 {
			return unlessEOF(err)
		}
		r.Lines++
		r.place.Line++
		line := string(raw)
		switch {
		case err == bufio.ErrBufferFull:
			r.noteNotUnderstood(line)
			for err == bufio.ErrBufferFull { // This skips the rest of the line.
				_, err = in.ReadSlice(lineEnd)
			}
		case r.journal.inBinaryField():
			r.journal.addBinaryLine(line)
		default:
			if err := r.readLine(trimLine(line)); err != nil {
				return err
			}
		}
		if err != nil {
			return unlessEOF(err)
		}
	}
}

// detectLineEnd returns the octet that ends the lines of a log. That is LF, unless the beginning has CR and no LF.
func detectLineEnd(in *bufio.Reader) byte {
	head, _ := in.Peek(4096)
	if bytes.IndexByte(head, '\n') < 0 && bytes.IndexByte(head, '\r') >= 0 {
		return '\r'
	}
	return '\n'
}

// unlessEOF returns err, or nil if err is the normal end of the input.
func unlessEOF(err error) error {
	if err == io.EOF {
		return nil
	}
	return err
}

// trimLine removes the line end and trailing white space. At the beginning it removes a byte-order mark, and the NULs
// that a crash or logrotate's copytruncate leaves.
func trimLine(line string) string {
	line = strings.TrimPrefix(strings.TrimLeft(line, "\x00"), "\uFEFF")
	for line != "" {
		switch line[len(line)-1] {
		case '\n', '\r', ' ', '\t':
			line = line[:len(line)-1]
		default:
			return line
		}
	}
	return line
}

// readLine passes one line to its parser. It recognises the format from the lines and not from the file, so that
// concatenated files can be read too. It fails only for the header of a log that is of no use.
func (r *reader) readLine(line string) error {
	if r.journal.isExport || strings.HasPrefix(line, "__CURSOR=") {
		r.readExportLine(line)
		return nil
	}
	if r.readIndentedEntryLine(line) {
		return nil
	}
	isToolRemark := line == "--" || strings.HasPrefix(line, "-- ") // grep and journalctl write such lines.
	if line == "" || isToolRemark {
		return nil
	}
	if line[0] == '#' {
		return r.readW3CDirective(line)
	}
	var understood bool
	if r.w3c.readRow != nil {
		understood = r.w3c.readRow(line)
	} else {
		understood = r.readSyslogLine(line)
	}
	if !understood {
		r.noteNotUnderstood(line)
	}
	return nil
}

// readSyslogLine passes a line of a system log to the parser for Postfix, and reports whether it was understood.
func (r *reader) readSyslogLine(line string) bool {
	rec, ok := parseLine(line)
	if !ok {
		return false
	}
	// A line of Postfix whose tag was not found must not be counted as the line of another program.
	tagMissed := rec.tag == "" || isQueueID(rec.tag) || rec.tag == "NOQUEUE"
	if tagMissed && strings.Contains(line, "postfix/") {
		return false
	}
	return r.postfix.readRecord(&rec)
}

// noteNotUnderstood counts the current line as not understood, and keeps the first such lines as examples.
func (r *reader) noteNotUnderstood(line string) {
	r.NotUnderstood++
	if len(r.Examples) < maxExamples {
		text := strings.ToValidUTF8(boundedCopy(line), "\uFFFD")
		r.Examples = append(r.Examples, Line{File: r.place.File, Line: r.place.Line, Text: text})
	}
}

// noteFormat adds a format to the summary, unless it is there already.
func (r *reader) noteFormat(format string) {
	if !slices.Contains(r.Formats, format) {
		r.Formats = append(r.Formats, format)
	}
}

// flush emits the messages that are still pending after the last log. Postfix's sessions follow its messages, because
// an evicted message may go on waiting in its session.
func (r *reader) flush() {
	r.postfix.removed.evictAll()
	r.postfix.messages.evictAll()
	r.postfix.sessions.evictAll()
	r.tracking.messages.evictAll()
	r.receive.proxy.waiting.evictAll()
	r.iis.waiting.evictAll()
}

// timeOfLine returns the time in a line of a system log or in the "#Date:" line of a W3C log, or else zero. modified
// is the file's modification time, which supplies a missing year.
func timeOfLine(line string, modified time.Time) time.Time {
	if date, ok := strings.CutPrefix(line, "#Date: "); ok {
		return parseW3CTime(date)
	}
	if micro, ok := strings.CutPrefix(line, journalTime+"="); ok {
		return parseUnixMicro(micro)
	}
	if micro, ok := jsonField(line, `"`+journalTime+`"`); ok {
		return parseUnixMicro(micro)
	}
	if rec, ok := parseLine(line); ok {
		return rec.time(modified)
	}
	return time.Time{}
}
