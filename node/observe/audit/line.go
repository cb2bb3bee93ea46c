package audit

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"unicode"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	auditv1 "github.com/postroad/postroad/proto/postroad/audit/v1"
)

// These bound the texts of a record, in bytes, and its lists.
const (
	maxName  = 128
	maxText  = 400
	maxItems = 50
)

// Clean makes each text of a record one bounded line. Clients and other nodes choose most of them.
func Clean(r *auditv1.Record) {
	for _, name := range []*string{&r.Who, &r.Role, &r.Address, &r.Via, &r.Command, &r.Method, &r.Scope, &r.Node, &r.KeptBy} {
		*name = line(*name, maxName)
	}
	for _, text := range []*string{&r.Target, &r.Filter, &r.Reason, &r.Result, &r.Gap} {
		*text = Text(*text)
	}
	for _, list := range []*[]string{&r.Objects, &r.SilentNodes, &r.RelayedTo} {
		var kept []string
		for _, item := range (*list)[:min(len(*list), maxItems)] {
			kept = append(kept, line(item, maxName))
		}
		*list = kept
	}
	r.Count = max(r.GetCount(), 1)
	r.ProtoReflect().SetUnknown(nil)
}

// Text makes a text one bounded line.
func Text(text string) string { return line(text, maxText) }

func line(text string, most int) string {
	const cut = "…"
	text = strings.Map(func(r rune) rune {
		switch {
		case unicode.IsSpace(r):
			return ' '
		case unicode.IsControl(r), unicode.Is(unicode.Bidi_Control, r):
			return unicode.ReplacementChar
		}
		return r
	}, text[:min(len(text), most+1)])
	if len(text) > most {
		return strings.ToValidUTF8(text[:most-len(cut)], "") + cut
	}
	return text
}

// tally is the start of a line. It has a fixed width, so that a repeat overwrites it in place.
func tally(count, last int64) []byte {
	return fmt.Appendf(nil, `{"count":%12d,"last_unix_ms":%15d,`, count, last)
}

// encode returns the line of a record, whose first time is not 0.
func encode(r *auditv1.Record) []byte {
	rest := proto.CloneOf(r)
	rest.Count, rest.LastUnixMs = 0, 0
	text, _ := protojson.MarshalOptions{UseProtoNames: true}.Marshal(rest) // Clean has left only valid UTF-8
	var compact bytes.Buffer
	_ = json.Compact(&compact, text)
	return append(append(tally(r.GetCount(), r.GetLastUnixMs()), compact.Bytes()[1:]...), '\n')
}

// storedLine is a record with its place in a file.
type storedLine struct {
	*auditv1.Record
	offset, size int
}

// decode returns the records of a file, the number of its damaged lines, and the end of its last whole line.
// A crash may leave a part of a line after that, whose call was never answered.
func decode(data []byte) (lines []storedLine, damaged, end int) {
	for text := range bytes.Lines(data[:bytes.LastIndexByte(data, '\n')+1]) {
		r := new(auditv1.Record)
		err := protojson.UnmarshalOptions{DiscardUnknown: true}.Unmarshal(text, r)
		if err != nil || !bytes.HasPrefix(text, tally(r.GetCount(), r.GetLastUnixMs())) {
			damaged++
		} else {
			Clean(r)
			lines = append(lines, storedLine{r, end, len(text)})
		}
		end += len(text)
	}
	return lines, damaged, end
}

// checkFile accepts a file with some damaged lines, so that a hand-over saves the others.
func checkFile(data []byte) error {
	if lines, damaged, _ := decode(data); len(lines) == 0 && damaged > 0 {
		return errors.New("the file has no audit records")
	}
	return nil
}
