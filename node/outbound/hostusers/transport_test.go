package hostusers

import (
	"fmt"
	"net"
	"net/textproto"
	"path/filepath"
	"strings"
	"testing"
)

func TestArgumentsOfAProgram(t *testing.T) {
	program := Transport{User: "7001:7002", NullSender: "nobody", Lowercase: true, TagSeparators: "+",
		Program: []string{"x", "-f", "${sender}", "$user@$domain", "${extension}", "-m$mailbox", "$$", "--", "$recipient"}}
	for _, c := range []struct{ sender, address, want string }{
		{"a@b", "Ada+Shop@H", "x|-f|a@b|ada@h|shop|-mada+shop|$|--|ada+shop@h"},
		{"", `"$user; id"@h`, `x|-f|nobody|$user; id@h||-m$user; id|$|--|"$user; id"@h`},
		{"-oX@b", "ada@h", ""}, {"a@b", "-ada@h", ""}, {"a@b", "ada+-x@h", ""},
	} {
		r, err := program.recipient(c.address)
		must(t, err)
		if args, err := program.arguments(r, c.sender); strings.Join(args, "|") != c.want || (err != nil) != (c.want == "") {
			t.Errorf("from %s to %s: %q, %v", c.sender, c.address, args, err)
		}
	}
}

func TestVirtualMailboxes(t *testing.T) {
	boxes := Transport{User: "7001:7002", TagSeparators: "+",
		Mailboxes: map[string]string{"ada@h": "/a/", "ada+x@h": "/x", "@h": "/rest", "own@i": "/o", "root@i": "/r", "wheel@i": "/w"},
		Owners:    map[string]string{"own@i": "nobody:7003", "root@i": "root", "wheel@i": "7001:0"}}
	for address, want := range map[string]string{"Ada+y@H": "/a/ 7001:7002", "ada+x@h": "/x 7001:7002", `"../bob"@h`: "/rest 7001:7002",
		"own@i": "/o 65534:7003", "root@i": "", "wheel@i": "", "ada@i": ""} {
		if r, err := boxes.recipient(address); (err != nil) != (want == "") || err == nil && fmt.Sprintf("%s %d:%d", r.file, r.uid, r.gid) != want {
			t.Errorf("%s gives %+v, %v", address, r, err)
		}
	}
}

// Bound on mail in postroad-local: 100 sessions and 1,000 recipients. The message is in a file of maxMessageSize, and 200
// bytes of a program's output are kept. Beyond the bound, the mail waits.
func TestLimits(t *testing.T) {
	socket := filepath.Join(t.TempDir(), "s")
	l, err := net.Listen("unix", socket)
	must(t, err)
	agent := Agent{Transport: "x", Config: Config{MaxMessageSize: 20, Transports: map[string]Transport{"x": {User: "7001:7001", Program: []string{"/nowhere"}}}}}
	go func() { _ = agent.Serve(t.Context(), l) }()
	var c *textproto.Conn
	expect := func(code int) {
		t.Helper()
		_, _, err := c.ReadResponse(code)
		must(t, err)
	}
	dial := func(code int) *textproto.Conn {
		c, err = textproto.Dial("unix", socket)
		must(t, err)
		own := c
		t.Cleanup(func() { own.Close() })
		expect(code)
		return c
	}
	first := dial(220)
	for range maxSessions - 1 {
		dial(220)
	}
	dial(421)
	c = first
	for _, m := range []struct{ size, code int }{{21, 452}, {20, 451}, {100000, 452}} { // 451 means that the program was tried
		must(t, c.PrintfLine("MAIL FROM:<>\r\nRCPT TO:<a@h>\r\nRCPT TO:<b@h>\r\nDATA\r\n%s\r\n.", strings.Repeat("x", m.size-1)))
		for _, code := range []int{250, 250, 250, 354, m.code, m.code} {
			expect(code)
		}
	}
	for range maxRecipients {
		must(t, c.PrintfLine("RCPT TO:<a@h>"))
		expect(250)
	}
	must(t, c.PrintfLine("RCPT TO:<a@h>"))
	expect(452)
}

func TestATagCannotLengthenAnOption(t *testing.T) {
	program := Transport{User: "7001:7002", TagSeparators: "+", Program: []string{"x", "-${extension}", "${sender}"}}
	for address, refused := range map[string]bool{"ada+v@h": false, "ada+-@h": true, "ada+-config=x@h": true} {
		r, err := program.recipient(address)
		must(t, err)
		if args, err := program.arguments(r, "a@b"); (err != nil) != refused {
			t.Errorf("to %s: %q, %v", address, args, err)
		}
	}
}
