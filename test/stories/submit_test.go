package stories

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"net/textproto"
	"strings"
	"sync/atomic"
)

// draft is a message to submit. A large one has more than 20 KiB, and an urgent one has a high priority.
type draft struct {
	from          string
	to            []string
	large, urgent bool
	node          int
	header        string            // further fields
	parameters    string            // of MAIL, each after a space
	notify        map[string]string // by recipient, in place of the usual value
}

func (w *world) send(from string, to ...string) (name string) {
	return w.submit(draft{from: from, to: to})
}

// submit is for a message that must be accepted.
func (w *world) submit(d draft) (name string) {
	name, refusal := w.offer(d)
	if refusal != "" {
		w.t.Fatalf("submitting %s: %s", name, refusal)
	}
	return name
}

// offer hands a message to a node. By default it asks for no reports, which would be more mail for the hosts.
func (w *world) offer(d draft) (name, refusal string) {
	from, to := d.from, d.to
	w.sent++
	name = messageName(w.sent)
	if len(to) == 0 {
		to = []string{name + usualDomain}
	}
	w.journal.submitted(name, to)
	notify := "NEVER"
	if w.reports {
		notify = "FAILURE,DELAY"
	}
	text := fmt.Sprintf("From: %s\r\nTo: %s\r\nSubject: %s\r\nMessage-ID: <%[3]s@example.com>\r\n\r\nA page.\r\n.", from, strings.Join(to[:min(len(to), 20)], ", "), name)
	if d.large {
		text = strings.Replace(text, "A page.\r\n", strings.Repeat("A page.\r\n", 2400), 1)
	}
	text = d.header + text
	if d.urgent {
		text = "Importance: high\r\n" + text
	}
	conn, err := w.devices.DialContext(w.t.Context(), "tcp", fmt.Sprintf("198.51.100.%d:2525", d.node+1))
	must(w.t, err)
	client := textproto.NewConn(conn)
	defer client.Close()
	_, _, err = client.ReadResponse(220)
	must(w.t, err)
	agrees := func(line string, concerned ...string) bool {
		must(w.t, client.PrintfLine("%s", line))
		code, reply, err := client.ReadResponse(0)
		must(w.t, err)
		if code >= 400 {
			refusal = fmt.Sprint(code, " ", reply)
			w.journal.refused(name, refusal, concerned)
		}
		return code < 400
	}
	var accepted []string
	if agrees("EHLO scanner.example.com", to...) && agrees("MAIL FROM:<"+from+">"+d.parameters, to...) {
		for _, a := range to {
			if agrees("RCPT TO:<"+a+"> NOTIFY="+cmp.Or(d.notify[a], notify), a) {
				accepted = append(accepted, a)
			}
		}
	}
	if accepted != nil && agrees("DATA", accepted...) {
		agrees(text, accepted...)
	}
	if !strings.HasPrefix(refusal, "421") { // The node has closed the connection.
		must(w.t, client.PrintfLine("QUIT"))
	}
	return name, refusal
}

func (w *world) listen(binding string) (net.Listener, error) {
	if strings.HasSuffix(binding, ":2525") || binding == apiAddress {
		l := port{w.devices.Listen(binding), &w.client}
		if w.truePorts {
			return truePort{l, netip.MustParseAddrPort(binding)}, nil
		}
		return l, nil
	}
	return port{w.lan.Listen(binding), new(atomic.Int32)}, nil
}

// port gives its clients an address that may relay.
type port struct {
	net.Listener
	client *atomic.Int32
}

func (p port) Accept() (net.Conn, error) {
	conn, err := p.Listener.Accept()
	if err != nil {
		return nil, err
	}
	from := netip.AddrFrom4([4]byte{198, 51, 100, byte(cmp.Or(p.client.Load(), 99))})
	return socket{conn, netip.AddrPortFrom(from, 1024), func() {}}, nil
}

// truePort gives its connections the local address of the binding.
type truePort struct {
	net.Listener
	at netip.AddrPort
}

func (p truePort) Accept() (net.Conn, error) {
	conn, err := p.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return connectionAt{conn, p.at}, nil
}

type connectionAt struct {
	net.Conn
	local netip.AddrPort
}

func (c connectionAt) LocalAddr() net.Addr { return net.TCPAddrFromAddrPort(c.local) }
