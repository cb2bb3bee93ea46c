package vserver

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"pgregory.net/rapid"
)

// blockSource is content as the SMTP engine offers it, and ends with an error unless that is io.EOF.
type blockSource struct {
	text *strings.Reader
	end  error
	read int // the octets that were copied out by Read
}

func (s *blockSource) Read(p []byte) (int, error) {
	n, err := s.text.Read(p)
	s.read += n
	if err != nil {
		return 0, s.end
	}
	return n, nil
}

func (s *blockSource) WriteTo(w io.Writer) (int64, error) {
	n, err := s.text.WriteTo(w)
	if err != nil || s.end == io.EOF {
		return n, err
	}
	return n, s.end
}

func replaceTo(field, _ string) (string, bool) { return "new", field == "To" }

func TestRewrittenContentIsTheSameHoweverItIsTaken(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		body := strings.Repeat("text\r\n", rapid.IntRange(0, 3000).Draw(t, "lines"))
		sent, want := "To: old one\r\n\r\n"+body, "To: new\r\n\r\n"+body
		end := rapid.SampledFrom([]error{io.EOF, errors.New("refused at its end")}).Draw(t, "end")
		var counted int64
		content := rewriteHeader(countingReader{&blockSource{text: strings.NewReader(sent), end: end}, &counted}, replaceTo)

		got := make([]byte, rapid.IntRange(0, len(want)).Draw(t, "read first"))
		if _, err := io.ReadFull(content, got); err != nil {
			t.Fatal(err)
		}
		if rapid.Bool().Draw(t, "read the rest") {
			content = iotest.HalfReader(content)
		}
		var rest bytes.Buffer
		n, err := io.Copy(struct{ io.Writer }{&rest}, content)

		if string(got)+rest.String() != want || n != int64(rest.Len()) {
			t.Errorf("got %d and then %d octets, reported as %d; want the %d of the message", len(got), rest.Len(), n, len(want))
		}
		if cmp.Or(err, io.EOF) != end || err == io.EOF {
			t.Errorf("the copy ends with %v, and the source with %v", err, end)
		}
		if counted != int64(len(sent)) {
			t.Errorf("counted %d of the %d octets that were sent", counted, len(sent))
		}
	})
}

// The end of a line that has just filled the read buffer looks like the empty line after the header.
func TestFieldIsEditedAfterALineOfAnyLength(t *testing.T) {
	for length := range 5000 {
		first := "X:" + strings.Repeat("x", length) + "\r\n"
		got, err := io.ReadAll(rewriteHeader(strings.NewReader(first+"To: old\r\n\r\nTo: old\r\n"), replaceTo))
		if rest := strings.TrimPrefix(string(got), first); err != nil || rest != "To: new\r\n\r\nTo: old\r\n" {
			t.Fatalf("after a line of %d octets: %q, %v", len(first), rest, err)
		}
	}
}

// Every message at a relay that init has made passes these readers.
func TestBodyPassesARewrittenHeaderWithoutACopy(t *testing.T) {
	source := &blockSource{text: strings.NewReader("To: old\r\n\r\n" + strings.Repeat("text\r\n", 100_000)), end: io.EOF}
	content := rewriteHeader(countingReader{source, new(int64)}, replaceTo)
	if _, err := io.Copy(struct{ io.Writer }{io.Discard}, content); err != nil {
		t.Fatal(err)
	}
	if source.read > 4<<10 {
		t.Errorf("%d octets were copied through a buffer", source.read)
	}
}
