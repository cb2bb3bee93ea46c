package track

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/postroad/postroad/node/mail"
)

// field is a member of a line other than its time, and a column of a closed file.
type field struct {
	name string
	// in points to the field of an event. Its type says how the value is written.
	in func(*mail.Event) any
}

// fields are in the order in which appendRecord writes them.
var fields = [...]field{
	{"event", func(e *mail.Event) any { return &e.Kind }},
	{"source", func(e *mail.Event) any { return &e.Source }},
	idField: {"id", func(e *mail.Event) any { return &e.ID }},
	{"origin", func(e *mail.Event) any { return &e.Origin }},
	{"message_id", func(e *mail.Event) any { return &e.MessageID }},
	{"sender", func(e *mail.Event) any { return &e.Sender }},
	{"recipients", func(e *mail.Event) any { return &e.Recipients }},
	{"peer", func(e *mail.Event) any { return &e.Peer }},
	{"connector", func(e *mail.Event) any { return &e.Connector }},
	{"status", func(e *mail.Event) any { return &e.Status }},
	{"detail", func(e *mail.Event) any { return &e.Detail }},
	{"size", func(e *mail.Event) any { return &e.Size }},
	{"table", func(e *mail.Event) any { return &e.Table }},
	{"linked", func(e *mail.Event) any { return &e.Linked }},
	{"account", func(e *mail.Event) any { return &e.Account }},
	{"subject", func(e *mail.Event) any { return &e.Subject }},
	{"command", func(e *mail.Event) any { return &e.Command }},
	{"virtual_server", func(e *mail.Event) any { return &e.VirtualServer }},
	{"setting", func(e *mail.Event) any { return &e.Setting }},
	{"next_node", func(e *mail.Event) any { return &e.NextNode }},
	{"api_key", func(e *mail.Event) any { return &e.APIKey }},
	{"metadata", func(e *mail.Event) any { return (*string)(&e.Metadata) }},
	{"given", func(e *mail.Event) any { return (*string)(&e.Given) }},
	{"delays", func(e *mail.Event) any { return (*string)(&e.Delays) }},
	{"tls", func(e *mail.Event) any { return (*string)(&e.TLS) }},
	{"device", func(e *mail.Event) any { return &e.Device }},
	{"site", func(e *mail.Event) any { return &e.Site }},
}

const idField = 2

// fieldNamed is the place of a name in fields, or -1. The search begins at from.
func fieldNamed(name string, from int) int {
	for i := range fields {
		if i = (from + i) % len(fields); fields[i].name == name {
			return i
		}
	}
	return -1
}

// row is a line taken apart. Its values are still JSON; "" is a member that the line lacks.
type row struct {
	at     int64 // Unix time in microseconds
	values [len(fields)]string
}

var errNoRecord = errors.New("not a record")

// split reads a line as appendRecord writes it. It does so by hand, because every event passes
// here once, and encoding/json takes five times as long. Unknown members are passed over.
func (r *row) split(line string) error {
	*r = row{}
	rest, ok := strings.CutPrefix(strings.TrimRight(line, "\r\n"), timePrefix)
	if !ok {
		return errNoRecord
	}
	n := valueLength(rest)
	var err error
	if r.at, err = strconv.ParseInt(rest[:n], 10, 64); err != nil {
		return errNoRecord
	}
	next := 0
	for rest = rest[n:]; rest != "}"; rest = rest[n:] {
		if rest, ok = strings.CutPrefix(rest, `,"`); !ok {
			return errNoRecord
		}
		var name string
		name, rest, _ = strings.Cut(rest, `":`)
		if n = valueLength(rest); rest[:n] == asLeft {
			return errNoRecord // it is no JSON, and has a meaning in blocks
		}
		if i := fieldNamed(name, next); i >= 0 {
			r.values[i] = rest[:n]
			next = i + 1
		}
	}
	return nil
}

const timePrefix = `{"at":`

// timeOf reads only the time of a line.
func timeOf(line []byte) (at int64, ok bool) {
	rest, ok := bytes.CutPrefix(line, []byte(timePrefix))
	digits, _, _ := bytes.Cut(rest, []byte{','})
	at, err := strconv.ParseInt(string(digits), 10, 64)
	return at, ok && err == nil
}

// valueLength is the length of the JSON value with which s begins.
func valueLength(s string) int {
	depth := 0
	for i := 0; i < len(s); i++ {
		switch s[i] {
		case '"':
			for i++; i < len(s) && s[i] != '"'; i++ {
				if s[i] == '\\' {
					i++
				}
			}
		case '[', '{':
			depth++
		case ']', '}':
			if depth--; depth < 0 {
				return i
			}
		case ',':
			if depth == 0 {
				return i
			}
		}
	}
	return len(s)
}

// update makes e the event of the row, given that it is the event of the row before. Most values
// are those of the row before, and need not be read again. The texts of e share the row's memory.
func (r *row) update(e *mail.Event, before *row) error {
	e.At = time.UnixMicro(r.at).UTC()
	var failed error
	for i, v := range &r.values {
		if v == before.values[i] {
			continue
		}
		if err := readValue(v, fields[i].in(e)); err != nil {
			failed = fmt.Errorf("%s: %w", fields[i].name, err)
		}
	}
	if e.Kind == 0 {
		return errNoRecord
	}
	return failed
}

func (r *row) event() (e mail.Event, err error) {
	err = r.update(&e, &row{})
	return e, err
}

// readValue reads JSON into the field that to points to. It reads "" as the field's zero value.
func readValue(v string, to any) (err error) {
	switch to := to.(type) {
	case *string:
		*to, err = unquote(v)
	case *[]string:
		*to, err = unquoteAll(v)
	case *mail.EventKind:
		v, err = unquote(v)
		*to = kindOf(v)
	case *mail.ID:
		*to = mail.ID{}
		if v, err = unquote(v); v != "" {
			*to, err = mail.ParseID(v)
		}
	case *int64:
		*to = 0
		if v != "" {
			*to, err = strconv.ParseInt(v, 10, 64)
		}
	case *uint64:
		*to = 0
		if v != "" {
			*to, err = strconv.ParseUint(v, 10, 64)
		}
	}
	return err
}

// plain says whether JSON strings can be read by dropping their quotation marks.
func plain(v string) bool { return strings.IndexByte(v, '\\') < 0 && utf8.ValidString(v) }

func unquote(v string) (string, error) {
	switch n := len(v); {
	case n == 0:
		return "", nil
	case n >= 2 && v[0] == '"' && v[n-1] == '"' && plain(v):
		return v[1 : n-1], nil
	}
	var s string
	err := json.Unmarshal([]byte(v), &s)
	return s, err
}

func unquoteAll(v string) ([]string, error) {
	switch n := len(v); {
	case n == 0:
		return nil, nil
	case n >= 4 && v[:2] == `["` && v[n-2:] == `"]` && plain(v):
		return strings.Split(v[2:n-2], `","`), nil
	}
	var all []string
	err := json.Unmarshal([]byte(v), &all)
	return slices.Clip(all), err
}

func kindOf(word string) mail.EventKind {
	for k := mail.EventReceive; k.String() != ""; k++ {
		if k.String() == word {
			return k
		}
	}
	return 0
}

func parseRecord(line []byte) (mail.Event, error) {
	var r row
	if err := r.split(string(line)); err != nil {
		return mail.Event{}, err
	}
	return r.event()
}
