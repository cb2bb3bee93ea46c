package stories

import (
	"fmt"
	"net"
	"net/netip"
	"net/textproto"
	"strings"
)

// send submits a message at the first node. It asks for no reports, which would be more mail for the hosts.
func (w *world) send(from string, to ...string) (name string) {
	w.sent++
	name = messageName(w.sent)
	if len(to) == 0 {
		to = []string{name + usualDomain}
	}
	w.journal.submitted(name, to)
	lines := []string{"EHLO scanner.example.com", "MAIL FROM:<" + from + ">"}
	for _, a := range to {
		lines = append(lines, "RCPT TO:<"+a+"> NOTIFY=NEVER")
	}
	text := fmt.Sprintf("From: %s\r\nTo: %s\r\nSubject: %s\r\nMessage-ID: <%[3]s@example.com>\r\n\r\nA page.\r\n.", from, strings.Join(to, ", "), name)
	conn, err := w.devices.DialContext(w.t.Context(), "tcp", "198.51.100.1:2525")
	must(w.t, err)
	client := textproto.NewConn(conn)
	defer client.Close()
	for _, line := range append(lines, "DATA", text, "QUIT") {
		if code, reply, err := client.ReadResponse(0); err != nil || code >= 400 {
			w.t.Fatalf("submitting %s: %d %s (%v)", name, code, reply, err)
		}
		must(w.t, client.PrintfLine("%s", line))
	}
	return name
}

func (w *world) listen(binding string) (net.Listener, error) {
	if strings.HasSuffix(binding, ":2525") {
		return port{w.devices.Listen(binding)}, nil
	}
	return port{w.lan.Listen(binding)}, nil
}

// port gives its clients an address that may relay.
type port struct{ net.Listener }

func (p port) Accept() (net.Conn, error) {
	conn, err := p.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return socket{conn, netip.MustParseAddrPort("198.51.100.99:1024"), func() {}}, nil
}
