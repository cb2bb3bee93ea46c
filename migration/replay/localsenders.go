package replay

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"github.com/postroad/postroad/migration/maillog"
	"github.com/postroad/postroad/node/inbound/localsenders"
	"github.com/postroad/postroad/node/mail"
)

// forbiddenSender is a sender address that a strict organisation does not allow a user of the host.
type forbiddenSender struct {
	address mail.Address
	// login is empty if the user's name is not known. The address may then be the user's own after all.
	login string
	// own takes the place of the address.
	own mail.Address
}

func (f *forbiddenSender) isReplaced() bool { return f != nil && f.login != "" }

// maxLogins bounds the user IDs of a log whose names are looked up.
const maxLogins = 1000

// logins finds the names of user IDs, which no log has.
type logins struct {
	lookup func(uid string) string
	names  map[string]string
}

// of is the login name of a local program's user, or empty if it is not known.
func (l *logins) of(c *maillog.Client) string {
	name, asked := l.names[c.User]
	if _, err := strconv.ParseUint(c.User, 10, 32); !asked && err == nil && len(l.names) < maxLogins {
		name = l.lookup(c.User)
		l.names[c.User] = name
	}
	if name != "" && name != c.User {
		return name
	}
	if strings.Contains(c.WrittenSender, "@") {
		return ""
	}
	return c.WrittenSender // Without -f, sendmail gives the login name as the sender.
}

// forbiddenSender applies localSenders as the pickup folder does. It returns nil if the program may use its sender.
func (s *server) forbiddenSender(c *maillog.Client, logged mail.Address) *forbiddenSender {
	org := s.cluster.Organization
	if !org.conf.Strict() || c.User == "" || c.User == "0" || logged.IsZero() {
		return nil
	}
	login := s.cluster.logins.of(c)
	if login == "postroad" {
		return nil
	}
	policy := localsenders.Policy{Catalog: org, Server: s.Name, Domain: func(written string) string {
		return org.conf.HostDomain(s.Name, written)
	}}
	sender := logged
	if written, err := parseLocal(c.WrittenSender); err == nil { // The node judges the sender before it rewrites it.
		sender = mail.Address{Local: written.Local, Domain: policy.Domain(written.Domain)}
	}
	name := cmp.Or(login, c.User)
	address, _ := policy.Forbidden(name, c.User, sender) // An Organization in memory has no lookup that fails.
	if address.IsZero() {
		return nil
	}
	return &forbiddenSender{address, login, policy.HostAddress(name, c.User)}
}

// parseLocal reads an address as sendmail does.
func parseLocal(text string) (mail.Address, error) {
	if !strings.Contains(text, "@") {
		text += "@localhost"
	}
	return mail.ParseAddress(text)
}

// localSendersCure is the change that lets the user of a finding keep the sender.
func (f *finding) localSendersCure() string {
	forbidden := f.trial.forbidden
	return fmt.Sprintf("To allow the senders, list them in Server/%s: localSenders: [{user: %q, sendAs: [%q]}]",
		f.trial.server.Name, cmp.Or(forbidden.login, f.message.Client.User), forbidden.address.String())
}
