//go:build integration

package identity

import (
	"flag"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

var doorPictures = flag.String("door-pictures", "", "save pictures of the sign-in page in this folder, wide and light, and narrow and dark")

const organization = `
{kind: Organization, name: example, spec: {security: strict}}
---
{kind: RecipientPolicy, name: default, spec: {domains: [{domain: example.test}]}}
---
{kind: RoutingGroup, name: paris, spec: {}}
---
{kind: Server, name: relay, spec: {routingGroup: paris, fqdn: relay.example.test, signIn: true}}
---
{kind: VirtualServer, name: relay, spec: {server: relay}}
`

// site is a strict organisation whose console a browser visits.
type site struct {
	*harness.Cluster
	t   *testing.T
	tab *harness.Tab
}

func newSite(t *testing.T) site {
	s := site{harness.Up(t, organization, "--console", "relay", "--no-restart"), t, harness.Chromium(t).Tab(t)}
	s.tab.ExpectStatus(http.StatusUnauthorized, http.StatusServiceUnavailable)
	return s
}

// open loads a page until it shows the texts. For a browser, localhost is another site than the provider's 127.0.0.1.
func (s site) open(path string, texts ...string) {
	s.t.Helper()
	harness.Shows(s.t, time.Minute, func() (text string) {
		s.tab.Open("http://" + strings.Replace(s.Node("relay").Console, "127.0.0.1", "localhost", 1) + path)
		s.tab.Eval("document.body.innerText", &text)
		return text
	}, texts...)
}

func (s site) picture(name string) {
	if *doorPictures == "" {
		return
	}
	for theme, width := range map[string]int{"light": 1280, "dark": 400} {
		s.tab.Eval(fmt.Sprintf("document.documentElement.dataset.theme = %q", theme), nil)
		s.tab.Resize(width, 800)
		s.tab.Screenshot(filepath.Join(*doorPictures, theme+"-"+name+".png"))
	}
	s.tab.Resize(1280, 800) // a narrow page hides the person's name
}

func (s site) doctorSays(texts ...string) {
	s.t.Helper()
	harness.Shows(s.t, time.Minute, func() string { return harness.OneLine(s.Ctl("doctor", "--all", "--check", "console-sign-in").Stdout) }, texts...)
}

// changesAs makes a change that a strict organisation takes only with proof, and finds the person in the history.
func (s site) changesAs(person string) {
	s.t.Helper()
	s.open("/tasks/domain")
	s.tab.Fill("main [name=domain]", "second.example")
	s.tab.Press("Review the change")
	s.tab.Press("Apply")
	s.tab.See("The change is applied")
	harness.Must(s.t, harness.Matches(s.Ctl("directory", "log").OK(s.t).Stdout, person+".*Add the domain second.example"))
}

// helpsAs is changesAs for the help desk.
func (s site) helpsAs(person string) {
	s.t.Helper()
	s.Apply("{kind: Device, name: scanner, spec: {addresses: [10.1.0.40]}}").OK(s.t)
	s.open("/tasks/remove-device?name=scanner")
	s.tab.Press("Review the change")
	s.tab.Press("Apply")
	s.tab.See("The change is applied")
	harness.Must(s.t, harness.Matches(s.Ctl("directory", "log").OK(s.t).Stdout, person+".*Remove the device scanner"))
}

// renewSessions changes a SignIn, upon which the node has its sessions judged at once and not within a minute.
func (s site) renewSessions(signIn string) {
	s.t.Helper()
	s.Edit("SignIn/"+signIn, "spec:\n", "spec:\n  viewers: {users: [nobody]}\n").OK(s.t)
}

func TestBrowserSignsInAtAProvider(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	p := harness.StartOpenID(t, false)
	p.SetTokenLife(time.Minute) // each renewal of a session then refreshes the token
	signIn := func(subject string, groups ...string) {
		p.SetAccount(subject, harness.Claims{"email": subject + "@example.test", "email_verified": true, "groups": groups})
		p.Next(subject)
		s.open("/queues", "Continue with Staff")
		s.tab.Press("Continue with Staff")
	}
	s.doctorSays("PASS", "no ConsoleUser and no SignIn")
	s.Apply(fmt.Sprintf("{kind: SignIn, name: Staff, spec: {oidc: {issuer: %q, clientId: %q, secretFile: %q}, admins: {groups: [mail]}, "+
		"helpdesk: {groups: [support]}, operators: {groups: [desk]}}}", p.Issuer, p.ClientID, p.SecretFile)).OK(t)
	s.doctorSays("People can sign in")
	s.open("/", "Continue with Staff")
	s.picture("provider")

	signIn("eve", "sales")
	s.tab.See("has no role")
	s.picture("no-role")
	signIn("kim", "desk")
	s.tab.See("kim@example.test (Staff)", "operator on relay")
	s.tab.Wait(`location.pathname == "/queues"`)
	s.open("/tasks", "needs the role admin")
	s.tab.Wait(`(side => side.scrollWidth <= side.clientWidth)(document.querySelector(".side"))`) // the long name fits
	s.picture("inside")
	s.tab.Press("Sign out")

	signIn("dan", "desk", "support")
	s.tab.See("helpdesk on relay")
	s.helpsAs(`dan@example.test \(Staff\)`)
	s.tab.Press("Sign out")

	signIn("ada", "desk", "mail")
	s.tab.See("admin on relay")
	s.changesAs(`ada@example.test \(Staff\)`)
	s.Kill("relay")
	s.StartNode("relay")
	harness.AwaitPort(t, s.Node("relay").Console)
	s.open("/tasks", "admin on relay")
	p.SetAccount("ada", harness.Claims{"groups": "sales"})
	s.renewSessions("Staff")
	s.open("/tasks", "Your session has ended", "no role")
	s.picture("ended")

	p.KeepClaimsAtUserInfo()
	signIn("lou", "desk")
	s.tab.See("lou@example.test (Staff)", "operator on relay")
	s.Edit("SignIn/Staff", "nobody", "anybody").OK(t)
	s.open("/queues", "operator on relay")
	p.SetAccount("lou", harness.Claims{"groups": "sales"})
	s.Edit("SignIn/Staff", "anybody", "nobody").OK(t)
	s.open("/queues", "Your session has ended", "no role")

	p.SetDown(true)
	s.doctorSays("WARN", "SignIn/Staff", "503")
	harness.Must(t, os.Remove(p.SecretFile))
	s.doctorSays("WARN", "oidc.secretFile", "no such file")
}

// letsBrowsersIn needs ada among the admins, and kim at the desk.
func (o office) letsBrowsersIn() {
	s := newSite(o.t)
	signIn := func(name, password string) {
		s.open("/sign-in", "Password")
		s.tab.Fill("#name", name)
		s.tab.Fill("#password", password)
		s.tab.Press("Sign in")
	}
	s.Apply(fmt.Sprintf(`{kind: DirectorySource, name: corp, spec: {urls: [%q], pinnedCertificates: [%q], bases: [%q], passwordsOnly: true,
  credentials: {user: %q, passwordFile: %q}}}
---
{kind: SignIn, name: corp, spec: {ldap: {source: corp}, admins: {groups: [%q]}, operators: {groups: [%q, %q]}}}`,
		o.SecureURL, o.source.GetPinnedCertificates()[0], staff, o.source.GetCredentials().GetUser(), o.source.GetCredentials().GetPasswordFile(),
		admins, desk, dn("gone"))).OK(o.t)
	s.doctorSays("WARN", "Some people do not get their role", "cn=gone")

	signIn("ada", "wrong")
	s.tab.See("the name or the password is wrong")
	s.picture("wrong")
	signIn("eve", right)
	s.tab.See("has no role")
	signIn(`CORP\kim`, right)
	s.tab.See("kim (corp)", "operator on relay")
	s.Change("patch", "SignIn", "corp", "helpdesk.users+=kim").OK(o.t)
	s.open("/tasks", "your role has changed")
	signIn("kim", right)
	s.tab.See("helpdesk on relay")
	s.helpsAs(`kim \(corp\)`)
	s.tab.Press("Sign out")

	signIn("ada@example.test", right)
	s.tab.See("ada (corp)", "admin on relay")
	s.changesAs(`ada \(corp\)`)
	o.set(admins, "member")
	s.renewSessions("corp")
	s.open("/tasks", "Your session has ended", "no role")

	harness.Must(o.t, os.Rename(o.source.GetCredentials().GetPasswordFile(), filepath.Join(o.t.TempDir(), "away")))
	s.doctorSays("WARN", "fails on a member of etcd", "no such file")
	signIn("kim", right)
	s.tab.See("cannot be verified now")
	s.picture("fault")
}
