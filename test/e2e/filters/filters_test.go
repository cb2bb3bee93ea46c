//go:build integration

package filters

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/d--j/go-milter"
	"github.com/emersion/go-smtp"

	"github.com/postroad/postroad/test/e2e/harness"
)

func named(name, address string) string { return fmt.Sprintf("{name: %s, address: %q}", name, address) }

const rspamdRules = `rspamd_config:register_symbol{name = 'PILLS', score = 9, callback = function(task)
  local text = tostring(task:get_rawbody())
  task:set_milter_reply{
    add_headers = {['X-Seen'] = task:get_queue_id() .. ' ' .. tostring(task:get_from_ip()) .. ' ' .. task:get_helo()
      .. ' at ' .. tostring(task:get_request_header('MTA-Name'))},
    remove_headers = {['X-Forged'] = 0}}
  if text:find('drop me') then task:set_pre_result('discard') end
  return text:find('pills') ~= nil
end}
`

func TestRspamd(t *testing.T) {
	s := start(t, named("rspamd", harness.StartRspamd(t, rspamdRules).Address), "")
	c, err := smtp.Dial(s.Node("edge").SMTP)
	harness.Must(t, err)
	defer c.Close()
	send := func(text string) error { return c.SendMail(stranger, []string{alice}, strings.NewReader(text)) }
	if err := send(letter("spam", harness.GTUBE)); !strings.Contains(fmt.Sprint(err), "554: Gtube") {
		t.Fatalf("GTUBE: %v", err)
	}
	harness.Must(t, errors.Join(send(letter("dropped", "drop me")), send("X-Forged: 1\r\nX-Forged: 2\r\nX-Forged: 3\r\n"+letter("doubt", "pills"))))
	m := s.WaitMail(time.Minute, "edge", alice, "<doubt@test>")
	seen := regexp.MustCompile(`X-Seen: (\w+) 127.0.0.1 localhost\s+at\s+edge.example.test`).FindStringSubmatch(m)
	if seen == nil || !strings.Contains(m, "Subject: [SPAM] doubt") || strings.Contains(m, "X-Forged") {
		t.Fatal(m)
	}
	harness.Shows(t, time.Minute, s.track(seen[1]), "DELIVER")
	harness.Shows(t, time.Minute, s.track("dropped@test"), "FAIL", "discarded by milter rspamd")
	harness.Shows(t, time.Minute, harness.File(s.Node("edge").Log), "milter_discarded")
	if n := len(s.Mailbox("edge", alice)); n != 1 {
		t.Errorf("%d messages arrived", n)
	}
}

func newKey(t *testing.T) (file, record string) {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	harness.Must(t, err)
	file = filepath.Join(t.TempDir(), "key.pem")
	public, err := x509.MarshalPKIXPublicKey(&key.PublicKey)
	private := pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)})
	if err = errors.Join(err, os.WriteFile(file, private, 0o600)); err != nil {
		t.Fatal(err)
	}
	return file, "v=DKIM1; p=" + base64.StdEncoding.EncodeToString(public)
}

const verify = `import dkim, sys
message = sys.stdin.buffer.read()
for i in range(message.count(b'DKIM-Signature:')):
    d = dkim.DKIM(message)
    print(d.verify(i, dnsfunc=lambda *a, **k: sys.argv[1].encode()), d.signature_fields[b'c'].decode())
`

// One signs on the way in, where From gets a name and Date is added; another on the way out.
func TestOpenDKIM(t *testing.T) {
	key, record := newKey(t)
	in := harness.StartOpenDKIM(t, "example.test", "in", key, "Canonicalization simple/simple",
		"SignHeaders From,To,Cc,Subject,Date,Message-ID", "OversignHeaders From,Date,Message-ID")
	out := harness.StartOpenDKIM(t, "example.test", "out", key)
	s := start(t, named("in", in.Address), named("out", out.Address))
	for name, body := range map[string]string{"empty": "", "grey": "a  text \r\n.\r\n", "large": strings.Repeat("a line of text\r\n", 100_000)} {
		to := name + "@outside.test"
		s.send("edge", "From: "+alice+"\r\nTo:"+to+"\r\nCc:\t"+to+"\r\nSubject:   odd \r\n\t spaces\r\n\r\n"+body, to)
		m := harness.Shows(t, time.Minute, s.arrived(to), "Alice Martin", "\nDate: ")
		if got := harness.Command(t, m, "/usr/bin/python3", "-c", verify, record).OK(t).Stdout; got != "True relaxed/relaxed\nTrue simple/simple\n" {
			t.Errorf("dkimpy says\n%sof\n%.1800s", got, m)
		}
	}
}

