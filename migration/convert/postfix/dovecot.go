package postfix

import (
	"fmt"
	"strings"

	"github.com/postroad/postroad/internal/lazyregexp"
)

const (
	proxySocketUnit = `[Socket]
ListenStream=%s
SocketUser=postroad
SocketMode=0600

[Install]
WantedBy=sockets.target
`
	proxyServiceUnit = `[Service]
DynamicUser=yes
ExecStart=/lib/systemd/systemd-socket-proxyd %s
`
)

var hostAndPort = lazyregexp.New(`^\w[\w.-]*:\d+$`)

// proxyDovecot lets systemd connect a socket to a Dovecot on a TCP port, and returns that socket. The configuration
// names only sockets, so that no change of it can send passwords to another host.
func (l *listener) proxyDovecot(address string) (socket string) {
	address = strings.NewReplacer("[", "", "]", "").Replace(address)
	if !hostAndPort().MatchString(address) {
		l.notPossible("smtpd_sasl_path", "The converter cannot read Dovecot's address, so no user can sign in yet.",
			"Write it like inet:HOST:PORT in your copy, with a name or an IPv4 address, and convert again.")
		return ""
	}
	unit := "dovecot-" + notInUnitName().ReplaceAllString(address, "-")
	socket = "/run/" + unit + ".sock"
	l.Files[unit+".socket"] = fmt.Sprintf(proxySocketUnit, socket)
	l.Files[unit+".service"] = fmt.Sprintf(proxyServiceUnit, address)
	l.Step("Dovecot at " + address + " must let " + l.Server() + " connect, and offer the mechanism plain. Copy " + unit + ".socket and " + unit +
		".service, which the converter has written next to the folder of --passwords, to /etc/systemd/system, and run `systemctl enable --now " +
		unit + ".socket`. As with Postfix, the passwords are not encrypted on that way.")
	return socket
}

// localDovecot asks for a socket of a Dovecot on the same host, and returns it.
func (l *listener) localDovecot() (socket string) {
	l.Step("Dovecot must run on " + l.Server() + " and offer the mechanism plain. Add `unix_listener auth-postroad`, with `group = postroad` " +
		"and `mode = 0660`, to its `service auth`. `postroadctl doctor` checks the socket.")
	return "/run/dovecot/auth-postroad"
}

// replaceSaslauthd lets Dovecot check the passwords of the host's users, and returns its socket.
func (l *listener) replaceSaslauthd() (socket string) {
	l.convertedIfSet("authentication.dovecotSocket, in place of saslauthd", "smtpd_sasl_auth_enable", "smtpd_sasl_type", "smtpd_sasl_path", "smtpd_sasl_local_domain")
	l.Step("Dovecot takes the place of saslauthd, so install dovecot-core. It needs its default passdb, which is PAM, and `auth_username_format = %Ln`, " +
		"which ignores a realm as saslauthd does. A new host needs the same users and passwords.")
	if l.get("smtpd_sasl_local_domain") != "" && l.peekValue("smtpd_sender_login_maps") != "" {
		l.notPossible("smtpd_sasl_local_domain", "Dovecot's logins lack this realm, so they do not match the owners in smtpd_sender_login_maps.",
			"Remove the parameter, and the realm of the owners, in your copy and convert again.")
	}
	return l.localDovecot()
}
