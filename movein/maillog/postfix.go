package maillog

import (
	"slices"
	"strconv"
	"strings"
)

// postfix joins the lines that Postfix's programs write about one queue ID.
type postfix struct {
	r        *reader
	messages table[onHost, *entry]   // by queue ID
	sessions table[onHost, *session] // by the process ID of smtpd
	held     int                     // the weight of the messages that wait for their sessions
	removed  table[onHost, *entry]   // the latest messages that have left the queue
	hosts    []string                // the first few that have had messages
	count    int64                   // of the messages so far

	filters   map[string]bool // the hops that are known to be content filters
	mayReturn bool            // some message has that mark
}

// onHost is an ID that is unique on one host. A central syslog has the lines of several.
type onHost struct{ host, id string }

func (k onHost) keep() onHost { return onHost{keep(k.host), keep(k.id)} }

// session is an SMTP connection. By default only its last line says whether it had TLS, so its
// messages wait for that line.
type session struct {
	client Client
	over   bool
	done   []*entry
	// proxied is the client, with its account, while a filter before the queue has its message.
	proxied *Client
}

func newPostfix(r *reader) *postfix {
	p := &postfix{r: r, filters: map[string]bool{}}
	p.messages.evict, p.removed.evict, p.sessions.evict = p.finish, p.finish, p.endSession
	return p
}

// daemonOf is the program in a tag, or "" if the tag is not Postfix's. syslog_name may be anything.
func daemonOf(tag string) string {
	i := strings.LastIndexByte(tag, '/')
	switch daemon := tag[i+1:]; daemon {
	case "smtpd", "cleanup", "qmgr", "smtp", "lmtp", "local", "virtual", "pipe", "pickup", "bounce", "error", "discard", "postscreen":
		if i > 0 {
			return daemon
		}
	default:
		if strings.HasPrefix(tag, "postfix") {
			return daemon
		}
	}
	return ""
}

// portOf is the port that the name of a service stands for, as in "postfix/submission/smtpd".
func portOf(tag string) int {
	for part := range strings.FieldsFuncSeq(tag, func(r rune) bool { return r == '/' || r == '-' || r == ':' }) {
		switch part {
		case "submission":
			return 587
		case "submissions", "smtps":
			return 465
		}
		if isDigits(part) {
			if n, err := strconv.ParseUint(part, 10, 16); err == nil && n >= 25 { // "postfix-2" is an instance
				return int(n)
			}
		}
	}
	return 0
}

// isQueueID knows the short hexadecimal form and that of enable_long_queue_ids.
func isQueueID(s string) bool {
	hexadecimal := true
	for i := range len(s) {
		switch c := s[i]; {
		case c >= '0' && c <= '9' || c >= 'A' && c <= 'F':
		case c >= 'G' && c <= 'Z' || c >= 'a' && c <= 'z':
			hexadecimal = false
		default:
			return false
		}
	}
	return hexadecimal && len(s) >= 5 || len(s) >= 12 && strings.Contains(s, "z")
}

// record says whether the line was understood.
func (p *postfix) record(rec *record) bool {
	daemon := daemonOf(rec.tag)
	if daemon == "" {
		p.r.OtherPrograms++
		return true
	}
	p.r.found("Postfix")
	if text, ok := strings.CutPrefix(rec.text, "message repeated "); ok {
		return p.repeated(rec, text)
	}
	if daemon == rec.tag {
		daemon = daemonByText(rec.text)
	}
	id, text, _ := strings.Cut(rec.text, ": ")
	if id != "NOQUEUE" && !isQueueID(id) {
		if daemon == "smtpd" {
			p.connection(rec)
		}
		return rec.text != ""
	}
	key := onHost{rec.host, id}
	switch {
	case strings.HasPrefix(text, "to=<"):
		return p.delivery(p.underAnyHost(key), daemon, text)
	case strings.HasPrefix(text, "from=<"):
		return p.queued(key, text)
	case text == "removed":
		if e, ok := p.messages.take(key); ok {
			e.Complete = true
			p.remove(key, e)
		}
		return true
	case strings.HasPrefix(text, "message-id="):
		if first := p.underAnyHost(key); first != key {
			if e, _ := p.messages.get(first); !e.queued {
				p.messages.take(first)
				p.messages.add(key.keep(), e)
			}
		}
		e := p.entry(key)
		e.own, e.messageID = !e.began, keep(text[len("message-id="):])
		return true
	case strings.HasPrefix(text, "client="):
		return p.client(key, rec, text[len("client="):])
	case strings.HasPrefix(text, "uid="):
		e := p.begin(key, rec)
		uid, _ := word(text[len("uid="):])
		e.Client.User = keep(uid)
		return true
	}
	action, text, _ := strings.Cut(text, ": ")
	switch strings.TrimPrefix(action, "milter-") {
	case "reject":
		return p.verdict(key, rec, daemon, action, Refused, text)
	case "discard":
		return p.verdict(key, rec, daemon, action, Discarded, text)
	case "hold":
		return p.verdict(key, rec, daemon, action, Held, text)
	}
	return isRemark(action)
}

