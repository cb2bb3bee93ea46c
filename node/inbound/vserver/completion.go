package vserver

import (
	"io"
	"strings"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/header"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// This file implements the setting completeAddresses. Hosts pass on the mail of their programs with addresses such as
// root and root@localhost, which mean nothing to a provider. They are completed as those of sendmail are.

// completesAddresses reports whether the setting applies to the client. A content scanner and a provider on a turned
// connection bring other people's mail, whose addresses must not become ours.
func (s *session) completesAddresses(r *rules) bool {
	switch {
	case !r.completeAddresses || s.client.isNode || s.conn.Turned():
		return false
	case s.client.account != "":
		return true
	}
	trusted, _ := r.relay.trusts(s.client) // A failed lookup leaves the client untrusted.
	return trusted && r.relay.scanner == directoryv1.Scanner_SCANNER_UNSPECIFIED
}

// DefaultDomain implements smtpd.Completer.
func (s *session) DefaultDomain() string {
	if !s.completesAddresses(s.rules()) {
		return ""
	}
	return directory.LocalDomain
}

// completeSender is the entry of mailOrder. It comes before all entries that judge the sender.
func (s *session) completeSender(r *rules) error {
	if s.mail.completes = s.completesAddresses(r); s.mail.completes {
		conf := s.v.deps.Directory.Config()
		s.mail.sender.Domain = conf.HostDomain(s.serverName(conf), s.mail.sender.Domain)
	}
	return nil
}

// completingServer names the Server whose domain completes the senders of users, or is empty without the setting.
func (r *rules) completingServer() string {
	if !r.completeAddresses {
		return ""
	}
	return r.server
}

// coversCompleted is [directory.Configuration.CoversCompleted]. Without a server, an entry means only what it says.
func coversCompleted(dir Directory, server string, entries []string, a mail.Address) (bool, error) {
	if server == "" {
		return false, nil
	}
	return dir.Config().CoversCompleted(server, entries, a, dir.Lookup)
}

// withCompleteAddresses returns a reader of the content with complete addresses in its header. A field that has only
// ordinary addresses stays octet for octet, so signatures stay valid.
func (s *session) withCompleteAddresses(content io.Reader) io.Reader {
	conf := s.v.deps.Directory.Config()
	server := s.serverName(conf)
	return rewriteHeader(content, func(field, value string) (string, bool) {
		if !header.HoldsAddresses(field) {
			return "", false
		}
		value = strings.TrimSpace(value)
		complete := header.Readdress(header.Qualify(value, directory.LocalDomain), func(a mail.Address) mail.Address {
			a.Domain = conf.HostDomain(server, a.Domain)
			return a
		})
		return complete, complete != value
	})
}
