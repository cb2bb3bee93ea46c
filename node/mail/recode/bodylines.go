package recode

import "io"

const (
	// bytesPerPart is the number of bytes that are read of each part, as with Postfix's body_checks_size_limit.
	bytesPerPart = 50 << 10
	// bytesInAll bounds the lines of one message. Each line also counts with lineCost.
	bytesInAll, lineCost = 8 << 20, 16
)

// BodyLines calls each with the lines that Postfix shows to body_checks: the start of each part, not decoded and
// without empty lines. A message beyond the bounds of this package is an error.
func BodyLines(message io.Reader, each func(line string)) error {
	return walkLax(message, &lineCollector{each: each})
}

type lineCollector struct {
	each         func(string)
	inPart, size int
}

func (c *lineCollector) body(b []byte, crlf bool) error {
	if len(b) > 0 && c.inPart < bytesPerPart {
		c.each(string(b))
		c.size += len(b) + lineCost
	}
	c.inPart += len(b)
	if crlf {
		c.inPart++
	}
	if c.size > bytesInAll {
		return refuse("the message has too many large parts")
	}
	return nil
}

func (c *lineCollector) frame([]byte) error {
	c.inPart = 0
	return nil
}

func (c *lineCollector) filler(b []byte, crlf bool) error { return c.body(b, crlf) }
func (*lineCollector) header(*entity) error               { return nil }
func (*lineCollector) end(bool) error                     { return nil }
