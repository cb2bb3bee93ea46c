//go:build integration

// Package windows proves that programs sign in with Kerberos and NTLM against a real Samba domain.
package windows

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/go-ldap/ldap/v3"

	"github.com/postroad/postroad/test/e2e/harness"
)

func TestMain(m *testing.M) { harness.Isolate(m, harness.LocalResolver) }

const organization = `
{kind: Organization, name: example, spec: {}}
---
{kind: RecipientPolicy, name: default, spec: {domains: [{domain: example.test}]}}
---
{kind: RoutingGroup, name: paris, spec: {}}
---
{kind: Server, name: relay, spec: {routingGroup: paris, fqdn: relay.corp.test}}
---
{kind: VirtualServer, name: smtp, spec: {server: relay}}
---
{kind: Recipient, name: eve, spec: {addresses: [eve@example.test], mailbox: {homeServer: relay}}}
`

// doors are applied to the running cluster, because `postroad up` would move their ports.
const doors = `
{kind: VirtualServer, name: apps, spec: {server: relay, bindings: ["127.0.0.1:587"], preset: submission,
  authentication: {windows: {keytabFile: %[1]q}}, limits: {authFailureDelay: 1ms, maxAuthFailuresPerAddress: 40}}}
---
{kind: VirtualServer, name: devices, spec: {server: relay, bindings: ["127.0.0.1:588"], preset: submission, oldDevices: {},
  authentication: {windows: {keytabFile: %[1]q, ntlm: true}}, limits: {authFailureDelay: 1ms, maxAuthFailuresPerAddress: 40}}}
---
{kind: Account, name: erp, spec: {principals: [app01$@corp.test, 'corp\scanner'], sendAs: [erp@example.test]}}
`

const (
	host          = "relay.corp.test"
	apps, devices = "587", "588"
	users         = ",cn=Users," + harness.LDAPBase
	right         = harness.LDAPPassword
	within        = 30 * time.Second
)

type site struct {
	*testing.T
	cluster *harness.Cluster
	domain  *harness.Domain
	keytab  string
}

func newSite(t *testing.T) *site {
	s := &site{T: t, domain: harness.StartDomain(t), keytab: filepath.Join(t.TempDir(), "smtp.keytab")}
	// ntlm_auth looks for winbindd at a fixed place. These mounts exist only in the test's namespace.
	harness.Must(t, syscall.Mount("tmpfs", "/run", "tmpfs", 0, ""))
	harness.Must(t, os.MkdirAll("/run/samba/winbindd", 0o755))
	harness.Must(t, syscall.Mount(harness.TempFile(t, "127.0.0.1 "+host+" localhost\n"), "/etc/hosts", "", syscall.MS_BIND, ""))
	t.Setenv("SMB_CONF_PATH", s.domain.Config)
	t.Setenv("KRB5CCNAME", filepath.Join(t.TempDir(), "tickets"))
	t.Setenv("KRB5_CONFIG", harness.TempFile(t, "[libdefaults]\ndefault_realm = CORP.TEST\nudp_preference_limit = 1\ndns_lookup_kdc = false\n"+
		"[realms]\nCORP.TEST = {\nkdc = "+s.domain.KDC+"\n}\n"))
	s.add("postroad", "user", "512", "servicePrincipalName", "SMTPSVC/"+host, "smtp/"+host)
	s.add("APP01$", "computer", "4096", "description", "sends with the credentials of the machine")
	s.add("scanner", "user", "512", "description", "knows only NTLM")
	s.add("kim", "user", "512", "mail", "kim@example.test")
	s.cluster = harness.Up(t, organization)
	s.cluster.Apply(fmt.Sprintf(doors, s.keytab)).OK(t)
	harness.AwaitPort(t, "127.0.0.1:"+apps)
	harness.AwaitPort(t, "127.0.0.1:"+devices)
	return s
}

func (s *site) add(name, class, control, attribute string, values ...string) {
	r := ldap.NewAddRequest("cn="+name+users, nil)
	r.Attribute("objectClass", []string{class})
	r.Attribute("sAMAccountName", []string{name})
	r.Attribute("userAccountControl", []string{control})
	r.Attribute("unicodePwd", []string{strings.Join(strings.Split(`"`+right+`"`, ""), "\x00") + "\x00"})
	r.Attribute(attribute, values)
	harness.Must(s.T, s.domain.Admin.Add(r))
}