// isRemark knows the lines about a message that say nothing about its way.
func isRemark(text string) bool {
	return slices.ContainsFunc([]string{
		"host ", "lost connection", "conversation with", "sender ", "postmaster ", "resent-message-id=", "enabling PIX",
		"warn", "info", "replace", "prepend", "strip", "filter", "redirect", "bcc", "pass", "reject_warning", "permit", "milter-", "proxy-",
		"Cannot start TLS", "Server certificate", "server certificate", "TLS", "SASL", "REQUIRETLS", "SMTPUTF8", "breaking line",
		"skipped", "requeued", "released from hold", "placed on hold", "expired", "removed", "message size", "DNS",
	}, func(prefix string) bool { return strings.HasPrefix(text, prefix) })
}

// repeated reads rsyslog's "message repeated 3 times: [ TEXT]".
func (p *postfix) repeated(rec *record, text string) bool {
	const most = 1000
	count, text, ok := strings.Cut(text, " times: [")
	n, err := strconv.Atoi(count)
	rec.text = strings.TrimSpace(strings.TrimSuffix(text, "]"))
	ok = ok && err == nil && !strings.HasPrefix(rec.text, "message repeated ")
	for i := 0; ok && i < min(n, most); i++ {
		ok = p.record(rec)
	}
	return ok
}

func (p *postfix) entry(key onHost) *entry {
	e, ok := p.messages.get(key)
	if !ok {
		p.count++
		e = &entry{number: p.count}
		p.messages.add(key.keep(), e)
		if len(p.hosts) < maxHosts && !slices.Contains(p.hosts, key.host) {
			p.hosts = append(p.hosts, keep(key.host))
		}
	}
	return e
}

const maxHosts = 64

// underAnyHost finds a message that the line's own host does not have. In maillog_file, a service
// with its own myhostname writes that name as the host.
func (p *postfix) underAnyHost(key onHost) onHost {
	if _, ok := p.messages.get(key); !ok {
		for _, host := range p.hosts {
			if _, ok := p.messages.get(onHost{host, key.id}); ok {
				return onHost{host, key.id}
			}
		}
	}
	return key
}

// begin starts a message. Short queue IDs are used again.
func (p *postfix) begin(key onHost, rec *record) *entry {
	if e, ok := p.messages.get(key); ok && (e.began || e.queued) {
		p.messages.end(key)
	}
	e := p.entry(key)
	e.began, e.own, e.Place, e.Time = true, false, p.r.place, rec.time(p.r.modified)
	return e
}

// finish hands a message over, unless it has to wait for its other parts or for its session.
func (p *postfix) finish(e *entry) {
	if e.waits--; e.waits >= 0 {
		return
	}
	p.skipFilter(e)
	if e.parent == nil {
		p.release(e)
		return
	}
	if !e.began { // an alias has forwarded it
		for _, r := range e.Results {
			e.parent.set(r)
		}
		e.parent.Complete = e.parent.Complete && e.Complete
	}
	p.finish(e.parent)
}

