//go:build integration

package ldap

import (
	"crypto/tls"
	"errors"
	"fmt"
	"strings"
	"sync"

	"github.com/emersion/go-sasl"
	"github.com/emersion/go-smtp"
	goldap "github.com/go-ldap/ldap/v3"

	"github.com/postroad/postroad/store/directory/document"
	"github.com/postroad/postroad/store/ldap"
	"github.com/postroad/postroad/test/e2e/harness"
)

// accounts is how users with passwords are kept in one kind of directory.
type accounts struct {
	// add makes a user with a login name, an address and the password [harness.LDAPPassword].
	add         func(dn, login, address string)
	setPassword func(dn, password string)
	// spellings are those of the user "kim", whose address is kim.lee@example.test.
	spellings []string
	// failures counts the wrong passwords that the directory holds against a user.
	failures func(dn string) int
}

const devices = "ou=Devices," + base

// door is a submission port that checks passwords against the source "logins".
type door struct {
	*world
	address string
}

func (w *world) values(dn, attribute string) []string {
	w.Helper()
	res, err := w.Admin.Search(&goldap.SearchRequest{BaseDN: dn, Filter: "(objectClass=*)", Attributes: []string{attribute}})
	harness.Must(w.TB, err)
	return res.Entries[0].GetEqualFoldAttributeValues(attribute)
}

func (d door) configure(source, filter string) {
	d.Helper()
	d.ctl(fmt.Sprintf(`{kind: VirtualServer, name: door, spec: {server: second, bindings: [%q], preset: submission,
  authentication: {ldap: {source: %s, filter: %q}}, limits: {authFailureDelay: 1ms, maxAuthFailuresPerAddress: 100},
  rateLimits: [{per: account, messages: 1, only: [kim]}, {per: account, messages: 1, action: hold, only: [lou]}]}}`, d.address, source, filter), "apply", "-f", "-").OK(d.TB)
}

// try signs in and, with a sender, sends a message. It returns the reply that stopped it, or "250".
func (d door) try(name, password, from string) string { return d.tryAs(name, password, from, from) }

// tryAs is try with another address in the header field From.
func (d door) tryAs(name, password, from, author string) string {
	c, err := smtp.DialStartTLS(d.address, &tls.Config{InsecureSkipVerify: true})
	if err != nil {
		return err.Error()
	}
	defer c.Close()
	if err = c.Auth(sasl.NewLoginClient(name, password)); err == nil && from != "" {
		err = c.SendMail(from, []string{"eve@example.test"}, strings.NewReader(harness.Letter(author, "eve@example.test", "scan@example.test", "A scan")))
	}
	if e, ok := errors.AsType[*smtp.SMTPError](err); ok {
		return fmt.Sprint(e.Code, " ", e.Message)
	} else if err != nil {
		return err.Error()
	}
	return "250"
}

func (d door) gets(want, name, password, from string) {
	d.Helper()
	if got := d.try(name, password, from); !strings.HasPrefix(got, want) {
		d.Errorf("%q with %q as %q: got %s, want %s", name, password, from, got, want)
	}
}

func (d door) soonGets(want, name, password string) {
	d.Helper()
	harness.Eventually(d.TB, within, func() error {
		if got := d.try(name, password, ""); !strings.HasPrefix(got, want) {
			return fmt.Errorf("%s: got %s, want %s", name, got, want)
		}
		return nil
	})
}

