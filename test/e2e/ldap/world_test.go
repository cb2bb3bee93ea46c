//go:build integration

// Package ldap proves that recipients, and their mail, follow a real OpenLDAP and a real Active
// Directory.
package ldap

import (
	"crypto/rand"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/emersion/go-smtp"
	"github.com/go-ldap/ldap/v3"

	"github.com/postroad/postroad/test/e2e/harness"
)

// The node "first" reads. Commands and mail go to "second", which has the mailboxes.
const organization = `
{kind: Organization, name: example, spec: {signedOrders: true, linkState: {keepalive: 300ms, suspectAfter: %s, refuteWithin: 2s}}}
---
{kind: RecipientPolicy, name: default, spec: {domains: [{domain: example.test}]}}
---
{kind: RoutingGroup, name: paris, spec: {}}
---
{kind: Server, name: first, spec: {routingGroup: paris, fqdn: first.example.test}}
---
{kind: Server, name: second, spec: {routingGroup: paris, fqdn: second.example.test}}
---
{kind: VirtualServer, name: first, spec: {server: first}}
---
{kind: VirtualServer, name: second, spec: {server: second}}
`

const (
	base   = harness.LDAPBase
	staff  = "ou=Staff," + base
	within = time.Minute
)

type world struct {
	testing.TB
	*harness.Cluster
	*harness.LDAP
	passwordFile string
	trust        string // the field of a source that vouches for the server's certificate
}

func newWorld(t testing.TB, d *harness.LDAP, suspectAfter string) *world {
	c := harness.Up(t, fmt.Sprintf(organization, suspectAfter), "--no-restart")
	w := &world{t, c, d, filepath.Join(t.TempDir(), "password"), fmt.Sprintf("caFile: %q", d.CAFile)}
	w.password(harness.LDAPPassword)
	return w
}

func (w *world) password(text string) {
	harness.WriteFile(w.TB, w.passwordFile, text+"\n")
}

func (w *world) ctl(stdin string, args ...string) harness.Result {
	w.Helper()
	return w.Pipe(stdin, append(args, "--node", "second", "--timeout", "1m")...)
}

// source applies the source "corp".
func (w *world) source(url, user, base, more string) {
	w.Helper()
	w.ctl(fmt.Sprintf(`{kind: DirectorySource, name: corp, spec: {urls: [%q], %s, credentials: {user: %q, passwordFile: %q},
  bases: [%q], homeServers: [{server: second}], %s}}`, url, w.trust, user, w.passwordFile, base, more), "apply", "-f", "-").OK(w.TB)
}

// says repeats a command until it has that result.
func (w *world) says(command string, code int, pattern string) string {
	w.Helper()
	var r harness.Result
	harness.Eventually(w.TB, within, func() error {
		r = w.ctl("", strings.Fields(command)...)
		return r.Matches(code, pattern)
	})
	return r.Stdout
}

// add makes an entry of "attribute: value".
func (w *world) add(dn string, lines ...string) {
	w.Helper()
	req := ldap.NewAddRequest(dn, nil)
	values := map[string][]string{}
	for _, l := range lines {
		name, value, _ := strings.Cut(l, ": ")
		values[name] = append(values[name], value)
	}
	for name, v := range values {
		req.Attribute(name, v)
	}
	harness.Must(w.TB, w.Admin.Add(req))
}

func (w *world) set(dn, attribute string, values ...string) {
	w.Helper()
	req := ldap.NewModifyRequest(dn, nil)
	req.Replace(attribute, values)
	harness.Must(w.TB, w.Admin.Modify(req))
}

func (w *world) move(dn, to string) {
	w.Helper()
	rdn, parent, _ := strings.Cut(to, ",")
	harness.Must(w.TB, w.Admin.ModifyDN(ldap.NewModifyDNRequest(dn, rdn, true, parent)))
}

func (w *world) rcpt(node, name string) error {
	c, err := smtp.Dial(w.Node(node).SMTP)
	if err != nil {
		return err
	}
	defer c.Close()
	if err := c.Mail("stranger@example.net", nil); err != nil {
		return err
	}
	return c.Rcpt(name+"@example.test", nil)
}

// reaches waits until mail to an address is taken, and is in these mailboxes.
func (w *world) reaches(name string, mailboxes ...string) {
	w.Helper()
	id := rand.Text() + "@example.net"
	to := name + "@example.test"
	harness.Eventually(w.TB, within, func() error {
		return w.Send("second", "stranger@example.net", id, "Hello", to)
	})
	for _, box := range mailboxes {
		w.WaitMail(within, "second", box+"@example.test", id)
	}
}

func (w *world) unknown(name string) {
	w.Helper()
	harness.Eventually(w.TB, within, func() error {
		err := w.rcpt("second", name)
		if e, ok := err.(*smtp.SMTPError); !ok || e.EnhancedCode != (smtp.EnhancedCode{5, 1, 1}) {
			return fmt.Errorf("%s is not refused as unknown: %v", name, err)
		}
		return nil
	})
}

// metric is 0 if the node lacks it.
func (w *world) metric(node, name string) float64 {
	w.Helper()
	all := w.Metrics(node)()
	harness.Must(w.TB, harness.Contains(all, "postroad_info"))
	_, rest, _ := strings.Cut(all, "\n"+name+" ")
	text, _, _ := strings.Cut(rest, "\n")
	value, _ := strconv.ParseFloat(text, 64)
	return value
}

// crowd is LDIF for people p0, p1 and so on, and the group "all" of the first of them.
func crowd(people, members int) string {
	var b strings.Builder
	fmt.Fprintf(&b, "dn: %s\nobjectClass: organizationalUnit\n\n", staff)
	for i := range people {
		fmt.Fprintf(&b, "dn: uid=p%[1]d,%[2]s\nobjectClass: inetOrgPerson\nobjectClass: inetLocalMailRecipient\ncn: Pat Number%[1]d\n"+
			"givenName: Pat\nsn: Number%[1]d\nmail: p%[1]d@example.test\nmailLocalAddress: pat.number%[1]d@example.test\n\n", i, staff)
	}
	fmt.Fprintf(&b, "dn: cn=all,%s\nobjectClass: groupOfNames\nobjectClass: inetLocalMailRecipient\nmailLocalAddress: all@example.test\n", staff)
	for i := range members {
		fmt.Fprintf(&b, "member: uid=p%d,%s\n", i, staff)
	}
	return b.String()
}
