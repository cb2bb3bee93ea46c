//go:build integration

package ldap

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/go-ldap/ldap/v3"

	"github.com/postroad/postroad/test/e2e/harness"
)

// product is how things are done in one kind of directory.
type product struct {
	url, user     string
	person, group func(name string) []string
	// readdress gives an entry a new primary address beside its old one.
	readdress func(dn, name, old string)
	disable   func(dn string)
	expire    func()
	renew     func(password string)
}

func TestOpenLDAP(t *testing.T) {
	t.Parallel()
	w := newWorld(t, harness.StartSlapd(t, ""), "3s")
	p := product{
		url: w.URL, user: harness.SlapdReader,
		person: func(name string) []string {
			return []string{"objectClass: inetOrgPerson", "objectClass: inetLocalMailRecipient", "sn: " + name, "mail: " + name + "@example.test"}
		},
		group: func(name string) []string {
			return []string{"objectClass: groupOfNames", "objectClass: inetLocalMailRecipient", "mailLocalAddress: " + name + "@example.test"}
		},
		readdress: func(dn, name, old string) {
			w.set(dn, "mailLocalAddress", old+"@example.test")
			w.set(dn, "mail", name+"@example.test")
		},
		disable: func(dn string) { w.set(dn, "pwdAccountLockedTime", "000001010000Z") },
		expire: func() {
			const relaxRules = "1.3.6.1.4.1.4203.666.5.12"
			req := ldap.NewModifyRequest(harness.SlapdReader, []ldap.Control{ldap.NewControlString(relaxRules, true, "")})
			req.Replace("pwdChangedTime", []string{"20010101000000Z"})
			harness.Must(w.TB, w.Admin.Modify(req))
		},
		renew: func(password string) { w.set(harness.SlapdReader, "userPassword", password) },
	}
	w.follows(p)

	w.set("cn=policy,"+base, "pwdMaxFailure", "3")
	w.signsIn(p, accounts{
		add: func(dn, login, address string) {
			w.add(dn, "objectClass: inetOrgPerson", "sn: "+login, "uid: "+login, "mail: "+address, "userPassword: "+harness.LDAPPassword)
		},
		setPassword: func(dn, password string) { w.set(dn, "userPassword", password) },
		spellings:   []string{"KIM", " kim", "kim.lee@example.test"},
		failures:    func(dn string) int { return len(w.values(dn, "pwdFailureTime")) },
	}).checksAuthorsWhenStrict()
}

