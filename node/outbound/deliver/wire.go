package deliver

import (
	"net"
	"sync/atomic"
	"time"
)

// wire is the connection below the buffers. It counts the octets that were handed to the kernel, so that
// the reader can recognise a reply that comes too early. It sets a deadline for each write, and beforeRead
// sets the one for reads.
type wire struct {
	net.Conn
	block      time.Duration
	handed     atomic.Int64 // octets given to Conn.Write, counted before the call
	written    atomic.Int64 // the same, counted after the call
	beforeRead func()
	afterWrite func()
	pace       func(n int) int // as mail.Pacer; nil: no limit
}

func (w *wire) Read(b []byte) (int, error) {
	if w.beforeRead != nil {
		w.beforeRead()
	}
	return w.Conn.Read(b)
}

func (w *wire) Write(b []byte) (done int, err error) {
	if w.pace == nil {
		return w.write(b)
	}
	for done < len(b) && err == nil {
		n := w.pace(len(b) - done)
		n, err = w.write(b[done : done+n])
		done += n
	}
	return done, err
}

func (w *wire) write(b []byte) (int, error) {
	w.handed.Add(int64(len(b)))
	if err := w.SetWriteDeadline(time.Now().Add(w.block)); err != nil {
		return 0, err
	}
	n, err := w.Conn.Write(b)
	w.written.Add(int64(n))
	if err == nil && w.afterWrite != nil {
		w.afterWrite()
	}
	return n, err
}
