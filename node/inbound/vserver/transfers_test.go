package vserver

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/postroad/postroad/node/inbound/checkpoint"
	"github.com/postroad/postroad/node/mail"
)

const scan = "Subject: scan\r\n\r\nfirst\r\nsecond\r\n"

// trayBatch holds messages until Commit, which fails while the tray does.
type trayBatch struct {
	tray *tray
	held []func() error
}

func (b *trayBatch) Add(s *mail.Submission, content io.Reader) (bool, error) {
	text, err := io.ReadAll(content)
	if err == nil {
		b.held = append(b.held, func() error { return b.tray.Submit(s, strings.NewReader(string(text))) })
	}
	return err == nil, err
}

func (b *trayBatch) Commit() (err error) {
	for _, store := range b.held {
		err = errors.Join(err, store())
	}
	b.Discard()
	return err
}

func (b *trayBatch) Discard() { b.held = nil }

func siteWithTransfers(t *testing.T) *site {
	return newSite(t, "", "", func(d *Deps) {
		d.Transfers = checkpoint.NewStore(t.TempDir(), func(mail.GUID) {})
		t.Cleanup(d.Transfers.DropParts)
		d.NewBatch = func() Batch { return &trayBatch{tray: d.Submitter.(*tray)} }
	})
}

// transfer opens a transaction of another node on a new connection.
func (s *site) transfer(id string, to ...string) *typist {
	s.t.Helper()
	node := s.connect()
	node.startTLS(serial(s.t, nodeSerial))
	node.say("AUTH EXTERNAL =", "235")
	node.say(fmt.Sprintf("MAIL FROM:<a@outside.test> SIZE=%d XTRANSID=%s", len(scan), id), "250")
	for _, name := range to {
		node.say("RCPT TO:<"+name+"@x.test>", "250")
	}
	return node
}

// chunk sends content that ends with CRLF as the last chunk.
func (p *typist) chunk(content, want string) {
	p.t.Helper()
	p.say(strings.TrimSuffix(fmt.Sprintf("BDAT %d LAST\r\n%s", len(content), content), "\r\n"), want)
}

// leavePart sends the beginning of the scan, and leaves the connection open.
func (s *site) leavePart(id string, octets int) {
	s.t.Helper()
	node := s.transfer(id, "a")
	node.say("XCHECKPOINT", "250 2.0.0 0 ")
	fmt.Fprintf(node.conn, "BDAT %d\r\n%s", octets, scan[:octets])
	node.expect("250")
}

func resumeAt(offset int, content string) string {
	return fmt.Sprintf("XCHECKPOINT %d %x", offset, sha256.Sum256([]byte(content)))
}

func (tr *tray) stored() (list []string) {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	for i, s := range tr.got {
		for _, r := range s.Envelope.Recipients {
			list = append(list, fmt.Sprint(r.Address.Local, " ", tr.text[i] == scan))
		}
	}
	return list
}

func TestATransferGoesOnAtEveryOctet(t *testing.T) {
	s := siteWithTransfers(t)
	for offset := 1; offset <= len(scan)-2; offset++ {
		id := fmt.Sprint(offset)
		s.leavePart(id, offset)
		node := s.transfer(id, "a")
		node.say("XCHECKPOINT", "250 2.0.0 "+id+" ")
		node.say(resumeAt(offset, scan), "250")
		node.chunk(scan[offset:], "250")
		if got := s.tray.stored(); len(got) != offset || got[offset-1] != "a true" {
			t.Fatalf("after a break at %d: %q", offset, got)
		}
	}
}

func TestTheEndOfAMessageIsNeverTakenForAllOfIt(t *testing.T) {
	for name, c := range map[string]struct{ command, reply string }{
		"another digest":     {resumeAt(5, "other"), "250"},
		"an earlier offset":  {resumeAt(4, scan), "250"},
		"a later offset":     {resumeAt(6, scan), "451"},
		"no digest":          {"XCHECKPOINT 5", "451"},
		"a negative offset":  {resumeAt(-5, scan), "451"},
		"a digest cut short": {resumeAt(5, scan)[:40], "451"},
	} {
		t.Run(name, func(t *testing.T) {
			s := siteWithTransfers(t)
			s.leavePart("a", 5)
			node := s.transfer("a", "a")
			node.say("XCHECKPOINT", "250 2.0.0 5 ")
			node.say(c.command, c.reply)
			node.chunk(scan[5:], "451")
			if got := s.tray.stored(); got != nil {
				t.Errorf("stored: %q", got)
			}
		})
	}
}

func TestARepeatedTransferIsStoredOnce(t *testing.T) {
	s := siteWithTransfers(t)
	s.tray.err = errors.New("no second copy")
	s.transfer("one", "a").chunk(scan, "451")
	s.tray.mu.Lock()
	s.tray.err = nil
	s.tray.mu.Unlock()
	s.transfer("one", "a").chunk(scan, "250")
	s.transfer("one", "a").chunk(scan, "250")
	s.transfer("one", "a", "b").chunk(scan, "250")
	node := s.transfer("one", "b")
	node.say("XCHECKPOINT", fmt.Sprint("250 2.0.0 ", len(scan), " "))
	node.say(resumeAt(len(scan), scan), "250")
	node.chunk("", "250")
	s.transfer("two", "a").chunk(scan, "250")
	if got, want := strings.Join(s.tray.stored(), ", "), "a true, b true, a true"; got != want {
		t.Errorf("stored %q, want %q", got, want)
	}
}

func TestOnlyNodesNameTheirTransfers(t *testing.T) {
	stranger := siteWithTransfers(t).connect()
	if offered := stranger.say("EHLO c.example", "250"); strings.Contains(offered, "XCHECKPOINT") {
		t.Errorf("a stranger is offered %s", offered)
	}
	stranger.say("MAIL FROM:<a@outside.test> XTRANSID=a", "555")
	stranger.say("MAIL FROM:<a@outside.test>", "250")
	stranger.say("RCPT TO:<bob@example.test>", "250")
	stranger.say("XCHECKPOINT", "500")
}