func TestActiveDirectory(t *testing.T) {
	t.Parallel()
	w := newWorld(t, harness.StartSamba(t), "3s")
	const reader, user = "cn=reader,cn=Users," + base, "reader@corp.test"
	unicodePwd := func(ascii string) string { return strings.Join(strings.Split(`"`+ascii+`"`, ""), "\x00") + "\x00" }
	w.add(reader, "objectClass: user", "sAMAccountName: reader", "userAccountControl: 512", "unicodePwd: "+unicodePwd(harness.LDAPPassword))
	enabled := func(class, name string, more ...string) []string {
		return append(more, "objectClass: "+class, "mailNickname: "+name, "proxyAddresses: SMTP:"+name+"@example.test", "proxyAddresses: SIP:"+name+"@corp.test")
	}

	t.Log("Samba's own certificate has to be pinned")
	w.source(w.SecureURL, user, base, "paused: true")
	w.says("source sync corp --dry-run", 1, "no subjectAltName.*pinnedCertificates")
	fingerprint := harness.Command(t, "", harness.Program(t, "openssl"), "x509", "-noout", "-fingerprint", "-sha256", "-in", w.CertificateFile).OK(t).Stdout
	w.trust = fmt.Sprintf("pinnedCertificates: [%q]", strings.TrimSpace(fingerprint))

	p := product{
		url: w.SecureURL, user: user,
		person: func(name string) []string { return enabled("user", name, "userAccountControl: 544") },
		group:  func(name string) []string { return enabled("group", name) },
		readdress: func(dn, name, old string) {
			w.set(dn, "proxyAddresses", "smtp:"+old+"@example.test", "SMTP:"+name+"@example.test")
		},
		disable: func(dn string) { w.set(dn, "userAccountControl", "546") },
		expire:  func() { w.set(reader, "pwdLastSet", "0") },
		renew:   func(password string) { w.set(reader, "unicodePwd", unicodePwd(password)) },
	}
	w.follows(p)

	w.set(base, "lockoutThreshold", "3")
	users := accounts{
		add: func(dn, login, address string) {
			w.add(dn, "objectClass: user", "sAMAccountName: "+login, "userPrincipalName: "+login+".upn@example.test", "mail: "+address,
				"userAccountControl: 512", "unicodePwd: "+unicodePwd(harness.LDAPPassword))
		},
		setPassword: func(dn, password string) { w.set(dn, "unicodePwd", unicodePwd(password)) },
		spellings:   []string{"KIM", `CORP\kim`, `corp.test\kim`, "kim@corp.test", "kim.upn@example.test", "kim.lee@example.test"},
		failures: func(dn string) int {
			n, _ := strconv.Atoi(w.values(dn, "badPwdCount")[0])
			return n
		},
	}
	w.signsIn(p, users).sparesAccounts(users)
	harness.Must(w.TB, w.Admin.Del(ldap.NewDelRequest("cn=zed,"+staff, nil)))

	t.Log("attributes of Exchange")
	w.add("cn=desk,"+staff, enabled("user", "desk", "userAccountControl: 546", "msExchRecipientTypeDetails: 4", "altRecipient: cn=eve,"+staff,
		"deliverAndRedirect: TRUE")...)
	w.add("cn=board,"+staff, enabled("group", "board", "member: cn=eve,"+staff, "authOrig: cn=eve,"+staff, "msExchRequireAuthToSendTo: TRUE",
		"delivContLength: 1024")...)
	w.add("cn=lawyer,"+staff, enabled("contact", "lawyer", "targetAddress: SMTP:law@example.net")...)
	w.add("cn=far,"+staff, enabled("user", "far", "userAccountControl: 544", "msExchHomeServerName: /o=Corp/ou=Paris/cn=Configuration/cn=Servers/cn=FIRST")...)
	w.reaches("desk", "desk", "eve")
	w.add("cn=a-service,"+staff, "objectClass: user", "sAMAccountName: svc", "userAccountControl: 544", "mail: help@example.test")
	w.says("get Recipient svc", 0, "help@example.test")
	w.add("cn=help,"+staff, "objectClass: group", "mail: help@example.test", "member: cn=eve,"+staff)
	w.says("source list", 0, "(?i)skipped: cn=a-service.*stronger claim")
	w.reaches("help", "eve")
	w.says("get Recipient board -o yaml", 0, `authenticatedSendersOnly: true\s+acceptFrom:\W+eve\W+maxReceiveSize: 1MiB`)
	w.says("get Recipient lawyer -o yaml", 0, "targetAddress: law@example.net")
	w.says("get Recipient far -o yaml", 0, "homeServer: first")

	t.Log("the whole domain, with its referrals; refusals")
	w.source(w.URL, user, base, "paused: true")
	if r := w.ctl("", "source", "sync", "corp", "--dry-run").OK(t); strings.Contains(r.Stderr, "referral") {
		t.Errorf("the domain's own partitions are noted: %s", r.Stderr)
	}
	w.source(w.URL, user, base, "paused: true, plaintext: true")
	w.says("source sync corp", 1, "leave out plaintext")
	w.source(w.URL, user, "ou=Nowhere,"+base, "paused: true")
	w.says("source sync corp", 1, "does not exist.*correct bases")
}

