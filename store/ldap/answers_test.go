package ldap

import (
	"bytes"
	"encoding/binary"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/store/people"
)

// sequenceOf has a length of four octets, as Active Directory writes it.
func sequenceOf(content []byte) []byte {
	return append(binary.BigEndian.AppendUint32([]byte{0x30, 0x84}, uint32(len(content))), content...)
}

type answering struct {
	net.Conn
	answer io.Reader
}

func (a answering) Read(p []byte) (int, error) { return a.answer.Read(p) }

// Bound on the answers of LDAP for a sign-in: 32 MiB of memory for an answer, 8 MiB for an entry, and 16 sign-ins at a time.
// Beyond the bound, the server has failed.
func TestAnswersAreBoundedByWhatTheyBecome(t *testing.T) {
	nested := []byte{4, 0}
	for range maxNesting + 1 {
		nested = sequenceOf(nested)
	}
	entry := sequenceOf(text(strings.Repeat("x", 1000)).Bytes())
	for name, c := range map[string]struct {
		answer []byte
		want   string
	}{
		"some entries":      {bytes.Repeat(entry, 400), ""},
		"endless entries":   {bytes.Repeat(entry, 600), "more than 1 MiB"},
		"empty values":      {sequenceOf(bytes.Repeat([]byte{4, 0}, 1000)), "more than 1 MiB"},
		"a huge value":      {[]byte{4, 0x84, 0x7f, 0, 0, 0}, "more than 1 MiB"},
		"deep nesting":      {nested, "more than 1 MiB"},
		"indefinite length": {[]byte{0x30, 0x80}, "not LDAP"},
	} {
		got, err := io.ReadAll(newBoundedConn(answering{answer: bytes.NewReader(c.answer)}, 1<<20))
		if c.want == "" && (err != nil || !bytes.Equal(got, c.answer)) || c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: %d of %d octets passed: %v", name, len(got), len(c.answer), err)
		}
	}
}

// Bound on the answers of LDAP for an import: 1 GiB of memory for an answer, 256 MiB for an entry, and 5 million entries. An
// import is outside the budget, and needs memory of its own. Beyond the bound, the import fails and changes nothing.
func TestEachRequestHasItsOwnBound(t *testing.T) {
	s := newServer(t, 4*pageSize)
	for limit, fits := range map[int64]bool{1 << 20: true, 64 << 10: false} {
		c, err := access{plaintext: true, timeout: time.Hour, maxAnswer: limit}.connect(t.Context(), s.url)
		if err != nil {
			t.Fatal(err)
		}
		err = c.subtree("ou=in", anything, []string{"mail"}, func(people.Record) {})
		c.close()
		if (err == nil) != fits || !fits && !strings.Contains(err.Error(), "of memory") {
			t.Errorf("within %d octets: %v", limit, err)
		}
	}
}