func TestClamAVQuarantine(t *testing.T) {
	clamav := named("clamav", harness.StartClamAV(t).Address)
	s := start(t, clamav, clamav)
	for node, id := range map[string]string{"edge": "in", "inner": "out"} {
		s.send(node, letter(id, harness.Virus), id+"@outside.test")
		harness.Shows(t, time.Minute, s.track(id+"@test"), "FREEZE", "milter clamav: quarantined by clamav-milter")
	}
	s.send("edge", letter("clean", "text"), stranger)
	harness.Shows(t, time.Minute, s.arrived(stranger), "X-Virus-Status: Clean")
	if early := s.arrived("in@outside.test")() + s.arrived("out@outside.test")(); early != "" {
		t.Fatal(early)
	}
	s.Ctl("message", "thaw", "--filter", "hold = quarantine", "--all-nodes", "--yes").OK(t)
	harness.Shows(t, time.Minute, s.arrived("out@outside.test"), "X-Virus-Status: Infected")

	// What the border's filter had stopped meets that of the connector now.
	harness.Shows(t, time.Minute, func() string { _, after, _ := strings.Cut(s.track("in@test")(), "THAW"); return after }, "FREEZE")
	s.Ctl("message", "thaw", "--filter", "hold = quarantine", "--all-nodes", "--yes").OK(t)
	harness.Shows(t, time.Minute, s.arrived("in@outside.test"), "X-Virus-Status: Infected")
}

func TestHangingFilter(t *testing.T) {
	key, _ := newKey(t)
	filter := harness.StartOpenDKIM(t, "example.test", "s", key)
	harness.Must(t, syscall.Kill(filter.PID, syscall.SIGSTOP))
	list := fmt.Sprintf("{name: signer, address: %q, timeouts: {connect: 1s}}", filter.Address)
	s := start(t, list, list)
	enter := func() error { return harness.Send(t, s.Node("edge").SMTP, stranger, letter("in", "text"), alice) }
	if err := enter(); !strings.Contains(fmt.Sprint(err), "451: The mail filter") {
		t.Fatal(err)
	}
	s.send("inner", letter("behind", "text"), alice, stranger)
	s.WaitMail(time.Minute, "edge", alice, "<behind@test>")
	harness.Shows(t, time.Minute, s.Prints("virtualserver", "list"), "degraded", "milter signer: no answer", "milter signer of SMTPConnector/internet")
	harness.Shows(t, time.Minute, s.Metrics("edge"), `postroad_milter_failing{milter="signer",owner="VirtualServer/edge"} 1`,
		`owner="VirtualServer/edge",result="timeout"} 1`)
	harness.Shows(t, time.Minute, harness.File(s.Node("edge").Log), "milter_failed")

	s.Signal(filter.PID, syscall.SIGCONT)
	harness.Shows(t, time.Minute, s.arrived(stranger), "DKIM-Signature")
	harness.Eventually(t, time.Minute, enter)
	harness.Shows(t, time.Minute, s.Metrics("edge"), `postroad_milter_failing{milter="signer",owner="VirtualServer/edge"} 0`)
}

// editor does what none of the real filters here does.
type editor struct{ milter.NoOpMilter }

func (editor) RcptTo(to, _ string, _ milter.Modifier) (*milter.Response, error) {
	if to == "rival@outside.test" {
		return milter.RejectWithCodeAndReason(550, "5.7.1 not to them")
	}
	return milter.RespContinue, nil
}

func (editor) EndOfMessage(m milter.Modifier) (*milter.Response, error) {
	return milter.RespAccept, errors.Join(m.AddHeader("X-Edited", "yes"), m.ReplaceBody(strings.NewReader("censuré\n")),
		m.DeleteRecipient("gone@outside.test"), m.AddRecipient("all@archive.test", ""), m.AddRecipient("alice", ""))
}

func TestChangesOnTheWayOut(t *testing.T) {
	socket := filepath.Join(t.TempDir(), "m")
	l, err := net.Listen("unix", socket)
	harness.Must(t, err)
	server := milter.NewServer(milter.WithMilter(func() milter.Milter { return editor{} }), milter.WithActions(milter.AllClientSupportedActionMasks))
	go server.Serve(l)
	t.Cleanup(func() { server.Close() })
	s := start(t, "", named("editor", "local:"+socket))
	s.send("inner", letter("edited", "secret"), "gone@outside.test", "grey@outside.test", "rival@outside.test", "1@fax.test")

	dropped := func() (all string) {
		files, _ := filepath.Glob(filepath.Join(s.drop, "*.eml"))
		for _, f := range files {
			b, _ := os.ReadFile(f)
			all += string(b)
		}
		return all
	}
	for _, text := range []func() string{s.arrived("grey@outside.test"), dropped, s.arrived("all@archive.test")} {
		if m := harness.Shows(t, time.Minute, text, "censuré"); strings.Count(m, "X-Edited") != 1 || strings.Contains(m, "secret") {
			t.Errorf("want one message, edited once:\n%s", m)
		}
	}
	s.WaitMail(time.Minute, "edge", alice, "censuré") // added without a domain
	if report := s.WaitMail(time.Minute, "edge", alice, "not to them"); strings.Contains(report, "gone@") {
		t.Errorf("the sender is told of a removed recipient:\n%s", report)
	}
	harness.Shows(t, time.Minute, s.track("edited@test"), "removed by a milter")
	if m := s.arrived("gone@outside.test")() + s.arrived("rival@outside.test")(); m != "" {
		t.Error(m)
	}
}