// follows leaves it to the clock to read the source.
func (w *world) follows(p product) {
	const sales, lyon = "ou=Sales," + staff, "ou=Lyon," + staff
	for _, ou := range []string{staff, sales, lyon} {
		w.add(ou, "objectClass: organizationalUnit")
	}
	for ou, names := range map[string]string{staff: "ann bob cid dan", sales: "sam sue sid"} {
		for name := range strings.FieldsSeq(names) {
			w.add("cn="+name+","+ou, p.person(name)...)
		}
	}
	w.add("cn=team,"+staff, append(p.group("team"), "member: cn=ann,"+staff, "member: cn=bob,"+staff, "member: cn=dan,"+staff)...)
	w.add("cn=twin,"+staff, p.person("ann")...)
	w.source(p.url, p.user, staff, "interval: 1s, timeout: 3s, skipDisabled: true")
	w.reaches("team", "ann", "bob", "dan")
	w.Log(w.says("source list", 0, `(?is)corp +first +ok .* 9 +1 .*skipped: cn=twin.*ann@example.test`))
	harness.Must(w.TB, w.Admin.Del(ldap.NewDelRequest("cn=twin,"+staff, nil)))

	w.Log("rename, move, add")
	p.readdress("cn=ann,"+staff, "anna", "ann")
	w.move("cn=ann,"+staff, "cn=anna,"+staff)
	w.move("cn=bob,"+staff, "cn=bob,"+lyon)
	w.says("get Recipient bob -o yaml", 0, "(?i)ou=Lyon")
	w.says("get Recipient team -o yaml", 0, `members:(\W+(ann|bob|dan)){3}`) // slapd mends groups a moment later
	w.add("cn=eve,"+staff, p.person("eve")...)
	w.reaches("eve", "eve")
	w.reaches("anna", "ann") // a mailbox keeps its folder
	w.reaches("ann", "ann")
	w.reaches("team", "ann", "bob", "dan")

	w.Log("disable, delete")
	p.disable("cn=cid," + staff)
	w.unknown("cid")
	harness.Must(w.TB, w.Admin.Del(ldap.NewDelRequest("cn=dan,"+staff, nil)))
	w.unknown("dan")

	w.Log("the line is cut, and the password expires")
	w.Cut.Store(true)
	w.says("source list", 0, "failed: .*no answer within 3s")
	w.add("cn=fay,"+staff, p.person("fay")...)
	w.reaches("team", "ann", "bob")
	p.expire()
	w.Cut.Store(false)
	w.Log(w.says("source list", 0, "failed: .*its password has expired"))
	w.reaches("team", "ann", "bob")
	p.renew("Battery-Staple-2")
	w.password("Battery-Staple-2")
	w.reaches("fay", "fay")

	w.Log("a department vanishes, and the reader dies")
	w.move(sales, "ou=Sales,"+base)
	held := w.says("source list", 0, "held: 3 of 8 recipients")
	w.Log(held)
	w.Kill("first")
	w.says("source list", 0, "corp +second +held")
	w.confirms(regexp.MustCompile(`--token (\w+)`).FindStringSubmatch(held)[1])
	w.reaches("team", "ann", "bob")
}

func (w *world) confirms(token string) {
	if w.metric("second", `postroad_source_held{source="corp"}`) != 1 {
		w.Error("no metric shows the hold")
	}
	harness.Must(w.TB, w.Admin.Del(ldap.NewDelRequest("cn=fay,"+staff, nil)))
	w.says("source sync corp", 4, "4 of 8 recipients")
	w.says("source confirm corp --token "+token, 4, "not those that were confirmed: 4 of 8")
	answer := func(word string, code int, pattern string) {
		w.Helper()
		harness.Eventually(w.TB, within, func() error { return w.ctl(word, "source", "confirm", "corp").Matches(code, pattern) })
	}
	answer("n\n", 1, "(?s)Recipient/sue.*not done")
	w.reaches("sue", "sue")
	answer("y\n", 0, "4 deleted")
	w.unknown("sue")
	answer("y\n", 4, "nothing to confirm")
	w.says("directory log", 0, "source confirm corp")
}
