package console

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
)

// maxPlainRequest bounds what is read of a request without TLS. The time limit of the handshake applies to it.
const maxPlainRequest = 16 << 10

// Redirecting sends a browser that speaks plain HTTP to the same page with HTTPS. The listener belongs
// below [Limit] and TLS. own is the host and port for a request that does not name this console.
func (c *Console) Redirecting(l net.Listener, own string) net.Listener { return redirecting{l, c, own} }

type redirecting struct {
	net.Listener
	console *Console
	own     string
}

func (l redirecting) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &mayBePlain{Conn: conn, from: l}, nil
}

// mayBePlain is a connection whose first octet tells TLS from HTTP.
type mayBePlain struct {
	net.Conn
	from   redirecting
	looked bool
}

func (c *mayBePlain) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if c.looked || n == 0 {
		return n, err
	}
	c.looked = true
	if b[0] < 'A' || b[0] > 'Z' { // No record of TLS begins like a method.
		return n, err
	}
	req, err := http.ReadRequest(bufio.NewReader(io.LimitReader(io.MultiReader(bytes.NewReader(b[:n]), c.Conn), maxPlainRequest)))
	to := url.URL{Scheme: "https", Host: c.from.own, Path: "/"}
	if err == nil {
		to = c.from.secure(req)
	}
	// The status 303 keeps a browser from repeating a POST. If the write fails, the browser has gone.
	_, _ = fmt.Fprintf(c.Conn, "HTTP/1.1 303 See Other\r\nLocation: %s\r\nCache-Control: no-store\r\nContent-Length: 0\r\nConnection: close\r\n\r\n", &to)
	return 0, io.EOF
}

// secure keeps the host of a request only if it names this console, so that no stranger chooses where the redirect leads.
// The port is kept with it, because a tunnel or a container may have changed the port.
func (l redirecting) secure(req *http.Request) url.URL {
	to := url.URL{Scheme: "https", Host: l.own, Path: "/"}
	host, port, _ := net.SplitHostPort(req.Host)
	_, badPort := strconv.ParseUint(port, 10, 16)
	if badPort == nil && !strings.Contains(host, "%") && l.console.isCalled(req.Host) {
		to.Host = net.JoinHostPort(host, port)
	}
	if strings.HasPrefix(req.URL.Path, "/") {
		to.Path, to.RawQuery = req.URL.Path, req.URL.Query().Encode()
	}
	return to
}
