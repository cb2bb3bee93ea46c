//go:build integration

package start

import "fmt"

// breakage sets one field to $BROKEN, a path that cannot exist, to $TAKEN, the address of another program, or to $ABSENT,
// an IP address that the host lacks. All other placeholders stand for things that work.
type breakage struct {
	// change is a new object, or a patch of the Server.
	change string
	// check is the check of doctor that reports the fault. It is empty if doctor does not warn of the fault on a quiet relay.
	check string
}

// notOfTheHost has the fields that look as if they named something of the host, with the reason why they do not.
var notOfTheHost = map[string]string{
	"Account.passwordFile":                       "postroadctl reads it, and the path is not stored",
	"DKIMKey.privateKeyFile":                     "postroadctl reads it, and the path is not stored",
	"VirtualServer.filtering.unfilteredBindings": "it only refers to entries of bindings",
	"VirtualServer.ndrCopyTo":                    "it is a mail address",

	"DirectorySource.credentials.oauth.secretFile":         "validation refuses OAuth for LDAP",
	"DirectorySource.credentials.oauth.certificateFile":    "validation refuses OAuth for LDAP",
	"DirectorySource.credentials.oauth.keyFile":            "validation refuses OAuth for LDAP",
	"DirectorySource.credentials.oauth.serviceAccountFile": "validation refuses OAuth for LDAP",
}

func object(kind, spec string) string {
	return fmt.Sprintf("{kind: %s, name: x, spec: {%s}}", kind, spec)
}

func listener(spec string) string {
	return object("VirtualServer", "server: relay, bindings: ['$FREE'], "+spec)
}

func acme(spec string) string {
	return listener("tls: {acme: {agreeToTerms: true, url: '$HTTPS', " + spec + "}}")
}

func connector(spec string) string {
	return object("SMTPConnector", "routingGroup: office, addressSpaces: ['SMTP:other.test'], smartHosts: ['$PROVIDER'], "+spec)
}

func foreign(spec string) string {
	return object("ForeignConnector", "routingGroup: office, addressSpaces: ['SMTP:other.test'], "+spec)
}

func source(spec string) string {
	return object("DirectorySource", "urls: ['ldaps://$FREE'], bases: ['dc=corp'], "+spec)
}

func signIn(spec string) string {
	return object("SignIn", "admins: {users: [ada]}, oidc: {issuer: '$HTTPS', clientId: a, "+spec+"}")
}

