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

	"github.com/postroad/postroad/internal/secret"
	"github.com/postroad/postroad/node/inbound/smtpd"
	"github.com/postroad/postroad/node/inbound/winauth"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/store/directory"
)

// This file answers the AUTH command. A user signs in with a password, which is checked against an Account of the
// organisation's configuration, against Dovecot, or against an LDAP directory (ldap.go). Kerberos and NTLM are in
// windows.go. A node, which is another server of this cluster, signs in with EXTERNAL and its certificate.
//
// The "engine" is package smtpd. Its method Guess counts an attempt at a password, and may delay or refuse it.

// AuthMechanisms lists the mechanisms for the reply to EHLO. EXTERNAL is offered only to nodes. The engine removes
// PLAIN and LOGIN where passwords would need TLS. Many clients try only the strongest mechanism of the list, so each
// one must be able to succeed for every user.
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
	// SCRAM needs stored keys, which only Accounts have, and the list is given before the user's name is known.
	onlyAccounts := r.dovecotSocket == "" && r.ldap == nil
	// SCRAM hides the password, but an eavesdropper can guess it offline (RFC 7677 section 4).
	passwordsAllowed := s.cipher != "" || r.basicInClear
	if onlyAccounts && passwordsAllowed {
		if r.channelBinding {
			list = append(list, smtpd.ScramSHA256Plus)
		}
		list = append(list, smtpd.ScramSHA256)
	}
	return append(list, sasl.Plain, sasl.Login)
}

