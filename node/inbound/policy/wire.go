package policy

import (
	"bufio"
	"errors"
	"fmt"
	"strings"

	"github.com/postroad/postroad/node/mail/access"
)

// Bounds of a reply.
const (
	maxLine  = 8 << 10
	maxLines = 100
)

// Request has the attributes of a request, each as its name and its value.
type Request [][2]string

// encode replaces control characters, so that a stranger's text cannot begin an attribute of its own.
func (r Request) encode() []byte {
	b := []byte("request=smtpd_access_policy\n")
	for _, attribute := range r {
		b = append(append(b, attribute[0]...), '=')
		for _, c := range []byte(attribute[1]) {
			if c < ' ' || c == 0x7f {
				c = '?'
			}
			b = append(b, c)
		}
		b = append(b, '\n')
	}
	return append(b, '\n')
}

// ErrAction is a well-formed reply whose action cannot be taken.
var ErrAction = errors.New("the answer cannot be used")

// readReply reads attributes up to an empty line. The first action counts.
func readReply(in *bufio.Reader) (access.Action, error) {
	action := ""
	found := false
	for range maxLines {
		raw, err := in.ReadSlice('\n')
		if errors.Is(err, bufio.ErrBufferFull) {
			return access.Action{}, fmt.Errorf("the reply has a line of more than %d bytes", maxLine)
		} else if err != nil {
			return access.Action{}, fmt.Errorf("no complete reply: %w", err)
		}
		line := strings.TrimRight(string(raw), "\r\n")
		name, value, isAttribute := strings.Cut(line, "=")
		switch {
		case line == "" && found:
			a, err := access.Parse(action)
			if err != nil {
				return access.Action{}, fmt.Errorf("%w: %w", ErrAction, err)
			}
			return a, nil
		case line == "":
			return access.Action{}, errors.New("the reply has no action")
		case !isAttribute:
			return access.Action{}, fmt.Errorf("the reply has the line %.60q, which is not name=value", line)
		case name == "action" && !found:
			action, found = value, true
		}
	}
	return access.Action{}, fmt.Errorf("the reply has more than %d lines", maxLines)
}
