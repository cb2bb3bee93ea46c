package up

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/emersion/go-smtp"

	"github.com/postroad/postroad/node/inbound/smtpd"
	"github.com/postroad/postroad/store/safefile"
)

// providerAddress returns the loopback address of the demo's smart host. It is empty for any other
// organisation, whose smart host may be a real one that is down at the moment.
func (o *organization) providerAddress() string {
	for _, obj := range o.objects {
		hosts := obj.GetSmtpConnector().GetSmartHosts()
		if o.name != "example" || obj.GetMetadata().GetName() != "internet" || len(hosts) != 1 {
			continue
		}
		if port, ok := strings.CutPrefix(hosts[0], "[127.0.0.1]:"); ok {
			return "127.0.0.1:" + port
		}
	}
	return ""
}

// The tour adds a second exit, whose smart host is at spareAddress. A demo whose first smart host has been moved from
// usualAddress does without it, so that several demos can run side by side.
const usualAddress, spareAddress = "127.0.0.1:2599", "127.0.0.1:2598"

// serveProvider stands in for the demo's smart hosts until ctx ends, so that the demo has no fault.
func (c *cluster) serveProvider(ctx context.Context) {
	address := c.org.providerAddress()
	if address == "" {
		return
	}
	if c.standIn(ctx, address, "provider.example.net", providerSession{folder: c.at.provider(), trouble: c.at.providerTrouble()}) {
		c.say("a test smart host listens on %s, and keeps mail for outside domains in %s", address, c.at.provider())
		if exists(c.at.providerTrouble()) {
			c.say("the test smart host defers every recipient until you remove %s", c.at.providerTrouble())
		}
	}
	if address == usualAddress {
		c.standIn(ctx, spareAddress, "spare.example.net", providerSession{folder: c.at.spare()})
	}
}

// standIn serves SMTP at an address, and reports whether it can. Each session begins as a copy of the given one.
func (c *cluster) standIn(ctx context.Context, address, hostname string, session providerSession) bool {
	l, err := net.Listen("tcp", address)
	if err != nil {
		c.say("cannot start the test smart host: %v", err) // people run a server of their own there
		return false
	}
	s := smtpd.New(smtpd.Config{Hostname: hostname}, smtpd.BackendFunc(func(*smtpd.Conn) (smtpd.Session, error) {
		return new(session), nil
	}), nil)
	context.AfterFunc(ctx, func() { _ = s.Close() })
	c.wg.Go(func() { _ = s.Serve(l) }) // doctor reports a smart host that has stopped
	return true
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// providerSession writes each message into a file, below its envelope.
type providerSession struct {
	folder, envelope string
	// trouble names a file. While it exists, the host half works: it takes connections, but defers every recipient.
	trouble string
}

func (s *providerSession) Mail(from string, _ *smtp.MailOptions) error {
	s.envelope = fmt.Sprintf("Return-Path: <%s>\r\n", from)
	return nil
}

func (s *providerSession) Rcpt(to string, _ *smtp.RcptOptions) error {
	if exists(s.trouble) {
		return &smtp.SMTPError{Code: 451, EnhancedCode: smtp.EnhancedCode{4, 3, 0}, Message: "Local error in processing, try again later"}
	}
	s.envelope += fmt.Sprintf("Delivered-To: %s\r\n", to)
	return nil
}

func (s *providerSession) Data(content io.Reader) error {
	if err := safefile.MakeFolder(s.folder, 0o700); err != nil {
		return err
	}
	f, err := os.CreateTemp(s.folder, "."+time.Now().Format("20060102-150405-"))
	if err != nil {
		return err
	}
	name := strings.TrimPrefix(filepath.Base(f.Name()), ".") + ".eml"
	return safefile.Replace(filepath.Join(s.folder, name), f, func(w io.Writer) error {
		_, err := io.Copy(w, io.MultiReader(strings.NewReader(s.envelope), content))
		return err
	})
}

func (*providerSession) Reset()        {}
func (*providerSession) Logout() error { return nil }