// signsIn goes on in a world that [world.follows] has left: "second" runs, and imports the source "corp".
func (w *world) signsIn(p product, a accounts) door {
	const right = harness.LDAPPassword
	d := door{w, fmt.Sprint("127.0.0.1:", harness.Ports(w.TB, 1))}
	w.add(devices, "objectClass: organizationalUnit")
	for login, address := range map[string]string{"kim": "kim.lee", "lou": "lou", "old": "old", "gone": "gone", "out": "out", "twin1": "twin", "twin2": "twin"} {
		a.add("cn="+login+","+devices, login, address+"@example.test")
	}
	source := fmt.Sprintf(`{kind: DirectorySource, name: logins, spec: {urls: ["ldap://127.0.0.1:%d", %q], %s, credentials: {user: %q, passwordFile: %q},
  bases: [%q], passwordsOnly: true, timeout: 3s}}`, harness.Ports(w.TB, 1), p.url, w.trust, p.user, w.passwordFile, devices) // the first server is down
	w.ctl(source, "apply", "-f", "-").OK(w.TB)
	d.configure("logins", "(cn=nobody)")
	w.says("doctor --one --check ldap-auth", 1, `ldap-auth(?s:.*)No user of\s+DirectorySource/logins`)
	d.configure("logins", "!(cn=out)")
	d.soonGets("250", "kim", right)
	w.says("source sync logins", 3, "passwordsOnly")

	w.Log("all spellings are one account, with its own addresses and one rate limit")
	d.gets("550 Account kim does not have permission", "kim", right, "eve@example.test")
	d.gets("250", "kim", right, "Kim.Lee@example.test")
	for _, name := range a.spellings {
		d.gets("450 Rate limit exceeded", name, right, "kim.lee@example.test")
	}
	d.gets("250", "lou", right, "lou@example.test")
	d.gets("250", "lou", right, "lou@example.test")
	w.Log(w.says("top limits --server second", 0, `account lou: 1 message in 1h \(hold\) +1 +1 (?s:.*)account kim: 1 message in 1h \(defer\) +0 .* `+
		fmt.Sprint(len(a.spellings))))
	w.Log(w.says("queue messages --filter hold=quarantine --one", 0, "rate limit: account lou"))
	w.Log(w.says("doctor --one --check rate-limit,ldap-auth", 0, `(?s)The account kim has exceeded.*depends on\s+the\s+others`))

	w.Log("refusals")
	p.disable("cn=gone," + devices)
	for _, c := range [][2]string{
		{"kim", ""}, {"kim", "\x00"}, {"kim", right + "\x00"}, {"ki*", right}, {"kim)(cn=*", right}, {"*", right}, {"kim@elsewhere.test", right},
		{"gone", right}, {"out", right}, {"twin@example.test", right}, {"nobody", right},
	} {
		d.gets("535", c[0], c[1], "")
	}
	d.gets("250", "twin1", right, "twin@example.test")
	w.ctl("{kind: Account, name: lou, spec: {password: Another-Horse-7}}", "apply", "-f", "-").OK(w.TB)
	d.soonGets("535", "lou@example.test", right)
	d.gets("250", "lou", "Another-Horse-7", "")

	objects, err := document.DecodeYAML(strings.NewReader(source), "source")
	harness.Must(w.TB, err)
	d.survivesOldPasswords(a, ldap.Realm{Source: objects[0].GetDirectorySource()})

	w.Log("the directory is down")
	w.Cut.Store(true)
	d.gets("454", "kim", right, "")
	w.Cut.Store(false)
	d.soonGets("250", "kim", right)

	w.Log("an imported user has the addresses of the own recipient, and cannot claim another's")
	a.add("cn=ned,"+staff, "ned", "ned@example.test")
	w.source(p.url, p.user, staff, "interval: 1s")
	w.reaches("ned", "ned")
	a.add("cn=zed,"+staff, "zed", "eve@example.test")
	d.configure("corp", "")
	d.soonGets("250", "zed", right)
	d.gets("250", "ned", right, "ned+scans@example.test")
	d.gets("550", "zed", right, "eve@example.test")
	return d
}

// checksAuthorsWhenStrict goes on after [world.signsIn]. It leaves the organisation strict.
func (d door) checksAuthorsWhenStrict() {
	const right, own = harness.LDAPPassword, "ned@example.test"
	d.ctl("{kind: Organization, name: example, spec: {security: strict}}", "apply", "-f", "-").OK(d.TB)
	harness.Eventually(d.TB, within, func() error {
		if got := d.tryAs("ned", right, own, "eve@example.test"); !strings.HasSuffix(got, "your entry in the LDAP directory") ||
			!strings.Contains(got, "From header field") {
			return fmt.Errorf("ned writes as eve: got %s", got)
		}
		return nil
	})
	d.gets("250", "ned", right, own)
	d.gets("550", "zed", right, "eve@example.test")
}

// survivesOldPasswords shows that a printer which repeats a wrong password costs its user one failure.
func (d door) survivesOldPasswords(a accounts, realm ldap.Realm) {
	const old, next = "cn=old," + devices, "Next-Horse-2"
	passwords := ldap.NewPasswords()
	var session ldap.User
	harness.Must(d.TB, passwords.Check(d.Context(), realm, "old", harness.LDAPPassword, func(u ldap.User) error { session = u; return nil }))
	harness.Must(d.TB, passwords.Recheck(d.Context(), realm, "old", session))

	var printers sync.WaitGroup
	for range 6 {
		printers.Go(func() { d.gets("535", "old", next, "") })
	}
	printers.Wait()
	if n := a.failures(old); n != 1 {
		d.Errorf("the directory has counted %d failures", n)
	}
	harness.Eventually(d.TB, within, func() error { // OpenLDAP records the time of a change to the second
		a.setPassword(old, next)
		if _, refused := errors.AsType[ldap.Refusal](passwords.Recheck(d.Context(), realm, "old", session)); !refused {
			return errors.New("an open connection outlives its password")
		}
		return nil
	})
	d.gets("250", "old", next, "")
}

// sparesAccounts shows that guesses do not lock an account of Active Directory, whose threshold is 3.
func (d door) sparesAccounts(a accounts) {
	d.gets("250", "ned", harness.LDAPPassword, "")
	var strangers sync.WaitGroup
	for i := range 6 {
		strangers.Go(func() { d.gets("535", "ned", fmt.Sprint("guess-", i), "") })
	}
	strangers.Wait()
	if n := a.failures("cn=ned," + staff); n != 2 {
		d.Errorf("the directory has counted %d failures", n)
	}
	d.gets("250", "ned", harness.LDAPPassword, "")
}