func (p *postfix) release(e *entry) {
	switch s := e.session; {
	case len(e.Results) == 0 && !e.queued: // the client gave up
	case e.own:
		p.r.LeftOut[leftOwn]++
	case !e.began:
		p.r.LeftOut[leftEarlier]++
	case len(e.Results) == 0:
		p.r.LeftOut[leftNoRecipient]++
	case s != nil && !s.over && s.client.TLS == Unknown && p.held < maxWeight/4:
		s.done = append(s.done, e)
		p.held += e.weight()
	default:
		p.hand(e)
	}
}

func (p *postfix) hand(e *entry) {
	if s := e.session; s != nil {
		e.Client.TLS = s.client.TLS
		e.Client.SignedIn = e.Client.SignedIn || s.client.SignedIn
	}
	p.r.take(&e.Message)
}

func (p *postfix) endSession(s *session) {
	s.over = true
	for _, e := range s.done {
		p.held -= e.weight()
		p.hand(e)
	}
	s.done = nil
}

// queued reads "from=<a@example.com>, size=512, nrcpt=1 (queue active)".
func (p *postfix) queued(key onHost, text string) bool {
	sender, rest, ok := strings.Cut(text[len("from=<"):], ">, size=")
	if !ok {
		return strings.Contains(text, ">, status=") // it has expired
	}
	if e := p.entry(key); !e.queued {
		size, _, _ := strings.Cut(rest, ",")
		e.queued, e.Sender = true, keep(sender)
		e.Size, _ = strconv.ParseInt(size, 10, 64)
		if p.mayReturn && e.isFromThisHost() {
			p.nearby(key.host, func(first *entry) { first.adoptTwin(e) })
		}
	}
	return true
}

// delivery reads "to=<a>, orig_to=<b>, relay=host[192.0.2.1]:25, ..., status=sent (250 Ok)".
func (p *postfix) delivery(key onHost, daemon, text string) bool {
	addresses, rest, ok := strings.Cut(text[len("to=<"):], ">, relay=")
	relay, rest, _ := strings.Cut(rest, ", ")
	_, rest, hasStatus := strings.Cut(rest, "status=")
	if !ok || !hasStatus {
		return false
	}
	status, reason := word(rest)
	reason = strings.TrimSuffix(strings.TrimPrefix(reason, "("), ")")
	if status == "deliverable" || status == "undeliverable" { // an address was verified
		return true
	}
	r := resultOf(daemon, relay, status, reason)
	if r.Final, r.Recipient, ok = strings.Cut(addresses, ">, orig_to=<"); !ok {
		r.Recipient = r.Final
	}
	e := p.entry(key)
	if id, forwarded := strings.CutPrefix(reason, "forwarded as "); forwarded && daemon == "local" {
		switch child, ok := p.lookUp(onHost{key.host, id}); {
		case ok && child.parent == e:
			return true
		case ok && child.own && child.parent == nil && child.waits == 0 && child != e:
			child.parent = e
			e.waits++
			return true
		}
		r.Fate = Accepted
	}
	e.set(r)
	p.handedOn(key.host, e, &r, reason)
	p.messages.weigh(key, e.weight())
	return true
}

func resultOf(daemon, relay, status, reason string) Result {
	r := Result{provisional: status == "deferred"}
	if r.provisional && relay == "none" { // the reason may name the host that did not answer
		if _, tried, ok := strings.Cut(reason, "connect to "); ok {
			relay = tried
		}
	}
	var remote bool
	r.Host, r.Addr, r.Port, _, remote = cutHost(relay)
	switch {
	case remote && daemon != "lmtp":
		r.Fate = Sent
	case daemon == "discard":
		r.Fate, r.Text = Discarded, reason
	case status == "sent" || daemon == "lmtp" && relay != "none":
		r = Result{Fate: Delivered, Addr: r.Addr, Text: relay, provisional: r.provisional}
	case status == "bounced":
		r.Fate, r.Text = Bounced, reason
		r.ByMX = strings.Contains(reason, "Name service error") || strings.Contains(reason, "nullMX")
	}
	return r
}
