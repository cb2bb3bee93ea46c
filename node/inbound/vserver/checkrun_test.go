package vserver

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"net"
	"net/netip"
	"strings"
	"testing"
)

func checkedZone() *zone {
	z := loopback()
	z.null = map[string]bool{"null.test": true}
	for _, name := range []string{"good.test", "spam.test.dbl.test", "mx.partner.test.dbl.test", "1.0.0.127.bl.test", "invalid.dead.test", "good.test.dead.test"} {
		z.a[name] = "127.0.0.2"
	}
	return z
}

func TestChecksAtRcpt(t *testing.T) {
	const helo, from = "good.test", "a@good.test"
	for _, c := range []struct {
		checks, helo, from string
		dns                *zone
		want               string
	}{
		{"{refuse: [invalid-helo]}", "my_pc", from, nil, "250"},
		{"{refuse: [invalid-helo]}", "192.0.2.1", from, nil, "250"},
		{"{refuse: [invalid-helo]}", "my pc", from, nil, "501 5.5.2 <my?pc>: Helo command rejected: Invalid name"},
		{"{refuse: [invalid-helo]}", "[::1]", from, nil, "501 5.5.2 <[::1]>: Helo command rejected: invalid ip address"},
		{"{refuse: [non-fqdn-helo]}", "192.0.2.1", from, nil, "504 5.5.2"},
		{"{refuse: [non-fqdn-helo, unknown-helo]}", "[IPv6:::1]", from, nil, "250"},
		{"{refuse: [unknown-helo]}", "gone.test", from, nil, "450 4.7.1 <gone.test>: Helo command rejected: Host not found"},
		{"{refuse: [non-fqdn-sender]}", helo, "root", nil, "504 5.5.2 <root>: Sender address rejected: need fully-qualified address"},
		{"{refuse: [non-fqdn-sender, unknown-sender-domain]}", helo, "", nil, "250"},
		{"{refuse: [unknown-sender-domain]}", helo, "a@example.test", nil, "250"},
		{"{refuse: [unknown-sender-domain]}", helo, "a@gone.test", nil, "450 4.1.8 <a@gone.test>: Sender address rejected: Domain not found"},
		{"{refuse: [unknown-sender-domain], code: 554}", helo, "a@gone.test", nil, "554 5.1.8"},
		{"{refuse: [unknown-sender-domain], code: 554}", helo, "a@null.test", nil, "550 5.7.27"},
		{"{refuse: [unknown-sender-domain], code: 554}", helo, "a@gone.test", &zone{silent: true}, "450 4.1.8"},
		{"{refuse: [unknown-sender-domain, non-fqdn-helo]}", "pc", from, &zone{silent: true}, "504"},
		{"{refuse: [unknown-sender-domain], dryRun: true}", helo, "a@gone.test", nil, "250"},
		{"{refuse: [unknown-client-name]}", helo, from, nil, "250"},
		{"{refuse: [unknown-client-name], code: 550}", helo, from, &zone{silent: true}, "450 4.7.25"},
		{"{refuse: [unknown-reverse-name]}", helo, from, &zone{ptr: map[string][]string{"127.0.0.1": {"liar.test"}}}, "250"},
		{"{refuse: [unknown-reverse-name]}", helo, from, &zone{}, "450 4.7.1"},
		{"{refuse: [listed-sender-domain], zone: dbl.test}", helo, "a@spam.test", nil, "554 5.7.1 Service unavailable; Sender address [a@spam.test] blocked using a DNS block list"},
		{"{refuse: [listed-sender-domain], zone: dbl.test, answers: [127.0.1.2]}", helo, "a@spam.test", nil, "250"},
		{"{refuse: [listed-client-name], zone: dbl.test}", helo, from, nil, "554 5.7.1"},
		{"{refuse: [listed-client], zone: bl.test}", helo, from, nil, "554 5.7.1"},
		{"{refuse: [listed-helo], zone: dead.test}", helo, from, nil, "250"},
		{"{refuse: [listed-helo], zone: dbl.test}", "spam.test", from, &zone{silent: true}, "250"},
		{"{match: client-name ~ *.partner.test, action: OK}, {action: REJECT}", helo, from, nil, "250"},
		{"{match: client-name ~ *.partner.test, action: OK}, {action: REJECT}", helo, from, &zone{silent: true}, "450"},
		{"{match: client-name ~ *.partner.test, action: OK}, {action: DISCARD}", helo, from, &zone{silent: true}, "450"},
		{"{match: client-name ~ *.partner.test, action: OK}, {refuse: [non-fqdn-helo]}", helo, from, &zone{silent: true}, "250"},
		{"{match: client-name ~ *.spam.test, action: REJECT}", helo, from, &zone{silent: true}, "250"},
		{"{match: client-name != mx.partner.test, action: REJECT}", helo, from, &zone{silent: true}, "450"},
		{"{match: client-name != mx.spam.test, action: OK}, {action: REJECT}", helo, from, &zone{silent: true}, "250"},
		{"{list: helo, action: OK}, {list: sender, match: helo = good.test, action: REJECT no}", helo, from, nil, "554 5.7.1 <a@good.test>: Sender address rejected: no"},
		{"{action: DEFER_IF_PERMIT later}, {action: OK}", helo, from, nil, "450 4.7.1 <bob@example.test>: Recipient address rejected: later"},
		{"{action: DEFER_IF_REJECT 4.2.0 later}, {action: REJECT}", helo, from, nil, "450 4.2.0"},
		{"{action: DEFER_IF_REJECT}", helo, from, nil, "250"},
		{"{refuse: [unlisted-sender]}", helo, "typo@example.test", nil, "550 5.1.0 <typo@example.test>: Sender address rejected: User unknown"},
		{"{refuse: [unlisted-sender]}", helo, "bob@example.test", nil, "250"},
		{"{refuse: [unlisted-sender]}", helo, "postmaster@example.test", nil, "250"},
		{"{refuse: [unlisted-sender]}", helo, "", nil, "250"},
		{"{refuse: [unlisted-sender]}", helo, from, nil, "250"},
		{"{refuse: [unlisted-sender], senderDomains: ['*.good.test']}", helo, "a@lab.good.test", nil, "550 5.1.0"},
		{"{zone: bl.test, answers: ['127.0.[0..9].[1;2]'], action: OK}, {action: REJECT}", helo, from, nil, "250"},
		{"{zone: bl.test, answers: ['127.0.[1..9].2'], action: OK}, {action: REJECT}", helo, from, nil, "554"},
		{"{zone: bl.test, action: OK}, {action: REJECT}", helo, from, &zone{silent: true}, "450"},
		{"{refuse: [listed-client], zones: [{zone: bl.test, weight: 2}, {zone: other.test}], threshold: 2}", helo, from, nil,
			"554 5.7.1 Service unavailable; Client host [127.0.0.1] blocked using a DNS block list"},
		{"{refuse: [listed-client], zones: [{zone: bl.test, weight: 2}, {zone: bl.test, weight: -1}], threshold: 2}", helo, from, nil, "250"},
		{"{refuse: [listed-client], zones: [{zone: bl.test}]}", helo, from, &zone{silent: true}, "250"},
		{"{refuse: [listed-client], zone: bl.test, reply: '{address} is listed'}", helo, from, nil, "554 5.7.1 127.0.0.1 is listed"},
		{"{match: sender-mx = 10.0.0.0/8, action: REJECT}", helo, "a@[10.1.1.1]", nil, "554"},
		{"{match: sender-mx = 127.0.0.0/8, action: REJECT}", helo, from, &zone{silent: true}, "250"},
	} {
		t.Run(c.checks, func(t *testing.T) {
			if c.dns == nil {
				c.dns = checkedZone()
			}
			p := newSite(t, allowsOwnSenders+", oldDevices: {senderDomain: example.test}, checks: ["+c.checks+"]", "", with(c.dns)).connect()
			p.say("EHLO "+c.helo, "250")
			p.say("MAIL FROM:<"+c.from+">", "250")
			p.say("RCPT TO:<bob@example.test>", c.want)
			p.say("RCPT TO:<eve@good.test>", "550 5.7.1 Unable to relay")
			p.say("RCPT TO:<postmaster>", "250")
		})
	}
}

