package maillog

import (
	"encoding/binary"
	"encoding/json"
	"strings"
)

const journalTime = "__REALTIME_TIMESTAMP"

// parseJournalJSON reads an entry of `journalctl -o json`.
func parseJournalJSON(line string) (record, bool) {
	rec := record{form: stampMicro}
	var timed bool
	if rec.stamp, timed = jsonField(line, `"`+journalTime+`"`); !timed || !strings.HasSuffix(line, "}") {
		return rec, false
	}
	if rec.tag, _ = jsonField(line, `"SYSLOG_IDENTIFIER"`); daemonOf(rec.tag) != "" || strings.Contains(line, `"CONTAINER_ID"`) {
		rec.host, _ = jsonField(line, `"_HOSTNAME"`)
		rec.pid, _ = jsonField(line, `"_PID"`)
		rec.text, _ = jsonField(line, `"MESSAGE"`)
	}
	return rec, true
}

// jsonField finds a member of a flat object by its quoted name. Decoding all thirty members of an
// entry would take ten times as long. Within a string a quote is escaped, so it cannot be mistaken
// for a name. The journal writes text that is not UTF-8 as a list of octets.
func jsonField(object, name string) (value string, ok bool) {
	for !ok {
		// A quote is too common to search for.
		i := strings.Index(object, name[1:])
		if i < 0 {
			return "", false
		}
		whole := i > 0 && object[i-1] == '"'
		object, ok = strings.CutPrefix(strings.TrimLeft(object[i+len(name)-1:], " "), ":")
		ok = ok && whole
	}
	object = strings.TrimLeft(object, " ")
	if rest, quoted := strings.CutPrefix(object, `"`); quoted {
		if value, _, ok = strings.Cut(rest, `"`); !strings.Contains(value, `\`) {
			return value, ok
		}
		var text string
		err := json.NewDecoder(strings.NewReader(object)).Decode(&text)
		return text, err == nil
	}
	var octets []byte
	err := json.NewDecoder(strings.NewReader(object)).Decode(&octets)
	return string(octets), err == nil
}

// export is the entry of `journalctl -o export` that is being read. An empty line ends it.
// It also collects the indented lines of an entry of `-o verbose` and `-o json-pretty`.
type export struct {
	open    bool
	verbose bool
	pretty  []byte
	rec     record
	// A field whose value is not plain text has its name on one line. A length of eight octets, the
	// value and a line end follow.
	name string
	data []byte
	read uint64
}

func (r *reader) exportLine(line string) {
	name, value, plain := strings.Cut(line, "=")
	switch {
	case line == "":
		r.endExport()
	case plain:
		r.export.open = true
		r.export.field(name, value)
	default:
		r.export.name = name
	}
}

// indented says whether a line belongs to an entry of `-o verbose` or `-o json-pretty`, and takes it.
func (r *reader) indented(line string) bool {
	x := &r.export
	switch {
	case x.verbose && strings.HasPrefix(line, "    "):
		name, value, _ := strings.Cut(line[len("    "):], "=")
		x.field(name, value)
	case x.pretty != nil && len(x.pretty) < maxLine && (line == "}" || strings.HasPrefix(line, "\t")):
		x.pretty = append(x.pretty, line...)
	default:
		r.endExport()
		if line == "{" {
			x.pretty = []byte(line)
		} else if strings.HasSuffix(line, "]") && strings.Contains(line, " [s=") {
			rest, _ := x.rec.cutStamp(line)
			x.verbose = strings.HasPrefix(rest, "[s=")
		}
		return x.verbose || x.pretty != nil
	}
	return true
}

func (r *reader) endExport() {
	x := &r.export
	if !x.open && !x.verbose && x.pretty == nil {
		return
	}
	rec, ok := x.rec, true
	if x.pretty != nil {
		rec, ok = parseJournalJSON(string(x.pretty))
	}
	if rec = rec.ofContainer(); !ok || !r.postfix.record(&rec) {
		r.notUnderstood(rec.text + string(x.pretty))
	}
	r.export = export{}
}

func (x *export) field(name, value string) {
	switch name {
	case journalTime:
		x.rec.stamp, x.rec.form = value, stampMicro
	case "SYSLOG_IDENTIFIER":
		x.rec.tag = value
	case "_HOSTNAME":
		x.rec.host = value
	case "_PID":
		x.rec.pid = value
	case "MESSAGE":
		x.rec.text = value
	}
}

func (x *export) inBinary() bool { return x.name != "" }

// binary takes the next line of such a value, with its line end.
func (x *export) binary(line string) {
	if x.read += uint64(len(line)); len(x.data) < maxLine {
		x.data = append(x.data, line...)
	}
	if len(x.data) > 8 && x.read-8 > binary.LittleEndian.Uint64(x.data) {
		x.field(x.name, clean(string(x.data[8:])))
		x.name, x.data, x.read = "", nil, 0
	}
}
