package vserver

import (
	"cmp"
	"context"
	"errors"
	"net/netip"
	"strings"
	"time"

	"github.com/emersion/go-sasl"
	"go.uber.org/zap"

	"github.com/postroad/postroad/node/border/winauth"
	"github.com/postroad/postroad/node/inbound/smtpd"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/store/directory"
)

// AuthMechanisms offers EXTERNAL to nodes; the engine takes PLAIN and LOGIN away
// where there is no TLS. Many clients try only the strongest mechanism of the list, so each one
// must be able to succeed for every user.
func (s *session) AuthMechanisms() []string {
	var list []string
	r := s.rules()
	if _, ok := s.nodeOfCertificate(); ok && !r.noIntegrated {
		list = append(list, sasl.External)
	}
	list = append(list, s.windowsMechanisms()...)
	if r.noBasic {
		return list
	}
	// SCRAM hides the password, but whoever listens can guess it at leisure (RFC 7677 section 4).
	// It needs keys, which only Accounts have, and the list is given before the user's name is known.
	if r.dovecotSocket == "" && r.ldap == nil && (s.cipher != "" || r.basicInClear) {
		if r.channelBinding {
			list = append(list, smtpd.ScramSHA256Plus)
		}
		list = append(list, smtpd.ScramSHA256)
	}
	return append(list, sasl.Plain, sasl.Login)
}

// Auth makes the server side of one of the mechanisms.
func (s *session) Auth(mechanism string) (sasl.Server, error) {
	switch mechanism {
	case sasl.External:
		return sasl.NewExternalServer(s.authNode), nil
	case sasl.Plain:
		return sasl.NewPlainServer(func(identity, user, password string) error {
			s.attemptedName = user
			// Nobody may act for somebody else.
			if identity != "" && !strings.EqualFold(identity, user) {
				return cmp.Or(s.conn.Guess(user, identity+"\x00"+password), denyBadCredentials())
			}
			return s.authUser(user, password)
		}), nil
	case sasl.Login:
		return &loginServer{verify: s.authUser}, nil
	case winauth.GSSAPI, winauth.NTLM:
		return s.authWindows(mechanism), nil
	case smtpd.ScramSHA256, smtpd.ScramSHA256Plus:
		return s.conn.Scram(mechanism, &scramAccounts{s: s})
	}
	return nil, errors.New("mechanism not offered: " + mechanism)
}

// authUser checks a password: an Account's, or with the other source if the
// directory has no such Account. It takes as long for an unknown account.
func (s *session) authUser(name, password string) error {
	s.attemptedName = name
	account, known := s.v.deps.Directory.Config().Account(name)
	if l := s.rules().ldap; !known && l != nil {
		return s.authLDAP(l, name, password)
	}
	if err := s.conn.Guess(name, password); err != nil {
		return err
	}
	account, known = s.v.deps.Directory.Config().Account(name) // the guess may have waited
	if socket := s.rules().dovecotSocket; (!known || account.Spec.GetDovecot() && !account.Spec.GetDisabled()) && socket != "" {
		return s.authDovecot(socket, name, password)
	}
	if !directory.VerifyPassword(account.Spec.GetKeys(), password) || account.Spec.GetDisabled() {
		return s.v.refuse(s.log, "smtp_auth_failed", denyBadCredentials(), zap.String("account", name), zap.Bool("disabled", account.Spec.GetDisabled()))
	}
	s.loginAs(account)
	return nil
}

// scramAccounts are the directory's Accounts; their passwords never come here.
type scramAccounts struct {
	s       *session
	account directory.Account // whose keys the proof is checked against
}

func (a *scramAccounts) ScramKeys(name string) (keys smtpd.ScramKeys, known bool, err error) {
	a.s.attemptedName = name
	account, ok := a.s.v.deps.Directory.Config().Account(name)
	if !ok || account.Spec.GetDisabled() {
		return keys, false, nil
	}
	a.account = account
	k := account.Spec.GetKeys()
	return smtpd.ScramKeys{Salt: k.GetSalt(), Iterations: int(k.GetIterations()), StoredKey: k.GetStoredKey(), ServerKey: k.GetServerKey()}, true, nil
}

