package maillog

import (
	"encoding/binary"
	"encoding/json"
	"strings"
)

// journalTime is the field of the systemd journal that holds an entry's time, in microseconds since 1970.
const journalTime = "__REALTIME_TIMESTAMP"

// parseJournalJSON reads an entry of `journalctl -o json`, and reports whether the line is such an entry. To save time,
// it reads the host, the process ID and the text only from entries of Postfix or of a container.
func parseJournalJSON(line string) (record, bool) {
	stamp, hasTime := jsonField(line, `"`+journalTime+`"`)
	rec := record{stamp: stamp, stampFormat: stampUnixMicro}
	if !hasTime || !strings.HasSuffix(line, "}") {
		return rec, false
	}
	rec.tag, _ = jsonField(line, `"SYSLOG_IDENTIFIER"`)
	if daemonOf(rec.tag) != "" || strings.Contains(line, `"CONTAINER_ID"`) {
		rec.host, _ = jsonField(line, `"_HOSTNAME"`)
		rec.pid, _ = jsonField(line, `"_PID"`)
		rec.text, _ = jsonField(line, `"MESSAGE"`)
	}
	return rec, true
}

// jsonField returns the text of one member of a flat JSON object. quotedName includes the quotes. The function searches
// for the name, because decoding all thirty members of a journal entry would take ten times as long.
func jsonField(object, quotedName string) (value string, ok bool) {
	rest, ok := afterJSONName(object, quotedName)
	if !ok {
		return "", false
	}
	afterQuote, isString := strings.CutPrefix(rest, `"`)
	if !isString { // The journal writes text that is not UTF-8 as a list of octets.
		var octets []byte
		err := json.NewDecoder(strings.NewReader(rest)).Decode(&octets)
		return string(octets), err == nil
	}
	value, _, closed := strings.Cut(afterQuote, `"`)
	if !strings.Contains(value, `\`) { // A string without escapes needs no decoder.
		return value, closed
	}
	var text string
	err := json.NewDecoder(strings.NewReader(rest)).Decode(&text)
	return text, err == nil
}

// afterJSONName finds the name of a member in a flat JSON object, and returns the rest of the object from the member's
// value on. Text within a string cannot be mistaken for the name, because its quotes are escaped.
func afterJSONName(object, quotedName string) (rest string, ok bool) {
	needle := quotedName[1:] // The search omits the opening quote, because it is slow when its first octet is common.
	rest = object
	for {
		i := strings.Index(rest, needle)
		if i < 0 {
			return "", false
		}
		hasOpeningQuote := i > 0 && rest[i-1] == '"'
		var hasColon bool
		rest, hasColon = strings.CutPrefix(strings.TrimLeft(rest[i+len(needle):], " "), ":")
		if hasOpeningQuote && hasColon {
			return strings.TrimLeft(rest, " "), true
		}
	}
}

// journalEntry collects an entry that journalctl has spread over several lines. Three of its output formats do that:
//
//	export       has a line "NAME=value" for each field, and an empty line after the entry
//	verbose      has a line with the time and the cursor, and then an indented line "NAME=value" for each field
//	json-pretty  has the lines "{" and "}", and indented members between them
//
// The zero value means that no such entry is being read.
type journalEntry struct {
	isExport   bool
	isVerbose  bool
	rec        record // This receives the fields of the formats export and verbose.
	prettyJSON []byte // This receives the lines of the format json-pretty, and is nil for the other formats.

	// In the format export, a field whose value is not plain text has only its name on the first line. A length of eight
	// octets, the value and a line end follow. The length and the value may themselves contain line ends.
	binaryName string // This is the name of such a field while its value is being read.
	binaryData []byte // This holds the length and the value. It stops growing at maxLine.
	binaryRead uint64 // This counts the octets after the name, including those that binaryData has no room for.
}

// readExportLine processes a line of `journalctl -o export`.
func (r *reader) readExportLine(line string) {
	name, value, isPlainText := strings.Cut(line, "=")
	switch {
	case line == "":
		r.endJournalEntry()
	case isPlainText:
		r.journal.isExport = true
		r.journal.setField(name, value)
	default:
		r.journal.binaryName = name
	}
}

// readIndentedEntryLine processes a line if it continues or begins an entry of `journalctl -o verbose` or
// `-o json-pretty`, and reports whether it does. Any line that does not continue the current entry ends that entry.
func (r *reader) readIndentedEntryLine(line string) bool {
	if r.journal.continueIndented(line) {
		return true
	}
	r.endJournalEntry()
	return r.journal.beginIndented(line)
}

// continueIndented adds a line to an entry of the format verbose or json-pretty, and reports whether it belongs there.
func (e *journalEntry) continueIndented(line string) bool {
	const verboseIndent = "    "
	if e.isVerbose && strings.HasPrefix(line, verboseIndent) {
		name, value, _ := strings.Cut(line[len(verboseIndent):], "=")
		e.setField(name, value)
		return true
	}
	if e.prettyJSON == nil || len(e.prettyJSON) >= maxLine {
		return false
	}
	if line == "}" || strings.HasPrefix(line, "\t") {
		e.prettyJSON = append(e.prettyJSON, line...)
		return true
	}
	return false
}

// beginIndented starts an entry if the line is the first of the format verbose or json-pretty, and reports whether it is.
func (e *journalEntry) beginIndented(line string) bool {
	if line == "{" {
		e.prettyJSON = []byte(line)
		return true
	}
	if strings.HasSuffix(line, "]") && strings.Contains(line, " [s=") { // The cursor has the form "[s=...]".
		afterTime, _ := e.rec.cutStamp(line)
		e.isVerbose = strings.HasPrefix(afterTime, "[s=")
	}
	return e.isVerbose
}

// endJournalEntry passes the collected entry, if there is one, to the parser for Postfix.
func (r *reader) endJournalEntry() {
	e := &r.journal
	if !e.isExport && !e.isVerbose && e.prettyJSON == nil {
		return
	}
	rec := e.rec
	ok := true
	if e.prettyJSON != nil {
		rec, ok = parseJournalJSON(string(e.prettyJSON))
	}
	rec = rec.unwrapContainer()
	if !ok || !r.postfix.readRecord(&rec) {
		r.noteNotUnderstood(rec.text + string(e.prettyJSON))
	}
	r.journal = journalEntry{}
}

// setField stores a field of the journal in the record. It ignores the fields that a record does not have.
func (e *journalEntry) setField(name, value string) {
	switch name {
	case journalTime:
		e.rec.setStamp(value, stampUnixMicro)
	case "SYSLOG_IDENTIFIER":
		e.rec.tag = value
	case "_HOSTNAME":
		e.rec.host = value
	case "_PID":
		e.rec.pid = value
	case "MESSAGE":
		e.rec.text = value
	}
}

// inBinaryField reports whether the next line belongs to a binary value of the format export.
func (e *journalEntry) inBinaryField() bool { return e.binaryName != "" }

// addBinaryLine adds a line, including its line end, to a binary value. It stores the field once the value is complete.
func (e *journalEntry) addBinaryLine(line string) {
	const lengthSize = 8
	e.binaryRead += uint64(len(line))
	if len(e.binaryData) < maxLine {
		e.binaryData = append(e.binaryData, line...)
	}
	if len(e.binaryData) <= lengthSize {
		return
	}
	valueLength := binary.LittleEndian.Uint64(e.binaryData)
	if e.binaryRead-lengthSize > valueLength { // The line end after the value has been read too.
		e.setField(e.binaryName, trimLine(string(e.binaryData[lengthSize:])))
		e.binaryName = ""
		e.binaryData = nil
		e.binaryRead = 0
	}
}