// Auth returns the server side of a SASL mechanism. A successful exchange signs the session in.
func (s *session) Auth(mechanism string) (sasl.Server, error) {
	switch mechanism {
	case sasl.External:
		return sasl.NewExternalServer(s.authNode), nil
	case sasl.Plain:
		return sasl.NewPlainServer(func(identity, user, password string) error {
			s.attemptWith(user, password)
			// A user may not act as another identity. The attempt still counts as a guess.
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

// authUser checks a password and signs the user in. An API key can stand for the password (apikeys.go).
// A name without an Account goes to the LDAP directory or to Dovecot,
// if one is configured. An Account can also leave its password to Dovecot. Otherwise the password is checked against
// the Account's keys, which takes as long if there is no such Account, so that the time does not tell which names
// exist.
func (s *session) authUser(name, password string) error {
	s.attemptWith(name, password)
	account, known := s.v.deps.Directory.Config().Account(name)
	if !known && secret.HasAPIKey(name) {
		// Many web services take their keys in this way. Devices show their SMTP user names, so there it stays wrong.
		if s.conn.Request() == nil {
			return s.v.refuse(s.log, "smtp_auth_failed", denyKeyAsName(), zap.String("account", s.attemptedName))
		}
		name, password = "", name
	}
	key, isKey := s.v.deps.Directory.Config().APIKey(password)
	isBearer := name == "" && s.conn.Request() != nil
	if isBearer || isKey && strings.EqualFold(name, key.Account.Name) {
		return s.authAPIKey(key, password)
	}
	if l := s.rules().ldap; !known && l != nil {
		return s.authLDAP(l, name, password)
	}
	if err := s.conn.Guess(name, password); err != nil {
		return err
	}
	account, known = s.v.deps.Directory.Config().Account(name) // Guess may have waited, so the Account is read again.
	leftToDovecot := account.Spec.GetDovecot() && !account.Spec.GetDisabled()
	asksDovecot := !known || leftToDovecot
	if socket := s.rules().dovecotSocket; asksDovecot && socket != "" {
		return s.authDovecot(socket, name, password)
	}
	if !s.v.deps.passwordCache.accepts(account.Spec, password) {
		return s.v.refuse(s.log, "smtp_auth_failed", denyBadCredentials(), zap.String("account", s.attemptedName), zap.Bool("disabled", account.Spec.GetDisabled()))
	}
	s.loginAs(account)
	return nil
}

// scramAccounts gives the engine the keys of Accounts during one SCRAM exchange. The password itself is never sent.
type scramAccounts struct {
	s *session
	// account is the Account whose keys ScramKeys has returned.
	account directory.Account
}

// ScramKeys returns the stored keys of an Account. A disabled Account counts as unknown.
func (a *scramAccounts) ScramKeys(name string) (keys smtpd.ScramKeys, known bool, err error) {
	a.s.attempt(name)
	account, ok := a.s.v.deps.Directory.Config().Account(name)
	if !ok || account.Spec.GetDisabled() {
		return keys, false, nil
	}
	a.account = account
	k := account.Spec.GetKeys()
	return smtpd.ScramKeys{Salt: k.GetSalt(), Iterations: int(k.GetIterations()), StoredKey: k.GetStoredKey(), ServerKey: k.GetServerKey()}, true, nil
}

// ScramLogin signs the user in after the engine has verified the proof. It refuses if the Account was disabled or got
// another password during the exchange, or if the client wants to act as somebody else.
func (a *scramAccounts) ScramLogin(identity, name string) error {
	actsForOther := identity != "" && !strings.EqualFold(identity, name)
	if !a.s.accountStillValid(a.account) || actsForOther {
		return a.ScramRefuse(name)
	}
	a.s.loginAs(a.account)
	return nil
}

// ScramRefuse logs a failed exchange and returns its refusal.
func (a *scramAccounts) ScramRefuse(name string) error {
	a.s.attempt(name)
	return a.s.v.refuse(a.s.log, "smtp_auth_failed", denyBadCredentials(), zap.String("account", a.s.attemptedName))
}

// login records that the client has signed in as a user. The credential is kept so that Revoked can test it again.
func (s *session) login(u user, by credential) {
	s.user = u
	s.credential = by
	s.client.account = u.name
}

// loginAs signs the client in as the user of an Account.
func (s *session) loginAs(a directory.Account) { s.login(userOf(a), credential{account: &a}) }

// userOf returns the user that an Account describes.
func userOf(a directory.Account) user {
	return user{name: a.Name, recipient: a.Spec.GetRecipient(), sendAs: a.Spec.GetSendAs()}
}

// authDovecot asks Dovecot about a password and signs the user in. A wrong password is refused permanently, and a
// failure of Dovecot temporarily.
func (s *session) authDovecot(socket, name, password string) error {
	local, _ := netip.ParseAddrPort(s.conn.LocalAddr().String())
	request := dovecotRequest{user: name, password: password, remote: s.client.ip, local: local.Addr(), tls: s.cipher != ""}
	found, err := dovecot{socket}.authenticate(s.conn.Context(), request)
	switch {
	case errors.Is(err, errDovecotRefused):
		return s.v.refuse(s.log, "smtp_auth_failed", denyBadCredentials(), zap.String("account", s.attemptedName), zap.String("source", "dovecot"))
	case err != nil:
		return s.v.refuse(s.log, "smtp_auth_failed", denyAuthUnavailable(err), zap.String("account", s.attemptedName), zap.String("source", "dovecot"))
	}
	u := user{name: found}
	by := credential{dovecot: &request, checkedAt: time.Now()}
	s.attemptedName = name // Dovecot knows it
	// Dovecot may know a user by several names, so the Account is that of the name in its answer.
	if a, ok := s.v.deps.Directory.Config().Account(found); ok && a.Spec.GetDovecot() {
		u = userOf(a)
		by.account = &a
		if a.Spec.GetDisabled() {
			return s.v.refuse(s.log, "smtp_auth_failed", denyBadCredentials(), zap.String("account", s.attemptedName), zap.Bool("disabled", true))
		}
	}
	s.login(u, by)
	return nil
}

// authNode signs the client in as the node that its TLS certificate names. The authorization identity must be empty or
// that node's name (RFC 4422 appendix A). The connection then stops counting towards
// the limit for its address.
func (s *session) authNode(identity string) error {
	guid, ok := s.nodeOfCertificate()
	if !ok {
		return denyBadCredentials()
	}
	server, known := s.v.deps.Directory.Config().ServerByGUID(guid)
	isOwnName := known && strings.EqualFold(identity, server.Name)
	if identity != "" && !isOwnName {
		return s.v.refuse(s.log, "smtp_auth_failed", denyBadCredentials(), zap.String("peer_guid", guid.String()), zap.String("identity", identity))
	}
	s.node = guid
	s.client.isNode = true
	// The connection is aborted if the certificate is withdrawn, and the watch ends with the connection. A message
	// that is cut off was not acknowledged, so it stays with its sender.
	state, _ := s.conn.TLSConnectionState()
	s.protection = mail.Verified(state.Version, mail.VerifiedByCluster, state.PeerCertificates[0].Subject.CommonName)
	stopWatching := s.v.deps.Connections.Watch(state.PeerCertificates, s.conn.Abort)
	context.AfterFunc(s.conn.Context(), stopWatching)
	s.v.nodes.note(guid, s.client.ip)
	s.conn.Exempt()
	return nil
}

// nodeOfCertificate returns the node that the client's TLS certificate identifies. It reports false if the client has
// shown no certificate of this cluster.
func (s *session) nodeOfCertificate() (mail.GUID, bool) {
	state, ok := s.conn.TLSConnectionState()
	if !ok || len(state.PeerCertificates) == 0 {
		return mail.GUID{}, false
	}
	return s.v.deps.Node(state)
}

// loginServer is the server side of the mechanism LOGIN, which go-sasl lacks.
type loginServer struct {
	verify func(user, password string) error
	// user is nil until the client has sent its name.
	user *string
}

// Next implements sasl.Server. It asks for the user name, then for the password, and then verifies both.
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