func TestRehearsalJudgesOnlyWhatItKnows(t *testing.T) {
	s := newSite(t, `, checks: [{policyService: {address: "127.0.0.1:1"}}, {refuse: [non-fqdn-helo, unknown-sender-domain]},
		{match: helo = good.test, action: OK}, {action: REJECT}]`, "")
	h := Rehearse(s.book.Config().VirtualServers()[0], Deps{Self: guid(2), Directory: s.book})
	for hello, want := range map[string]int{"": 0, "good.test": 0, "pc": 504, "other.test": 554} {
		got := h.Try(t.Context(), &Attempt{Client: netip.MustParseAddr("192.0.2.1"), Hello: hello, Sender: "a@gone.test", Recipients: []string{"bob@example.test"}})
		if code := cmp.Or(got.Recipients[0], &Refusal{}).Reply.Code; code != want {
			t.Errorf("HELO %q: %d, want %d", hello, code, want)
		}
	}
}

func TestHastyClientsAndMissingHello(t *testing.T) {
	s := newSite(t, ", oldDevices: {requireHello: true}, checks: [{stage: data, refuse: [unauth-pipelining]}]", "")
	s.connect().say("MAIL FROM:<a@good.test>", "503")
	for hello, want := range map[string]string{"EHLO": "354", "HELO": "503 5.5.0 <DATA>: Data command rejected: Improper use"} {
		p := s.connect()
		p.say(hello+" good.test", "250")
		p.say("MAIL FROM:<a@good.test>\r\nRCPT TO:<bob@example.test>\r\nDATA", "250")
		p.expect("250")
		p.expect(want)
		p.conn.Close()
	}
}

