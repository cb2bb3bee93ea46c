//go:build integration

package setup

import (
	"io"
	"strings"

	"github.com/emersion/go-smtp"
)

const filterMark = "X-Scanned: clean\r\n"

// serveContentFilter starts an SMTP scanner that marks each message and returns it to a port of the office's server.
func (o *office) serveContentFilter(port, returnPort string) {
	server := smtp.NewServer(smtp.BackendFunc(func(*smtp.Conn) (smtp.Session, error) {
		return &filterSession{office: o, returnPort: returnPort}, nil
	}))
	server.Domain = "filter.example.test"
	l := o.listen(o.filter, port)
	go func() { _ = server.Serve(l) }()
	o.isFiltered = true
}

type filterSession struct {
	office           *office
	returnPort, from string
	to               []string
}

func (s *filterSession) Reset()      { s.to = nil }
func (*filterSession) Logout() error { return nil }

func (s *filterSession) Mail(from string, _ *smtp.MailOptions) error {
	s.from = from
	return nil
}

func (s *filterSession) Rcpt(to string, _ *smtp.RcptOptions) error {
	s.to = append(s.to, to)
	return nil
}

func (s *filterSession) Data(message io.Reader) error {
	o := s.office
	conn, err := o.filter.Dial(o.t.Context(), "tcp", o.Addr.String()+s.returnPort)
	if err != nil {
		return err
	}
	client := smtp.NewClient(conn)
	defer client.Close()
	return client.SendMail(s.from, s.to, io.MultiReader(strings.NewReader(filterMark), message))
}
