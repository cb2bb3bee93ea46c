package smtpd

import (
	"bytes"
	"errors"
	"io"
	"os"
	"time"
)

// looseEndSilence is how long a client must be silent after an irregular end of the content.
const looseEndSilence = 2 * time.Second

// looseDots decodes the content of DATA where bare line feeds are allowed. A [repair] behind it
// corrects the line ends. SMTP smuggling needs a client and a server that disagree about where the
// content ends, so the end depends on what the client has shown of itself:
//
//   - A client that ended the command DATA with a bare LF takes LF for a line end, and stuffs the
//     dots behind it. A dot on a line of its own ends its content.
//   - Any other client may be passing on a stranger's LF.LF as text. That sequence, like LF.CRLF and
//     CRLF.LF, ends the content only if the client then waits for the reply. A stranger might bring
//     such a pause about, so the connection also takes no further message.
type looseDots struct {
	c       *Conn
	time    contentClock
	lfLines bool    // DATA ended with a bare LF
	last    [2]byte // the last octets that were consumed
	done    bool
}

func newLooseDots(c *Conn) *looseDots {
	return &looseDots{c: c, time: c.contentClock(), lfLines: c.bareCommand, last: [2]byte{'\r', '\n'}}
}

// ready: four octets are enough to see that a dot does not wait for silence.
func (d *looseDots) ready() bool { return len(d.c.in.window()) > 3 }

func (d *looseDots) next() ([]byte, error) {
	in := &d.c.in
	for !d.done {
		win := in.window()
		var err error
		switch dot := d.last[1] == '\n' && len(win) > 0 && win[0] == '.'; {
		case len(win) == 0, dot && len(win) < 3 && begins(win, ".\r"):
			err = d.time.fill(d.c)
		case dot:
			err = d.dot(win)
		default:
			if i := bytes.Index(win, []byte("\n.")); i >= 0 {
				win = win[:i+1]
			}
			d.last = [2]byte{d.last[1], win[len(win)-1]}
			if len(win) > 1 {
				d.last[0] = win[len(win)-2]
			}
			in.advance(len(win))
			return win, nil
		}
		if err != nil {
			return nil, err
		}
	}
	return nil, io.EOF
}

// dot decides on the dot that begins win and a line.
func (d *looseDots) dot(win []byte) (err error) {
	c := d.c
	afterCRLF := d.last[0] == '\r'
	end := 0
	if win[1] == '\n' {
		end = 2
	} else if win[1] == '\r' && win[2] == '\n' {
		end = 3
	}
	regular := afterCRLF && end == 3
	isDoubled := win[1] == '.' // as in [dots.scan]
	if d.done = regular || d.lfLines && end > 0; !d.done && end == len(win) {
		d.done, err = d.silent()
		c.lastMessage = d.done
	}
	d.last[1] = '.'
	switch {
	case d.done:
		c.in.advance(end)
		if !regular {
			c.tx.allowed |= BareLineFeeds
		}
	case afterCRLF || d.lfLines || isDoubled:
		c.in.advance(1)
	}
	return err
}

// silent says whether the client sends nothing more for a while.
func (d *looseDots) silent() (bool, error) {
	d.c.flush()
	d.c.raw.SetReadDeadline(time.Now().Add(looseEndSilence))
	err := d.c.in.fill()
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return true, nil
	}
	return false, err
}
