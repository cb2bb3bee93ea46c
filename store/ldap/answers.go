package ldap

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"sync/atomic"

	ber "github.com/go-asn1-ber/asn1-ber"
	goldap "github.com/go-ldap/ldap/v3"
)

// These bound the memory for the answer to one request. A quarter of that is for its largest entry.
const (
	maxImportAnswer = 1 << 30 // a server without pages gives all entries in one answer
	maxSignInAnswer = 32 << 20
)

// The library parses a message into a tree in which each level has a copy of all below it, and then
// keeps the values.
const (
	treeElement = 300
	keptElement = 50
	maxNesting  = 16
)

// boundedConn follows the elements of BER that pass through it, and fails before they would take too
// much memory. The library has no such bound for a connection, and two octets can cost it hundreds.
type boundedConn struct {
	net.Conn
	in    *bufio.Reader
	limit int64

	kept     atomic.Int64 // the memory for the answer to the present request
	exceeded atomic.Bool

	tree    int64   // the memory for the present message
	at      int64   // the offset of the next element
	ends    []int64 // the offsets at which the open elements end
	pending int64   // the octets before at that have not been passed on
}

func newBoundedConn(c net.Conn, limit int64) *boundedConn {
	return &boundedConn{Conn: c, in: bufio.NewReader(c), limit: limit}
}

var errNotLDAP = errors.New("the answer is not LDAP")

func (c *boundedConn) Read(p []byte) (int, error) {
	if c.pending == 0 {
		if err := c.nextElement(); err != nil {
			return 0, err
		}
	}
	n, err := c.in.Read(p[:min(int64(len(p)), c.pending)])
	c.pending -= int64(n)
	return n, err
}

// nextElement admits the head of an element, and its content unless that consists of further elements.
func (c *boundedConn) nextElement() error {
	head, length, constructed, err := peekHead(c.in)
	if err != nil {
		return err
	}
	for len(c.ends) > 0 && c.ends[len(c.ends)-1] <= c.at {
		c.ends = c.ends[:len(c.ends)-1]
	}
	if len(c.ends) == 0 {
		c.tree = 0
	}
	size := head + length
	if constructed {
		c.ends = append(c.ends, c.at+size)
		size = head
	}
	c.tree += treeElement + size*int64(len(c.ends)+2)
	if c.kept.Add(keptElement+2*size) > c.limit || c.tree > c.limit/4 || len(c.ends) > maxNesting {
		c.exceeded.Store(true)
		return c.err()
	}
	c.at += size
	c.pending = size
	return nil
}

// err is nil unless an answer has been too large.
func (c *boundedConn) err() error {
	if c == nil || !c.exceeded.Load() {
		return nil
	}
	return fmt.Errorf("its answer needs more than %d MiB of memory, or one entry more than %d MiB; narrow bases or filter, or let the server give pages",
		c.limit>>20, c.limit>>22)
}

// peekHead reads the tag and the length of an element. LDAP has only short tags and definite lengths
// (RFC 4511 section 5.1).
func peekHead(in *bufio.Reader) (head, length int64, constructed bool, err error) {
	const longTag, constructedBit, longLength = 0x1f, 0x20, 0x80
	b, err := in.Peek(2)
	if err != nil {
		return 0, 0, false, err
	}
	constructed = b[0]&constructedBit != 0
	digits := int(b[1]) - longLength
	switch {
	case b[0]&longTag == longTag, digits == 0, digits > 4:
		return 0, 0, false, errNotLDAP
	case digits < 0:
		return 2, int64(b[1]), constructed, nil
	}
	if b, err = in.Peek(2 + digits); err != nil {
		return 0, 0, false, err
	}
	for _, digit := range b[2:] {
		length = length<<8 | int64(digit)
	}
	return int64(len(b)), length, constructed, nil
}

// requestTLS is the operation StartTLS (RFC 4511 section 4.14). The library's own would put TLS above
// the boundedConn, which could then not see the answers.
func requestTLS(c net.Conn) error {
	const request = "\x30\x1d\x02\x01\x01\x77\x18\x80\x161.3.6.1.4.1.1466.20037" // an ExtendedRequest with the message ID 1
	if _, err := io.WriteString(c, request); err != nil {
		return err
	}
	answer, err := ber.ReadPacket(newBoundedConn(c, 1<<20))
	if err != nil {
		return err
	}
	if len(answer.Children) < 2 || len(answer.Children[1].Children) < 3 {
		return errNotLDAP
	}
	return goldap.GetLDAPError(answer)
}
