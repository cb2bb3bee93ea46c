package maillog

import (
	"net/netip"
	"strconv"
	"strings"
)

// cutHost reads "name[192.0.2.1]" with an optional port.
func cutHost(s string) (name string, addr netip.Addr, port int, rest string, ok bool) {
	name, s, _ = strings.Cut(s, "[")
	ip, rest, _ := strings.Cut(s, "]")
	if ip == "" || strings.Contains(name, " ") {
		return "", addr, 0, "", false
	}
	if addr = parseAddr(ip); !addr.IsValid() {
		return "", addr, 0, "", false
	}
	if digits := strings.TrimPrefix(rest, ":"); len(digits) < len(rest) {
		after := strings.TrimLeft(digits, "0123456789")
		if number := digits[:len(digits)-len(after)]; number != "" { // an error is slow to make, and each refusal has ": " here
			if n, err := strconv.ParseUint(number, 10, 16); err == nil {
				port, rest = int(n), after
			}
		}
	}
	return name, addr, port, rest, true
}

// cutClient reads a client. Postfix names it "unknown" unless its name is verified.
func cutClient(s, tag string) (c Client, rest string, ok bool) {
	name, addr, _, rest, ok := cutHost(s)
	c = Client{Addr: addr, NameKnown: name != "", Port: portOf(tag)}
	if name != "unknown" {
		c.Name = keep(name)
	}
	return c, rest, ok
}

// attribute is the value behind a name such as "helo=<", up to end.
func attribute(text, name, end string) (string, bool) {
	_, value, ok := strings.Cut(text, name)
	value, _, _ = strings.Cut(value, end)
	return value, ok
}

// connection follows the lines of smtpd that have no queue ID.
func (p *postfix) connection(rec *record) {
	key := onHost{rec.host, rec.pid}
	if text, ok := strings.CutPrefix(rec.text, "connect from "); ok {
		p.sessions.end(key)
		if _, addr, _, _, ok := cutHost(text); ok {
			p.sessions.add(key.keep(), &session{client: Client{Addr: addr}})
		}
		return
	}
	s, ok := p.sessions.get(key)
	switch {
	case !ok:
	case strings.HasPrefix(rec.text, proxyAccept):
		p.proxied(rec, s)
	case !s.isClientOf(rec.text):
	case strings.HasPrefix(rec.text, "disconnect from "):
		// Since Postfix 3.0 the line counts the commands. "auth=0/1" is one that failed.
		succeeded := func(command string) bool {
			count, ok := attribute(rec.text, command, " ")
			return ok && !strings.HasPrefix(count, "0")
		}
		if succeeded(" starttls=") || portOf(rec.tag) == 465 {
			s.client.TLS = Yes
		} else if s.client.TLS == Unknown && strings.Contains(rec.text, " commands=") {
			s.client.TLS = No
		}
		s.client.SignedIn = s.client.SignedIn || succeeded(" auth=")
		p.sessions.end(key)
	case strings.Contains(rec.text, "TLS connection established from "):
		s.client.TLS = Yes
	}
}

// isClientOf keeps sessions apart whose process IDs are cut short or missing.
func (s *session) isClientOf(text string) bool {
	_, client, _ := strings.Cut(text, " from ")
	_, addr, _, _, _ := cutHost(client)
	return addr == s.client.Addr
}

// join finds the session of a message, and shares the account with it: before Postfix 3.9, a
// refusal does not name the account.
func (p *postfix) join(e *entry, rec *record, attributes string) {
	if account, ok := attribute(attributes, "sasl_username=", ", "); ok {
		account, _, _ = strings.Cut(account, " sasl_")
		e.Client.Account, e.Client.SignedIn = keep(account), true
		mechanism, _ := attribute(attributes, "sasl_method=", ",")
		e.Client.Mechanism = keep(strings.ToUpper(mechanism))
		p.r.signedIn(&e.Client)
	}
	s, ok := p.sessions.get(onHost{rec.host, rec.pid})
	if !ok || s.client.Addr != e.Client.Addr {
		return
	}
	if e.session = s; e.Client.SignedIn {
		s.client.Account = e.Client.Account
	}
	e.Client.Account = s.client.Account
}

// client reads "name[192.0.2.1], sasl_method=PLAIN, sasl_username=ada".
func (p *postfix) client(key onHost, rec *record, text string) bool {
	c, attributes, ok := cutClient(text, rec.tag)
	switch {
	case !ok:
		return key.id == "NOQUEUE"
	case key.id == "NOQUEUE":
		e := &entry{Message: Message{Client: c}}
		if p.join(e, rec, attributes); e.session != nil {
			e.session.proxied = &e.Client
		}
	default:
		e := p.begin(key, rec)
		e.Client = c
		p.join(e, rec, attributes)
	}
	return true
}

// verdict reads what follows "reject: ", "discard: " or "hold: ". smtpd and milters write
//
//	RCPT from name[192.0.2.1]: 554 5.7.1 TEXT; from=<a> to=<b> proto=ESMTP helo=<c>
//
// and the checks of the content write
//
//	header Subject: x from name[192.0.2.1]; from=<a> to=<b> proto=ESMTP helo=<c>: 5.7.1 TEXT
func (p *postfix) verdict(key onHost, rec *record, daemon, action string, fate Fate, text string) bool {
	reason, attributes := text, ""
	for _, first := range []string{"; from=<", "; proto="} {
		if i := strings.Index(text, first); i >= 0 {
			reason, attributes = text[:i], text[i+1:]
			break
		}
	}
	sender, _ := attribute(attributes, " from=<", ">")
	r := Result{Fate: fate, Text: reason}
	r.Recipient, _ = attribute(attributes, " to=<", ">")
	r.Final = r.Recipient
	stage, rest, _ := strings.Cut(reason, " from ")
	c, reply, named := cutClient(rest, rec.tag)
	if named && !strings.Contains(stage, " ") {
		r.Text = strings.TrimPrefix(reply, ": ")
	}
	if daemon == "cleanup" {
		// Only the last recipient is named.
		r.ByContent = true
		e := p.entry(key)
		if e.Sender = keep(sender); r.Recipient != "" {
			e.set(r)
		}
		if fate != Held {
			p.messages.end(key)
		}
		return true
	}
	switch {
	case !named:
		return false
	case stage == "VRFY" || stage == "ETRN":
		return true
	}
	hello, _ := attribute(attributes, " helo=<", ">")
	c.Hello, r.ByContent = keep(hello), strings.HasPrefix(action, "milter-")
	if account, ok := attribute(reason, "not owned by user ", " "); ok {
		c.Account, c.SignedIn = keep(account), true
	}
	e := &entry{began: true, Message: Message{Time: rec.time(p.r.modified), Place: p.r.place, Client: c, Sender: keep(sender)}}
	p.join(e, rec, attributes)
	e.set(r)
	p.finish(e)
	return true
}