func TestPregreet(t *testing.T) {
	s := newSite(t, ", checks: [{refuse: [pregreet]}]", "")
	for _, early := range []bool{true, false} {
		p := s.open()
		if early {
			io.WriteString(p.conn, "NOOP\r\n")
		}
		p.expect("220")
		if early {
			p.expect("250")
		}
		p.say("EHLO good.test", "250")
		p.say("MAIL FROM:<a@good.test>", "250")
		p.say("RCPT TO:<bob@example.test>", map[bool]string{true: "550 5.5.1 Protocol error", false: "250"}[early])
	}
	p := s.open() // the client has passed, so it is not tested again
	io.WriteString(p.conn, "NOOP\r\n")
	p.expect("220")
	p.expect("250")
	p.say("EHLO good.test", "250")
	p.say("MAIL FROM:<a@good.test>", "250")
	p.say("RCPT TO:<bob@example.test>", "250")
}

func TestConnectionRate(t *testing.T) {
	s := newSite(t, ", rateLimits: [{per: client, connections: 1, dryRun: true}, {per: client, connections: 2}]", "")
	s.connect()
	s.connect()
	s.open().expect("421 4.7.0 Rate limit exceeded: this client may open 2 connections in 1h")
}

// Bound on the MIME structure for checks: 100 levels, 100,000 parts, 1 MiB of the parts' header fields, and 8 MiB of body
// lines, of which a few KiB are held at a time. Beyond the bound, the answer is 554 5.6.0.
func TestChecksOfAttachments(t *testing.T) {
	p := newSite(t, `, checks: [{stage: end, match: 'mime-header =~ "name=.*exe"', action: REJECT}]`, "").connect()
	p.say("EHLO good.test", "250")
	const multipart, program = "Content-Type: multipart/mixed; boundary=b\r\n\r\n--b\r\n", "Content-Type: text/plain;\r\n name=a.exe\r\n\r\nMZ"
	for message, want := range map[string]string{
		"Subject: name=a.exe\r\n" + multipart + "\r\nname=a.exe": "250",
		program:             "554 5.7.1",
		multipart + program: "554 5.7.1",
		multipart + "Content-Type: message/rfc822\r\n\r\n" + program:              "554 5.7.1",
		"Content-Type: multipart/mixed; boundary==b; x\r\n\r\n--=b\r\n" + program: "554 5.7.1",
		strings.Repeat("Content-Type:multipart/a;boundary=b\r\n\r\n--b\r\n", 101): "554 5.6.0",
	} {
		p.say("MAIL FROM:<a@good.test>", "250")
		p.say("RCPT TO:<bob@example.test>", "250")
		p.say("DATA", "354")
		p.say(message+"\r\n.", want)
	}
}

