//go:build integration

package setup

import (
	"net"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
	"github.com/postroad/postroad/test/standin"
)

// The ends of the cures for a container.
const (
	intoMountedFile = `[Ww]rite the new value into the file that is mounted as (\w+), and restart the container if your editor has replaced the file\.`
	makeAgain       = `, and make the container again with the same volume\.$`
)

// ailing is a container whose cures the test follows. run is the line that has made it.
type ailing struct {
	*engine
	run string
}

func (p *ailing) cure(code, pattern string) (groups []string) {
	p.t.Helper()
	harness.Eventually(p.t, patience, func() (err error) {
		groups, err = harness.CureOf(p.sh("docker exec relay postroadctl doctor --one -o json --check "+code).Stdout, code, pattern)
		return err
	})
	return groups
}

func (p *ailing) makeAgainWith(variable, value string) {
	p.run = regexp.MustCompile(`-e `+variable+`=\S+ `).ReplaceAllString(p.run, "")
	p.run = strings.Replace(p.run, "-e ", "-e "+variable+"="+value+" -e ", 1)
	p.start(p.run)
}

// replaceSecret finds the file by the variable that a cure names.
func (p *ailing) replaceSecret(variable, secret string) {
	path := regexp.MustCompile(variable + `=(\S+)`).FindStringSubmatch(p.run)[1]
	harness.Has(p.t, p.run, "provider.secret:"+path)
	p.saveSecret(secret)
	p.sh("docker restart relay").OK(p.t)
	p.awaitHealth()
}

func TestContainerCuresForTheProvider(t *testing.T) {
	e := newRelayEngine(t, 47)
	microsoft := standin.Microsoft365Submission()
	microsoft.Tokens = new(standin.Tokens)
	tokens, err := net.Listen("tcp", "127.0.0.1:0")
	harness.Must(t, err)
	microsoft.Tokens.Serve(t, tokens, e.authority)
	standin.ServeProxy(t, e.listen("3128"), tokens.Addr().String())
	e.serve(microsoft, "587")
	e.saveSecret("mistyped")
	p := &ailing{e, strings.NewReplacer(standin.Tenant, "other.onmicrosoft.com", standin.ClientID, "99999999-2222-3333-4444-555555555555").
		Replace(e.forDevice(quickStartFor(t, "Microsoft 365 with OAuth")))}
	e.start(p.run)
	const login = "smart-host-login"

	t.Log("only a proxy with a password leads to the token service")
	proxy := "@" + e.subnet + ".1:3128"
	p.makeAgainWith(p.cure(login, `or set (\w+) among the container's variables`+makeAgain)[1], "http://relay:wrong"+proxy)
	p.makeAgainWith(p.cure(login, `the password in (\w+) among the container's variables`+makeAgain)[1], "http://"+standin.ProxyUser+proxy)

	t.Log("the tenant, the application and the secret are wrong")
	p.makeAgainWith(p.cure(login, `\(tenant\) ID into the variable (\w+)`+makeAgain)[1], standin.Tenant)
	p.makeAgainWith(p.cure(login, `\(client\) ID into the variable (\w+)`+makeAgain)[1], standin.ClientID)
	harness.Must(t, e.send("held"))
	p.cure("provider-hold", "not its ID; then "+intoMountedFile)
	p.replaceSecret(p.cure(login, "not its ID; then "+intoMountedFile)[1], standin.Secret)
	e.arrives(microsoft, "held")

	t.Log("the secret is about to expire, and the refusal of the next one shows that the node has taken it")
	e.sh("docker exec relay postroadctl patch SMTPConnector internet credentials.expires=" + time.Now().AddDate(0, 0, 5).Format(time.DateOnly)).OK(t)
	steps := p.cure("secret-expiring", "^Get a new secret. "+intoMountedFile+" Then set credentials.expires to its end with `(.*)YYYY-MM-DD`.$")
	p.replaceSecret(steps[1], standin.ExpiredSecret)
	e.sh("docker exec relay " + steps[2] + time.Now().AddDate(2, 0, 0).Format(time.DateOnly)).OK(t)
	p.replaceSecret(p.cure(login, "^Create a new secret .*; then "+intoMountedFile)[1], standin.Secret)

	t.Log("the node's copy of the secret is lost")
	e.sh("rm $(docker volume inspect -f '{{.Mountpoint}}' " + e.name + ")/etc/*.secret").OK(t)
	p.replaceSecret(p.cure("password-file", "give the mounted file the group 6910 and the mode 640, "+intoMountedFile)[1], standin.Secret)

	t.Log("the application lacks its role")
	microsoft.Refuse(standin.AtData, standin.MicrosoftNoPermission)
	harness.Must(t, e.send("last"))
	p.cure("provider-hold", "^Give the application the role Application SMTP.SendAsApp")
	microsoft.Refuse(standin.AtData, "")
	e.sh("docker exec relay postroadctl queue retry --connector internet").OK(t)
	e.arrives(microsoft, "last")
	e.isWell()
}
