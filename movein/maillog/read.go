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

// Summary says what the logs held besides messages.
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
}

// Line is a line of a log.
type Line struct {
	File string `json:"file"`
	Line int    `json:"line"`
	Text string `json:"text"`
}

// Reasons for leaving a message out.
const (
	leftOwn         = "written by the server itself, such as bounces"
	leftEarlier     = "received before the log begins"
	leftNoRecipient = "still queued when the log ends, with no recipient in it"
	leftMailbox     = "submitted from a mailbox, not by SMTP"
	leftInternal    = "passed between servers of the organisation"
	leftProbe       = "health probes"
)

const (
	maxLine     = 1 << 20 // Exchange writes all recipients of a message into one line
	maxExamples = 10
)

type Input struct {
	// Paths are files, folders and zip archives. "-" stands for Stdin.
	Paths []string
	Stdin io.Reader
	// Progress is told now and then how many octets are read. total is 0 if it is not known. It may be nil.
	Progress func(done, total int64)
}

// reader has the state that lasts from one file to the next, since a message may span them.
type reader struct {
	Summary
	take  func(*Message)
	place Place
	// modified gives a year to times without one.
	modified time.Time

	postfix  *postfix
	export   export
	w3c      w3c
	tracking *exchangeTracking
	receive  *exchangeReceive
	iis      *iis
}

func newReader(take func(*Message)) *reader {
	r := &reader{take: take, Summary: Summary{Formats: []string{}, Examples: []Line{}, Gaps: []string{}, LeftOut: map[string]int64{}}}
	r.postfix, r.tracking, r.receive, r.iis = newPostfix(r), newExchangeTracking(r), newExchangeReceive(r), newIIS(r)
	return r
}

// Read hands each message of the logs to take. A file that breaks off is read up to that point, and
// named in [Summary.Gaps].
func Read(ctx context.Context, in Input, take func(*Message)) (Summary, error) {
	all := sources{seen: map[string]bool{}}
	defer all.close()
	for _, path := range in.Paths {
		if path == "-" {
			all.list = append(all.list, source{
				name: "standard input", modified: time.Now(), pipe: true, open: func() (io.ReadCloser, error) { return io.NopCloser(in.Stdin), nil },
			})
		} else if err := all.add(path); err != nil {
			return Summary{}, err
		}
	}
	all.sort()
	meter := &meter{ctx: ctx, report: in.Progress}
	for _, s := range all.list {
		if meter.total += s.size; s.pipe {
			meter.total = 0
		}
	}
	r := newReader(take)
	for _, s := range all.list {
		if err := r.source(s, meter); err != nil {
			return r.Summary, fmt.Errorf("%s: %w", s.name, err)
		}
	}
	r.finish()
	return r.Summary, nil
}

// meter counts what is read, and stops when the context ends.
type meter struct {
	io.Reader
	ctx         context.Context
	report      func(done, total int64)
	done, total int64
}

func (m *meter) Read(p []byte) (int, error) {
	if err := m.ctx.Err(); err != nil {
		return 0, err
	}
	n, err := m.Reader.Read(p)
	if m.done += int64(n); m.report != nil {
		m.report(m.done, m.total)
	}
	return n, err
}

func (r *reader) source(s source, m *meter) error {
	raw, err := s.open()
	if err != nil {
		return err
	}
	defer raw.Close()
	m.Reader = raw
	text, done, err := decode(m)
	if err != nil {
		return err
	}
	defer done()
	r.Files++
	r.place, r.modified, r.w3c, r.export = Place{File: s.name}, s.modified, w3c{}, export{}
	err = r.lines(text)
	r.endExport()
	switch {
	case m.ctx.Err() != nil:
		return m.ctx.Err()
	case errors.As(err, new(unusable)):
		return err
	case err != nil:
		r.Gaps = append(r.Gaps, fmt.Sprintf("%s breaks off after line %d: %v", s.name, r.place.Line, err))
	}
	return nil
}

