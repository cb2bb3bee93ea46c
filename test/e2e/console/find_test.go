//go:build integration

package console

import (
	"crypto/tls"
	"encoding/base64"
	"flag"
	"fmt"
	"net"
	"net/textproto"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

var findPictures = flag.String("find-pictures", "", "save pictures of the search in this folder, light and dark, narrow and wide")

// searcher is a viewer whose clicks are counted from the sign-in page. Typing and the Tab key are free.
type searcher struct {
	*harness.Tab
	t      *testing.T
	clicks int
}

func (d demo) searcher(t *testing.T, name string) *searcher {
	return &searcher{Tab: d.atTheDoor(t, "viewer", name), t: t}
}

func (s *searcher) click(label string) {
	s.t.Helper()
	s.clicks++
	s.Press(label)
}

// finds signs in, searches for pairs of field and value, and expects the texts in the first result.
func (s *searcher) finds(pairs []string, texts ...string) {
	s.t.Helper()
	s.click("Sign in")
	s.click("Find a message")
	for i := 0; i < len(pairs); i += 2 {
		s.Fill(fmt.Sprintf("main [name=%s]", pairs[i]), pairs[i+1])
	}
	s.click("Search")
	for _, text := range texts {
		s.Wait(fmt.Sprintf(`document.querySelector("#found tbody tr").innerText.includes(%q)`, text))
	}
	if s.clicks > 3 {
		s.t.Errorf("the search for %q took %d clicks, want at most 3", pairs, s.clicks)
	}
}

func (s *searcher) rows(n int) {
	s.t.Helper()
	s.Wait(fmt.Sprint(`document.querySelectorAll("#found tbody tr").length == `, n))
}

func (s *searcher) picture(name string) {
	if *findPictures == "" {
		return
	}
	for _, theme := range []string{"dark", "light"} {
		s.Eval(fmt.Sprintf("document.documentElement.dataset.theme = %q", theme), nil)
		for _, size := range [][2]int{{400, 1300}, {1440, 900}} {
			s.Resize(size[0], size[1])
			s.Screenshot(filepath.Join(*findPictures, fmt.Sprintf("%s-%s-%d.png", name, theme, size[0])))
		}
	}
}

// printer connects from an address of its own.
func (d demo) printer(t *testing.T, ip string) *textproto.Conn {
	conn, err := (&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(ip)}}).Dial("tcp", d.Node("paris-1").SMTP)
	harness.Must(t, err)
	harness.Must(t, conn.SetDeadline(time.Now().Add(3*time.Minute)))
	text := textproto.NewConn(conn)
	t.Cleanup(func() { text.Close() })
	_, _, err = text.ReadResponse(220)
	harness.Must(t, err)
	say(t, text, 250, "EHLO printer.test")
	return text
}

func say(t *testing.T, c *textproto.Conn, code int, line string) {
	t.Helper()
	harness.Must(t, c.PrintfLine("%s", line))
	_, _, err := c.ReadResponse(code)
	harness.Must(t, err)
}

func (d demo) TestFindAScanBehindNewerMail(t *testing.T) {
	d.Apply("{kind: Device, name: hall-mfp, spec: {addresses: [127.0.9.11], virtualServers: [paris-1-smtp]}}").OK(t)
	defer func() { d.Change("delete", "Device", "hall-mfp").OK(t) }()
	const newer = 105
	var c *textproto.Conn
	for i := range newer + 1 {
		to := "alice@example.test"
		if i == 0 {
			to = "olav@example.test"
		}
		if i%15 == 0 { // a session may bring only so many messages
			c = d.printer(t, "127.0.9.11")
		}
		say(t, c, 250, "MAIL FROM:<scan@mfp.example.net>")
		say(t, c, 250, "RCPT TO:<"+to+">")
		say(t, c, 354, "DATA")
		say(t, c, 250, harness.Letter("scan@mfp.example.net", to, fmt.Sprint("scan-", i, "@mfp.example.net"), "Scan")+".")
	}
	harness.Shows(t, time.Minute, d.Prints("track", "find", "hall-mfp", "--recipient", "olav@example.test"), "delivered")

	s := d.searcher(t, "scan-desk")
	s.finds([]string{"q", "hall-mfp", "recipient", "olav@example.test"}, "scan@mfp.example.net", "olav@example.test", "Delivered")
	s.rows(1)

	s.Open("/find?q=scan@mfp.example.net")
	s.rows(100)
	s.picture("pages")
	var file string
	s.Eval(`fetch(document.querySelector("a[href^='/find.csv']").href).then(r => r.text())`, &file)
	if n := strings.Count(file, ",scan@mfp.example.net,"); n != newer+1 || strings.Contains(file, "incomplete") {
		t.Errorf("the file has %d messages, want %d:\n%s", n, newer+1, file)
	}
	s.Press("Older")
	s.rows(newer + 1 - 100)
	s.See("to olav@example.test")

	s.Open("/find?q=Olav&client=hall-mfp")
	s.rows(1)

	s.Open("/traffic?table=clients")
	s.Press("127.0.9.11")
	s.rows(100)
}

func (d demo) TestFindARefusedPrinter(t *testing.T) {
	c := d.printer(t, "127.0.8.12")
	say(t, c, 250, "MAIL FROM:<scan@new.example.net>")
	say(t, c, 550, "RCPT TO:<pat@partner.example>")
	wrong := harness.Dial(t, d.Node("paris-1").SMTP)
	wrong.StartTLS(&tls.Config{InsecureSkipVerify: true})
	wrong.Say("AUTH PLAIN "+base64.StdEncoding.EncodeToString([]byte("\x00=payroll\x00last year's")), "535")
	harness.Shows(t, time.Minute, d.Prints("track", "find", "--refused", "--account", "=payroll"), "535")

	const viewer = "printer-desk"
	s := d.searcher(t, viewer)
	s.finds([]string{"q", "127.0.8.0/24"}, "Refused", "127.0.8.12", "not allowed to relay", "your own administrator")
	s.Press("May it relay now?")
	s.See("No. The client 127.0.8.12 may not relay", "127.0.8.12 may not relay at virtual server paris-1-smtp")
	s.picture("route")
	d.searcher(t, viewer).finds([]string{"q", "=payroll"}, "Authentication failed", "could not authenticate as =payroll")
	if csv := d.Ctl("track", "find", "=payroll", "--csv").OK(t).Stdout; !strings.Contains(csv, ",'=payroll,") {
		t.Errorf("the name is not text in %s", csv)
	}

	admin := &searcher{Tab: d.admin(t), t: t}
	admin.Open("/find?state=refused")
	admin.Wait(`document.querySelector("#found a[href='/tasks/device?address=127.0.8.12']")`)
	admin.picture("refused")
}