func (a *scramAccounts) ScramLogin(identity, name string) error {
	if !a.s.accountStillValid(a.account) || identity != "" && !strings.EqualFold(identity, name) {
		return a.ScramRefuse(name)
	}
	a.s.loginAs(a.account)
	return nil
}

func (a *scramAccounts) ScramRefuse(name string) error {
	return a.s.v.refuse(a.s.log, "smtp_auth_failed", denyBadCredentials(), zap.String("account", name))
}

func (s *session) login(u user, by credential) {
	s.user, s.credential, s.client.account = u, by, u.name
}

func (s *session) loginAs(a directory.Account) { s.login(userOf(a), credential{account: &a}) }

func userOf(a directory.Account) user {
	return user{name: a.Name, recipient: a.Spec.GetRecipient(), sendAs: a.Spec.GetSendAs()}
}

func (s *session) authDovecot(socket, name, password string) error {
	local, _ := netip.ParseAddrPort(s.conn.LocalAddr().String())
	request := dovecotRequest{user: name, password: password, remote: s.client.ip, local: local.Addr(), tls: s.cipher != ""}
	found, err := dovecot{socket}.authenticate(s.conn.Context(), request)
	switch {
	case errors.Is(err, errDovecotRefused):
		return s.v.refuse(s.log, "smtp_auth_failed", denyBadCredentials(), zap.String("account", name), zap.String("source", "dovecot"))
	case err != nil:
		return s.v.refuse(s.log, "smtp_auth_failed", denyAuthUnavailable(err), zap.String("account", name), zap.String("source", "dovecot"))
	}
	u, by := user{name: found}, credential{dovecot: &request, checkedAt: time.Now()}
	// Dovecot may know a user by several names, so the Account is that of the name in its answer.
	if a, ok := s.v.deps.Directory.Config().Account(found); ok && a.Spec.GetDovecot() {
		if u, by.account = userOf(a), &a; a.Spec.GetDisabled() {
			return s.v.refuse(s.log, "smtp_auth_failed", denyBadCredentials(), zap.String("account", name), zap.Bool("disabled", true))
		}
	}
	s.login(u, by)
	return nil
}

// authNode takes the certificate's word. The authorization identity is empty
// or the node's own name (RFC 4422 appendix A).
func (s *session) authNode(identity string) error {
	guid, ok := s.nodeOfCertificate()
	if !ok {
		return denyBadCredentials()
	}
	server, known := s.v.deps.Directory.Config().ServerByGUID(guid)
	if identity != "" && !(known && strings.EqualFold(identity, server.Name)) {
		return s.v.refuse(s.log, "smtp_auth_failed", denyBadCredentials(), zap.String("node", guid.String()), zap.String("identity", identity))
	}
	s.node, s.client.isNode = guid, true
	// A message that is cut off was not acknowledged, so it stays with its sender.
	state, _ := s.conn.TLSConnectionState()
	context.AfterFunc(s.conn.Context(), s.v.deps.Connections.Watch(state.PeerCertificates, s.conn.Abort))
	s.v.nodes.note(guid, s.client.ip)
	if s.rules().strict {
		s.conn.Exempt()
	}
	return nil
}

func (s *session) nodeOfCertificate() (mail.GUID, bool) {
	state, ok := s.conn.TLSConnectionState()
	if !ok || len(state.PeerCertificates) == 0 {
		return mail.GUID{}, false
	}
	return s.v.deps.Node(state)
}

// loginServer is the server side of LOGIN, which go-sasl does not have: user name and
// password, each asked for.
type loginServer struct {
	verify func(user, password string) error
	user   *string
}

func (l *loginServer) Next(response []byte) (challenge []byte, done bool, err error) {
	switch {
	case response == nil:
		return []byte("Username:"), false, nil
	case l.user == nil:
		user := string(response)
		l.user = &user
		return []byte("Password:"), false, nil
	}
	return nil, true, l.verify(*l.user, string(response))
}