// unusable says why no line of a log can be replayed.
type unusable string

func (u unusable) Error() string { return string(u) }

func (r *reader) lines(text io.Reader) error {
	in := bufio.NewReaderSize(text, maxLine)
	end := byte('\n')
	if head, _ := in.Peek(4096); bytes.IndexByte(head, '\n') < 0 && bytes.IndexByte(head, '\r') >= 0 {
		end = '\r'
	}
	for {
		raw, err := in.ReadSlice(end)
		if len(raw) == 0 {
			return unlessEOF(err)
		}
		r.Lines++
		r.place.Line++
		line := string(raw)
		switch {
		case err == bufio.ErrBufferFull:
			r.notUnderstood(line)
			for err == bufio.ErrBufferFull {
				_, err = in.ReadSlice(end)
			}
		case r.export.inBinary():
			r.export.binary(line)
		default:
			if err := r.line(clean(line)); err != nil {
				return err
			}
		}
		if err != nil {
			return unlessEOF(err)
		}
	}
}

func unlessEOF(err error) error {
	if err == io.EOF {
		return nil
	}
	return err
}

// clean takes off the line end, byte-order marks, and the NULs that a crash or copytruncate leaves.
func clean(line string) string {
	line = strings.TrimPrefix(strings.TrimLeft(line, "\x00"), "\uFEFF")
	for n := len(line) - 1; n >= 0 && (line[n] == '\n' || line[n] == '\r' || line[n] == ' ' || line[n] == '\t'); n-- {
		line = line[:n]
	}
	return line
}

// line finds the format by the line itself, so that joined files can be read too.
func (r *reader) line(line string) error {
	understood := true
	switch {
	case r.export.open || strings.HasPrefix(line, "__CURSOR="):
		r.exportLine(line)
	case r.indented(line):
	case line == "" || line == "--" || strings.HasPrefix(line, "-- "): // remarks of grep and journalctl
	case line[0] == '#':
		return r.directive(line)
	case r.w3c.row != nil:
		understood = r.w3c.row(line)
	default:
		rec, ok := parseLine(line, 0)
		// A line of Postfix whose tag was not found must not pass for that of another program.
		lost := (rec.tag == "" || isQueueID(rec.tag) || rec.tag == "NOQUEUE") && strings.Contains(line, "postfix/")
		understood = ok && !lost && r.postfix.record(&rec)
	}
	if !understood {
		r.notUnderstood(line)
	}
	return nil
}

func (r *reader) notUnderstood(line string) {
	if r.NotUnderstood++; len(r.Examples) < maxExamples {
		r.Examples = append(r.Examples, Line{r.place.File, r.place.Line, strings.ToValidUTF8(keep(line), "\uFFFD")})
	}
}

func (r *reader) found(format string) {
	if !slices.Contains(r.Formats, format) {
		r.Formats = append(r.Formats, format)
	}
}

// finish hands over the messages that are still incomplete.
func (r *reader) finish() {
	r.postfix.removed.shrink(0)
	r.postfix.messages.shrink(0)
	r.postfix.sessions.shrink(0)
	r.tracking.messages.shrink(0)
	r.receive.proxied.waiting.shrink(0)
	r.iis.waiting.shrink(0)
}

// timeOfLine is the time of a line in any format, or zero.
func timeOfLine(line string, modified time.Time) time.Time {
	if date, ok := strings.CutPrefix(line, "#Date: "); ok {
		return parseW3CTime(date)
	}
	if micro, ok := strings.CutPrefix(line, journalTime+"="); ok {
		return parseMicro(micro)
	}
	if micro, ok := jsonField(line, `"`+journalTime+`"`); ok {
		return parseMicro(micro)
	}
	if rec, ok := parseLine(line, 0); ok {
		return rec.time(modified)
	}
	return time.Time{}
}