// breakages has a case for each field that names something of the host.
func breakages() map[string]breakage {
	const (
		badCert = "certificateFile: $BROKEN, keyFile: $KEY"
		badKey  = "certificateFile: $CERT, keyFile: $BROKEN"
		milters = "milters: [{address: $BROKEN}]"
		http01  = "httpBinding: '$FREE2', "
		entra   = "tenant: example.test, clientId: 11111111-2222-3333-4444-555555555555, "
	)
	all := map[string]breakage{
		"Server.smtpAddress":                {"smtpAddress=$TAKEN", ""},
		"Server.gossipAddress":              {"gossipAddress=$TAKEN", "port-taken"},
		"Server.adminAddress":               {"adminAddress=$TAKEN", "port-taken"},
		"Server.localDelivery.maildir.root": {"localDelivery.maildir.root=$BROKEN", "mail-folder"},
		"Server.localDelivery.lmtp.address": {"localDelivery.lmtp.address=unix:$BROKEN", "lmtp"},
		"Server.localMilters.address":       {"localMilters+={address: $BROKEN}", "milter"},

		"VirtualServer.bindings":                          {object("VirtualServer", "server: relay, bindings: ['$TAKEN']"), "port-taken"},
		"VirtualServer.api.bindings":                      {listener("preset: submission, api: {bindings: ['$TAKEN']}"), "port-taken"},
		"VirtualServer.badmailDirectory":                  {listener("badmailDirectory: $BROKEN"), "mail-folder"},
		"VirtualServer.protocolLog.directory":             {listener("protocolLog: {enabled: true, directory: $BROKEN}"), "object-degraded"},
		"VirtualServer.milters.address":                   {listener(milters), "milter"},
		"VirtualServer.checks.policyService.address":      {listener("checks: [{policyService: {address: $BROKEN}}]"), "policy-service"},
		"VirtualServer.authentication.dovecotSocket":      {listener("authentication: {dovecotSocket: $BROKEN}"), "dovecot-auth"},
		"VirtualServer.authentication.windows.keytabFile": {listener("authentication: {windows: {keytabFile: $BROKEN}}"), "windows-auth"},
		"VirtualServer.outbound.sourceAddresses":          {listener("outbound: {sourceAddresses: [$ABSENT]}"), ""},
		"VirtualServer.tls.certificateFile":               {listener("tls: {" + badCert + "}"), "cert-unreadable"},
		"VirtualServer.tls.keyFile":                       {listener("tls: {" + badKey + "}"), "cert-unreadable"},
		"VirtualServer.tls.certificates.certificateFile":  {listener("tls: {certificates: [{" + badCert + "}]}"), "cert-unreadable"},
		"VirtualServer.tls.certificates.keyFile":          {listener("tls: {certificates: [{" + badKey + "}]}"), "cert-unreadable"},
		"VirtualServer.tls.acme.caFile":                   {acme(http01 + "caFile: $BROKEN"), "acme-failing"},
		"VirtualServer.tls.acme.keyFile":                  {acme(http01 + "keyFile: $BROKEN"), "acme-failing"},
		"VirtualServer.tls.acme.httpBinding":              {acme("httpBinding: '$TAKEN'"), "acme-failing"},
		"VirtualServer.tls.acme.dnsUpdate.tsigKeyFile":    {acme("dnsUpdate: {server: '$DNS', tsigKeyFile: $BROKEN}"), "acme-failing"},

		"SMTPConnector.milters.address":                   {connector(milters), "milter"},
		"SMTPConnector.clientCertificate.certificateFile": {connector("clientCertificate: {" + badCert + "}"), "cert-unreadable"},
		"SMTPConnector.clientCertificate.keyFile":         {connector("clientCertificate: {" + badKey + "}"), "cert-unreadable"},
		"ForeignConnector.dropDirectory":                  {foreign("dropDirectory: $BROKEN"), "mail-folder"},
		"ForeignConnector.lmtp.address":                   {foreign("lmtp: {address: 'unix:$BROKEN'}"), "lmtp"},
		"ForeignConnector.milters.address":                {foreign("dropDirectory: $FOLDER, " + milters), "milter"},

		"MailRule.to":                              {object("MailRule", "match: recipient = bob@other.test, action: redirect, to: 'unix:$BROKEN'"), "lmtp"},
		"Channel.urlFile":                          {object("Channel", "type: webhook, urlFile: $BROKEN"), "channel"},
		"Webhook.urlFile":                          {object("Webhook", "urlFile: $BROKEN, secretFiles: [$SECRET]"), "webhook-unusable"},
		"Webhook.secretFiles":                      {object("Webhook", "url: '$HTTPS', secretFiles: [$BROKEN]"), "webhook-unusable"},
		"DirectorySource.caFile":                   {source("caFile: $BROKEN"), "ldap"},
		"DirectorySource.credentials.passwordFile": {source("credentials: {user: a, passwordFile: $BROKEN}"), "password-file"},
		"SignIn.oidc.secretFile":                   {signIn("secretFile: $BROKEN"), "console-sign-in"},
		"SignIn.oidc.caFile":                       {signIn("caFile: $BROKEN"), "console-sign-in"},
	}
	oauth := func(spec string) string { return "oauth: {tokenUrl: '$HTTPS', " + spec + "}" }
	for field, secret := range map[string]string{
		"passwordFile":             "passwordFile: $BROKEN",
		"oauth.secretFile":         oauth(entra + "secretFile: $BROKEN"),
		"oauth.certificateFile":    oauth(entra + badCert),
		"oauth.keyFile":            oauth(entra + badKey),
		"oauth.serviceAccountFile": oauth("serviceAccountFile: $BROKEN"),
	} {
		const check = "password-file"
		credentials := "credentials: {user: a@example.test, " + secret + "}"
		all["SMTPConnector.credentials."+field] = breakage{connector(credentials), check}
		all["SMTPConnector.dequeue.credentials."+field] = breakage{connector("dequeue: {method: ATRN, host: '$PROVIDER', " + credentials + "}"), check}
		all["VirtualServer.outbound.credentials."+field] = breakage{listener("smartHost: '$PROVIDER', outbound: {" + credentials + "}"), check}
	}
	return all
}