func TestUnreadablePartsAreRefusedOnlyByACheckThatApplies(t *testing.T) {
	const programs = `{stage: end, action: REJECT, match: 'mime-header =~ "name=.*exe"`
	for checks, want := range map[string]string{
		programs + " and recipient = bob@example.test'}": "554 5.6.0",
		programs + " and submitter = user'}":             "250",
		programs + "', dryRun: true}":                    "250",
		"{stage: end, action: OK}, " + programs + "'}":   "250",
	} {
		t.Run(checks, func(t *testing.T) {
			p := newSite(t, ", checks: ["+checks+"]", "").connect()
			p.say("EHLO good.test", "250")
			p.say("MAIL FROM:<a@good.test>", "250")
			p.say("RCPT TO:<bob@example.test>", "250")
			p.say("DATA", "354")
			p.say(strings.Repeat("Content-Type:multipart/a;boundary=b\r\n\r\n--b\r\n", 101)+"\r\n.", want)
		})
	}
}

// policyServer answers with the action that the local part of the sender names, and passes on the requests.
func policyServer(t *testing.T, actions map[string]string) (address string, requests chan map[string]string) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	requests = make(chan map[string]string, 100)
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			go func() {
				defer c.Close()
				request := map[string]string{}
				for lines := bufio.NewScanner(c); lines.Scan(); {
					if name, value, more := strings.Cut(lines.Text(), "="); more {
						request[name] = value
						continue
					}
					local, _, _ := strings.Cut(request["sender"], "@")
					requests <- request
					request = map[string]string{}
					if actions[local] != "" {
						io.WriteString(c, "action="+actions[local]+"\n\n")
					}
				}
			}()
		}
	}()
	return l.Addr().String(), requests
}

func TestPolicyServiceChangesTheMessage(t *testing.T) {
	address, requests := policyServer(t, map[string]string{
		"prepend": "PREPEND X-Seen: yes", "hold": "HOLD odd", "discard": "DISCARD", "redirect": "REDIRECT joe@outside.test", "bcc": "BCC joe@outside.test",
	})
	s := newSite(t, fmt.Sprintf(", checks: [{policyService: {address: %q}}, {stage: end, policyService: {address: %[1]q}}]", address), "", with(loopback()))
	p := s.connect()
	p.say("EHLO good.test", "250")
	for _, sender := range []string{"prepend", "discard", "hold", "redirect", "bcc"} {
		p.say("MAIL FROM:<"+sender+"@good.test>", "250")
		p.say("RCPT TO:<bob@example.test>", "250")
		p.say("DATA", "354")
		p.say("Subject: a\r\n\r\nb\r\n.", "250")
	}
	s.tray.mu.Lock()
	defer s.tray.mu.Unlock()
	got := s.tray.got
	if len(got) != 4 || s.tray.text[0] != "X-Seen: yes\r\nSubject: a\r\n\r\nb\r\n" || got[0].Above != 1 {
		t.Fatalf("%q", s.tray.text)
	}
	if why := got[1].Envelope.Quarantine; why != "checks[1] of virtual server default: odd" {
		t.Errorf("held for %q", why)
	}
	if to, copied := got[2].Envelope.Recipients, got[3].Envelope.Recipients; len(to) != 1 || to[0].Address.Local != "joe" || len(copied) != 2 {
		t.Errorf("redirected to %v, copied to %v", to, copied)
	}
	rcpt, end := <-requests, <-requests
	if rcpt["protocol_state"] != "RCPT" || rcpt["client_name"] != "mx.partner.test" || rcpt["reverse_client_name"] != "liar.test" ||
		end["protocol_state"] != "END-OF-MESSAGE" || end["size"] != "17" || end["recipient_count"] != "1" || end["instance"] != rcpt["instance"] {
		t.Errorf("%v\n%v", rcpt, end)
	}
}

func TestPolicyServiceFailsSafe(t *testing.T) {
	address, _ := policyServer(t, map[string]string{"odd": "FILTER smtp:[192.0.2.1]"})
	for _, c := range []struct{ settings, sender, want string }{
		{"timeout: 10ms", "silent", "451 4.3.5"},
		{"timeout: 10ms, defaultAction: DUNNO", "silent", "250"},
		{"defaultAction: DUNNO", "odd", "451 4.3.5"},
	} {
		p := newSite(t, fmt.Sprintf(", checks: [{policyService: {address: %q, %s}}]", address, c.settings), "").connect()
		p.say("EHLO good.test", "250")
		p.say("MAIL FROM:<"+c.sender+"@good.test>", "250")
		p.say("RCPT TO:<bob@example.test>", c.want)
	}
}