func (s *site) set(name, attribute, value string) {
	r := ldap.NewModifyRequest("cn="+name+users, nil)
	r.Replace(attribute, []string{value})
	harness.Must(s.T, s.domain.Admin.Modify(r))
}

func (s *site) run(stdin, program string, args ...string) harness.Result {
	s.Helper()
	return harness.Command(s.T, stdin, harness.Program(s.T, program), args...)
}

func (s *site) exportKeytab() {
	s.run("", "samba-tool", "domain", "exportkeytab", s.keytab, "--principal=SMTPSVC/"+host).OK(s.T)
}

func (s *site) kinit(name string) { s.run(right+"\n", "kinit", name).OK(s.T) }

func (s *site) negotiate(port, form string, login ...string) harness.Result {
	return s.run("", "/usr/bin/python3", append([]string{"testdata/negotiate.py", port, host, form}, login...)...)
}

// gets checks the reply to a sign-in in the manner of .NET, and the cause that the node logs.
func (s *site) gets(reply, cause, port, form string, login ...string) {
	s.Helper()
	harness.Must(s.T, s.negotiate(port, form, login...).Matches(0, "^"+reply))
	harness.Shows(s.T, within, harness.File(filepath.Join(s.cluster.Data, "log", "relay.log")), cause)
}

func (s *site) curl(port, mechanism, login, from, id string) harness.Result {
	return s.run(harness.Letter(from, "eve@example.test", id, "Hello"), "curl", "-sS", "--ssl-reqd", "--insecure", "smtp://"+host+":"+port,
		"--login-options", "AUTH="+mechanism, "--user", login, "--mail-from", from, "--mail-rcpt", "eve@example.test", "-T", "-")
}

func (s *site) doctor(code int, pattern string) {
	s.Helper()
	harness.Eventually(s.T, within, func() error {
		r := s.cluster.Ctl("doctor", "--check", "windows-auth", "-o", "json")
		return r.Matches(code, pattern)
	})
}

func TestDomain(t *testing.T) {
	s := newSite(t)
	s.setUpWithDoctor()
	s.kerberos()
	s.ntlm()
	s.usersOfLDAP()
	s.lock()
}

func (s *site) setUpWithDoctor() {
	s.doctor(1, `(?s)with Kerberos.*no such file.*with NTLM.*winbindd runs`)
	s.gets("454", "winbindd runs", devices, "bare", `CORP\scanner`, right)
	harness.Eventually(s.T, within, func() error { _, err := os.Stat(filepath.Join(s.domain.Winbind, "pipe")); return err })
	harness.Must(s.T, syscall.Mount(s.domain.Winbind, "/run/samba/winbindd", "", syscall.MS_BIND, ""))

	s.Log("a new account of the domain has only an RC4 key")
	s.exportKeytab()
	s.doctor(1, "has no AES key")
	s.kinit("APP01$")
	s.gets("535", "msDS-SupportedEncryptionTypes", apps, "plain")
	s.set("postroad", "msDS-SupportedEncryptionTypes", "24")
	s.kinit("APP01$")
	s.gets("454", "has no AES key", apps, "plain")
	s.exportKeytab()
	harness.Must(s.T, os.Chmod(s.keytab, 0o644))
	s.doctor(0, "Every user of the host can read")
	harness.Must(s.T, os.Chmod(s.keytab, 0o640))
	s.doctor(0, "The keytabs have AES keys")
}

func (s *site) kerberos() {
	s.curl(apps, "GSSAPI", "app01@corp.test:", "erp@example.test", "curl@example.test").OK(s.T)
	s.run(harness.Letter("erp@example.test", "eve@example.test", "msmtp@example.test", "Hello"), "msmtp", "--host="+host, "--port="+apps,
		"--tls=on", "--tls-certcheck=off", "--auth=gssapi", "--user=app01", "--from=erp@example.test", "eve@example.test").OK(s.T)
	for _, id := range []string{"curl@example.test", "msmtp@example.test"} {
		s.cluster.WaitMail(within, "relay", "eve@example.test", id)
		harness.ShowsMatch(s.T, within, s.cluster.Prints("track", "find", "--message", id, "-o", "json"), `"account":\s*"erp"`)
	}
	harness.Must(s.T, s.curl(apps, "GSSAPI", "app01@corp.test:", "eve@example.test", "forged@example.test").Says(55, "550"))
	s.gets("250", "", apps, "plain")
	s.gets("250", "", apps, "mutual")
	s.gets("535", "has been used before", apps, "twice")
	s.kinit("kim")
	s.gets("535", "no Account lists this name", apps, "plain")

	s.Log("without TLS nothing is offered")
	d := harness.Dial(s.T, "127.0.0.1:"+devices)
	d.Say("EHLO app01.corp.test", "250")
	d.Say("AUTH NTLM", "5")
}

