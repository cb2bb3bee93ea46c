package maillog

import (
	"net/netip"
	"strconv"
	"strings"
)

// exchangeReceive reads RECV*.LOG, which has each command and each reply. It does not say where the
// mail went.
type exchangeReceive struct {
	r        *reader
	sessions table[string, *receiveSession]
	proxied  *proxied
}

type receiveSession struct {
	dialogue
	// asked are the commands that wait for their replies. With pipelining there are several.
	asked []command
	// internal says that the client is another Exchange server, or the front end of this one.
	internal bool
	// frontEnd is the ID of the session that the front end has passed on as this one.
	frontEnd string
}

type command struct{ verb, argument string }

func newExchangeReceive(r *reader) *exchangeReceive {
	x := &exchangeReceive{r: r, proxied: newProxied(r.take)}
	x.sessions.evict = func(*receiveSession) {}
	return x
}

// parseEndpoint reads an address with its port. Exchange may write IPv6 without brackets.
func parseEndpoint(s string) (netip.Addr, int) {
	i := strings.LastIndexByte(s, ':')
	port, _ := strconv.ParseUint(s[i+1:], 10, 16)
	return parseAddr(strings.Trim(s[:max(i, 0)], "[]")), int(port)
}

func (x *exchangeReceive) rows(c columns) func(string) bool {
	at, id, local, remote := c.find("date-time"), c.find("session-id"), c.find("local-endpoint"), c.find("remote-endpoint")
	event, data, context := c.find("event"), c.find("data"), c.find("context")
	return func(line string) bool {
		row := x.r.w3c.csv(line)
		if len(row) <= int(data) || !isDate(at.of(row)) {
			return false
		}
		key := id.of(row)
		s, ok := x.sessions.get(key)
		if !ok || event.of(row) == "+" {
			s = &receiveSession{}
			if s.client.Addr, _ = parseEndpoint(remote.of(row)); !s.client.Addr.IsValid() {
				return false
			}
			if _, s.client.Port = parseEndpoint(local.of(row)); event.of(row) == "+" {
				s.client.TLS = No
			}
			x.sessions.take(key)
			x.sessions.add(keep(key), s)
		}
		switch event.of(row) {
		case "-":
			x.sessions.take(key)
		case "<":
			s.command(data.of(row))
		case ">":
			x.reply(s, at.of(row), data.of(row))
			x.sessions.weigh(key, s.weight()+len(s.asked))
		case "*":
			x.remark(key, s, data.of(row), context.of(row))
		}
		return true
	}
}

// remark looks for the account in a line that is neither a command nor a reply.
func (x *exchangeReceive) remark(id string, s *receiveSession, data, context string) {
	account, ok := data, context == "authenticated"
	if !ok && !s.client.SignedIn {
		account, ok = proxiedAccount(context)
	}
	if !ok {
		return
	}
	s.client.Account, s.client.SignedIn = keep(account), true
	x.r.signedIn(&s.client)
	if !s.internal {
		x.proxied.signedIn(id, s.client)
	}
}

func (s *receiveSession) command(line string) {
	const maxPipelined = 1000
	verb, argument := word(line)
	switch verb = strings.ToUpper(verb); verb {
	case "HELO", "EHLO":
		s.asked, s.open = nil, nil
		if s.client.Hello == "" {
			s.client.Hello = keep(argument)
		}
	case "AUTH":
		mechanism, _ := word(argument)
		s.client.Mechanism = keep(strings.ToUpper(mechanism))
	case "STARTTLS":
		s.client.TLS = Yes
	case "X-ANONYMOUSTLS", "X-EXPS", "XPROXYFROM":
		s.internal = true
	case "XPROXY":
		// The front end has let a client sign in, and passes the rest of its session on.
		ip, _ := attribute(argument, " IP=", " ")
		hello, _ := attribute(argument, " DOMAIN=", " ")
		id, _ := attribute(argument, "SID=", " ")
		if addr := parseAddr(ip); addr.IsValid() {
			s.frontEnd = keep(id)
			s.client, s.internal = Client{Addr: addr, Hello: keep(hello), SignedIn: true, Port: 587}, false
		}
	case "MAIL", "RCPT", "DATA", "BDAT", "RSET", "NOOP":
		if len(s.asked) < maxPipelined {
			s.asked = append(s.asked, command{keep(verb), keep(argument)})
		}
	}
}

func (x *exchangeReceive) reply(s *receiveSession, at, reply string) {
	if len(s.asked) == 0 || strings.HasPrefix(reply, "354") || len(reply) > 3 && reply[3] == '-' {
		return
	}
	var e *entry
	c := s.asked[0]
	s.asked = s.asked[1:]
	switch c.verb {
	case "MAIL":
		sender, parameters := pathOf(c.argument, " ")
		declared, _ := attribute(strings.ToUpper(parameters), "SIZE=", " ")
		size, _ := strconv.ParseInt(declared, 10, 64)
		e = s.mail(parseW3CTime(at), x.r.place, sender, size, reply)
	case "RCPT":
		to, _ := pathOf(c.argument, " ")
		e = s.rcpt(to, reply)
	case "RSET":
		s.open = nil
	case "DATA", "BDAT":
		if c.verb == "DATA" || isRefusal(reply) || strings.HasSuffix(strings.ToUpper(c.argument), "LAST") {
			e = s.content(reply)
		}
	}
	switch {
	case e == nil:
	case isHealthProbe(e.Sender) || isHealthProbe(e.Results[0].Recipient):
		x.r.LeftOut[leftProbe]++
	case s.internal:
		x.r.LeftOut[leftInternal]++
	case s.frontEnd != "":
		x.proxied.message(s.frontEnd, e)
	default:
		x.r.take(&e.Message)
	}
}
