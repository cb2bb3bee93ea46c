package main

import (
	"errors"
	"io"
	"net"
	"os"
	"strings"
	"syscall"

	"github.com/emersion/go-smtp"
	"go.uber.org/zap"

	"github.com/postroad/postroad/node/inbound/pickup"
	"github.com/postroad/postroad/node/inbound/smtpd"
	"github.com/postroad/postroad/node/mail"
)

// serve speaks SMTP to the program that called (-bs), and leaves its messages in the pickup
// folder: so they are safe without a node that runs.
func (o *letterOptions) serve(in io.Reader, out io.Writer) error {
	host, err := os.Hostname()
	if err != nil {
		host = pickup.LocalDomain
	}
	s := smtpd.New(smtpd.Config{
		Hostname: host, LocalDomain: pickup.LocalDomain,
		// Line ends are mended below, so octets cannot be counted.
		Without: smtpd.ExtChunking | smtpd.ExtBinaryMIME,
	}, smtpd.BackendFunc(func(c *smtpd.Conn) (smtpd.Session, error) {
		return &stdioSession{o: o, conn: c}, nil
	}), zap.NewNop())
	program, server, err := socketPair()
	if err != nil {
		return failWith(exitTemporary, err)
	}
	defer program.Close()
	go func() {
		_, _ = io.Copy(program, pickup.Lines(in))
		_ = program.CloseWrite() // what was said last is still answered
	}()
	go s.ServeConn(server)
	_, err = io.Copy(out, program)
	return failWith(exitTemporary, err)
}

// socketPair is a connection within this process, one direction of which can end before the other.
func socketPair() (a, b *net.UnixConn, err error) {
	fds, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, nil, err
	}
	var ends [2]*net.UnixConn
	for i, fd := range fds {
		f := os.NewFile(uintptr(fd), "smtp")
		c, err := net.FileConn(f)
		f.Close()
		if err != nil {
			return nil, nil, err
		}
		ends[i] = c.(*net.UnixConn)
	}
	return ends[0], ends[1], nil
}

// stdioSession is one conversation.
type stdioSession struct {
	o    *letterOptions
	conn *smtpd.Conn
	e    mail.Envelope
}

func (s *stdioSession) Reset()        { s.e = mail.Envelope{} }
func (s *stdioSession) Logout() error { return nil }

func (s *stdioSession) Mail(from string, opts *smtp.MailOptions) (err error) {
	if opts != nil {
		s.e.Return = string(opts.Return)
		s.e.EnvelopeID = opts.EnvelopeID
	}
	if from != "" {
		s.e.From, err = mail.ParseAddress(from)
	}
	return err
}

func (s *stdioSession) Rcpt(to string, opts *smtp.RcptOptions) error {
	if !strings.Contains(to, "@") { // <postmaster>
		to += "@" + pickup.LocalDomain
	}
	a, err := mail.ParseAddress(to)
	if err != nil {
		return &smtp.SMTPError{Code: 501, EnhancedCode: smtp.EnhancedCode{5, 1, 3}, Message: err.Error()}
	}
	r := mail.Recipient{Address: a, Original: s.conn.OriginalRecipient()}
	for _, word := range opts.Notify {
		n, _ := mail.ParseNotify(string(word)) // smtpd has checked it
		r.Notify |= n
	}
	s.e.Recipients = append(s.e.Recipients, r)
	return nil
}

// Data tells the program why a message was not taken: there is no log to look into.
func (s *stdioSession) Data(r io.Reader) error {
	err := s.o.leave(&s.e, 0, r)
	switch e, ok := errors.AsType[*sysexit](err); {
	case !ok:
		return err
	case e.code == exitData:
		return &smtp.SMTPError{Code: 554, EnhancedCode: smtp.EnhancedCode{5, 6, 0}, Message: err.Error()}
	}
	return &smtp.SMTPError{Code: 451, EnhancedCode: smtp.EnhancedCode{4, 3, 0}, Message: err.Error()}
}