func (s *site) ntlm() {
	s.curl(devices, "NTLM", `CORP\scanner:`+right, "erp@example.test", "ntlm@example.test").OK(s.T)
	s.cluster.WaitMail(within, "relay", "eve@example.test", "ntlm@example.test")
	s.gets("250", "", devices, "bare", `CORP\scanner`, right)
	s.gets("250", "", devices, "plain", `CORP\scanner`, right)
	s.gets("535", "tries NTLM, which is off", apps, "plain", `CORP\scanner`, right)
	s.gets("535", "the domain answers NT_STATUS_", devices, "plain", `CORP\scanner`, "wrong")
	s.set("scanner", "userAccountControl", "514")
	s.gets("535", "ACCOUNT_DISABLED", devices, "bare", `CORP\scanner`, right)

	s.Log("guesses at one user end after a quarter of the client's limit, in whichever domain")
	for i := range 10 {
		harness.Must(s.T, s.curl(devices, "NTLM", fmt.Sprintf(`D%d\nobody:wrong`, i), "erp@example.test", "guess@example.test").Says(67))
	}
	s.gets("454 4.7.0 Too many", "smtp_auth_limited", devices, "bare", `CORP\nobody`, "wrong")
}

func (s *site) usersOfLDAP() {
	pin := s.run("", "openssl", "x509", "-noout", "-fingerprint", "-sha256", "-in", s.domain.CertificateFile).OK(s.T).Stdout
	s.cluster.Apply(fmt.Sprintf(`{kind: DirectorySource, name: corp, spec: {urls: [%q], pinnedCertificates: [%q], bases: [%q], passwordsOnly: true,
  credentials: {user: postroad@corp.test, passwordFile: %q}}}`, s.domain.SecureURL, strings.TrimSpace(pin), harness.LDAPBase, harness.TempFile(s.T, right))).OK(s.T)
	s.cluster.Edit("VirtualServer/devices", "windows:", "ldap: {source: corp}\n    windows:").OK(s.T)
	harness.Eventually(s.T, within, func() error {
		return s.curl(devices, "GSSAPI", "kim@corp.test:", "kim@example.test", "kim@example.test").Err()
	})
	s.curl(devices, "NTLM", `CORP\kim:`+right, "kim@example.test", "kim2@example.test").OK(s.T)

	s.Log("a locked Account goes before the LDAP directory, under either name")
	s.cluster.Apply(`{kind: Account, name: left, spec: {principals: ['CORP\kim'], disabled: true}}`).OK(s.T)
	harness.Eventually(s.T, within, func() error { return s.negotiate(devices, "bare", `CORP\kim`, right).Matches(0, "^535") })
	s.gets("535", "Account/left lists this user", devices, "plain")
	s.cluster.Change("delete", "Account", "left").OK(s.T)
	harness.Eventually(s.T, within, func() error { return s.negotiate(devices, "plain").Matches(0, "^250") })
	s.set("kim", "userAccountControl", "514")
	s.gets("535", "disabled or has expired", devices, "plain") // the ticket is still valid
}

// lock shows that a locked Account loses its open connections, and cannot sign in again.
func (s *site) lock() {
	s.kinit("APP01$")
	open := exec.CommandContext(s.Context(), "/usr/bin/python3", "testdata/negotiate.py", apps, host, "wait")
	resume, err := open.StdinPipe()
	harness.Must(s.T, err)
	pipe, err := open.StdoutPipe()
	harness.Must(s.T, err)
	harness.Must(s.T, open.Start())
	out := bufio.NewReader(pipe)
	line, _ := out.ReadString('\n')
	harness.Has(s.T, line, "signed in")
	s.cluster.Edit("Account/erp", "sendAs:", "disabled: true\n  sendAs:").OK(s.T)
	harness.Eventually(s.T, within, func() error { return s.negotiate(apps, "plain").Matches(0, "^535") })
	resume.Close()
	rest, _ := io.ReadAll(out)
	harness.Must(s.T, open.Wait())
	harness.Has(s.T, string(rest), "421 ")
}
