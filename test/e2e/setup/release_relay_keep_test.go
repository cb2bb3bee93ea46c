//go:build integration

package setup

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/emersion/go-smtp"

	"github.com/postroad/postroad/test/e2e/harness"
	"github.com/postroad/postroad/test/standin"
)

const keptRelays = "../upgrade/testdata/container"

// These files are in the archive beside the volume. They are what the relay's people and applications have kept.
const (
	keptVariables    = "/home/ada/variables"
	keptAPIKey       = "/home/ada/web-1.key"
	keptWithdrawnKey = "/home/ada/web-0.key"
	keptRequest      = "/home/ada/request.json"
	keptID           = "/home/ada/request.id"
	keptPassword     = "/home/ada/erin.password"
	keptTicket       = "/home/ada/scanner.envid"
	keptBackup       = "/home/ada/backup.zip.age"
	keptRecoveryKey  = "/home/ada/recovery.key"
)

// keptSecret begins the path of the relay's copy of the provider's secret.
const keptSecret = volume + "/etc/microsoft365-hve-oauth-"

const (
	// forEver is longer than anybody will run this test.
	forEver       = "876000h"
	folderApplied = "Applied /etc/postroad."
)

// relayVariables is a format that takes the relay network.
const relayVariables = `POSTROAD_DOMAIN=example.test
POSTROAD_HOSTNAME=relay.example.test
POSTROAD_ADMIN=grace
POSTROAD_RELAY_NETWORKS=%s
POSTROAD_SENDER=devices@example.test
POSTROAD_PROVIDER=microsoft365-hve
POSTROAD_PROVIDER_TENANT=` + standin.Tenant + `
POSTROAD_PROVIDER_CLIENT_ID=` + standin.ClientID + `
POSTROAD_PROVIDER_SECRET_FILE=/run/secrets/provider
POSTROAD_FILE=/etc/postroad
`

// followedFolder has the files that the container follows. WORLD stands for the address of the application and of the devices.
func followedFolder() map[string]string {
	return map[string]string{
		"hold.yaml": `{kind: MailRule, name: look-first, spec: {match: addressee = carla@example.test, action: hold}}
---
{kind: MailRule, name: look-again, spec: {match: submitter = scanner, action: hold}}
`,
		"scan.yaml": `{kind: MailRule, name: scan, spec: {match: recipient = scanned@example.test and submitter = relay, action: redirect, to: "127.0.0.1:10024"}}
---
{kind: MailRule, name: mark, spec: {match: client = WORLD and connector = internet, action: rewrite, headers: [{add: X-First-Client, value: device}]}}
---
kind: VirtualServer
name: scanned
spec:
  routingGroup: office
  preset: relay
  bindings: ["127.0.0.1:10025"]
  relay: {networks: [127.0.0.1], scanner: outbound}
  retry: {delayNotice: 800000h, expiration: ` + forEver + `}
`,
		"copier.yaml":      "{kind: Account, name: copier, spec: {passwordFile: copier.txt, sendAs: [copier@example.test]}}\n",
		"fax.yaml":         fmt.Sprintf(faxAccount, false),
		"copier.txt":       "copier-Tr0ub4dor\n",
		"shop/hook.yaml":   "{kind: Webhook, name: shop, spec: {url: 'http://WORLD:8080/', secretFiles: [/etc/postroad/shop/hook.secret], events: [delivered]}}\n",
		"shop/hook.secret": "whsec_bWFkZSBmb3IgdGhpcyB0ZXN0IGFsb25lLCBubyBzZWNyZXQ=\n",
		"shop/api.yaml": `kind: VirtualServer
name: applications
spec:
  routingGroup: office
  preset: submission
  bindings: [":2587"]
  api: {bindings: [":8587"]}
  connectorsOnly: true
  retry: {delayNotice: 800000h, expiration: ` + forEver + `}
`,
	}
}

// faxAccount is a format that takes whether the file disables the account.
const faxAccount = "{kind: Account, name: fax, spec: {passwordFile: copier.txt, disabled: %t}}\n"

// appliedObjects do not come from the folder, because commands change them. No provider answers for the SignIn yet.
const appliedObjects = `
{kind: Account, name: shop, spec: {password: shop-Tr0ub4dor, sendAs: [shop@example.test]}}
---
{kind: Recipient, name: carla, spec: {addresses: [carla@example.test, c.corti@example.test], mailbox: {homeServer: relay}}}
---
kind: SignIn
name: Staff
spec:
  oidc: {issuer: "https://id.example.test", clientId: postroad, secretFile: /run/secrets/sign-in}
  helpdesk: {groups: [support]}
---
kind: SMTPConnector
name: graph
spec:
  addressSpaces: ["SMTP:graph.test"]
  preset: microsoft365-graph
  reserveQuota: true
  senderPolicy: {replaceWith: devices@example.test}
  limits: {maxMessagesPerMinute: 600, maxMessagesPerDay: 10}
  credentials:
    user: devices@example.test
    oauth: {tenant: ` + standin.Tenant + `, clientId: ` + standin.ClientID + `, secretFile: /run/secrets/provider}
`

// graphShare is the part of the daily limit of the connector graph that one client may use.
const graphShare = 9

const orderRequest = `{"from": "shop@example.test", "to": "c.corti@example.test", "subject": "ordered", "text": "Thank you.", "metadata": {"order": "1001"}}`

// keepRelay sets a relay up as a container, gives it keys, users and mail, and packs its volume and its mounted files.
func keepRelay(t *testing.T, archive string) {
	c := newContained(t, "gone@example.test", "untold@example.test")
	world := c.world.Addr.String()
	for name, text := range followedFolder() {
		c.write("/etc/postroad/"+name, strings.ReplaceAll(text, "WORLD", world))
	}
	c.write("/run/secrets/provider", standin.Secret+"\n")
	c.write("/run/secrets/sign-in", "no provider has this secret\n")
	c.write(keptVariables, fmt.Sprintf(relayVariables, world))
	// The container remembers that it had another administrator and another sign-in at first.
	c.runRelay("POSTROAD_ADMIN=ada", "POSTROAD_SENDER=first@example.test").says(setUp).stop().OK(t)
	running := c.runRelay().says(folderApplied)

	c.write("/objects.yaml", appliedObjects)
	c.ctl("apply -f /objects.yaml --reason fixture").OK(t)
	c.ctl("patch Organization tracking.maxAge=" + forEver + " failedMail.maxAge=" + forEver).OK(t)
	c.ctl("patch VirtualServer mx tls.hiddenFrom=" + world).OK(t)
	c.write(keptAPIKey, c.ctl("api-keys shop --add web-1").OK(t).Stdout)
	c.write(keptWithdrawnKey, c.ctl("api-keys shop --add web-0").OK(t).Stdout)
	c.awaitKey(keptWithdrawnKey, "status 404")
	c.ctl("api-keys shop --withdraw web-0").OK(t)

	// The help desk has a user with a password, and a user with a context. The context is that of the host's Unix user.
	var made struct{ Password string }
	harness.Must(t, json.Unmarshal([]byte(c.ctl("user password erin --role helpdesk --generate -o json").OK(t).Stdout), &made))
	c.write(keptPassword, made.Password)
	c.ctl("user add dana --role helpdesk --file " + volume + "/dana.context").OK(t)
	c.write("/dana.context", c.read(volume+"/dana.context"))
	harness.Must(t, os.Remove(c.path(volume+"/dana.context")))
	c.run("postroadctl context import /dana.context").OK(t)

	// One message is held, one has failed, and one client was refused.
	c.write(keptRequest, orderRequest)
	var accepted struct{ ID string }
	_, answer, _ := strings.Cut(c.callAPI(keptAPIKey, "/v1/messages", orderRequest), "status 202\n")
	harness.Must(t, json.Unmarshal([]byte(answer), &accepted))
	c.write(keptID, accepted.ID)
	c.ctlSays("queue messages --filter hold=rule", "carla@example.test")
	harness.Must(t, c.world.send(c.host, "scan@mfp3.local", "gone@example.test", "failed"))
	c.provided("delivery-status", "gone@example.test")
	if c.send(c.host, "scan@mfp3.local", "pat@example.test", "refused") == nil {
		t.Fatal("a client outside the relay networks may send")
	}

	// A rate limit has suppressed the bounce of a second failed message.
	c.ctl("patch Organization reports.total=1").OK(t)
	harness.Eventually(t, patience, func() error {
		harness.Must(t, c.world.send(c.host, "scan@mfp3.local", "untold@example.test", "untold"))
		return c.ctl("doctor --one --check mail-failed").Says(0, "suppressed")
	})
	c.ctl("patch Organization reports.total=20000").OK(t)

	// The folder repeats a lock of the help desk. That changes no field, so a new device shows when the file has been applied.
	c.run("postroadctl patch Account fax disabled=true").OK(t)
	c.write("/etc/postroad/fax.yaml", fmt.Sprintf(faxAccount, true)+"---\n{kind: Device, name: fax, spec: {addresses: [10.99.0.7]}}\n")
	c.ctlSays("get Device fax")

	// One client has used its share of a daily limit.
	for i := range graphShare {
		harness.Must(t, c.world.send(c.host, "devices@example.test", "pat@graph.test", fmt.Sprint("report-", i)))
	}
	c.ctlSays("queue limits", fmt.Sprintf("%d %[1]d 0 reached", graphShare))

	// The scanner has the ENVID of a message, and has returned the message once. A rule holds it.
	c.write(keptTicket, c.scanOne())
	c.returnFromScanner("returned early")
	c.ctlSays("queue messages --filter hold=rule", "scanned@example.test")

	c.write(keptRecoveryKey, c.read(volume+"/etc/recovery.key"))
	harness.Eventually(t, patience, func() error {
		all, _ := filepath.Glob(c.path(volume + "/etcd/backups/*.zip.age"))
		if len(all) == 0 {
			return errors.New("there is no backup")
		}
		c.write(keptBackup, harness.ReadFile(t, all[len(all)-1]))
		return errors.Join(c.ctl("recovery test --key-file "+keptRecoveryKey+" "+keptBackup).Says(0, "helpdesk/dana", keptSecret, "!have not stored them"),
			c.ctl("directory restore --dry-run --recovery-key-file "+keptRecoveryKey+" "+keptBackup).Says(0, "is what the backup says"))
	})
	running.stop().OK(t)
	c.pack(archive, "etc/postroad", "run/secrets", "var/lib/postroad", "home/ada")
}

// scanOne sends a message that takes the way to the scanner, and returns the ENVID with which it arrives there.
func (c *contained) scanOne() string {
	c.t.Helper()
	var ticket output
	server := smtp.NewServer(smtp.BackendFunc(func(*smtp.Conn) (smtp.Session, error) { return scannerSession{&ticket}, nil }))
	server.Domain = "scanner.example.test"
	server.EnableDSN = true
	l, err := c.Listen(c.t.Context(), "tcp", "127.0.0.1:10024")
	harness.Must(c.t, err)
	go func() { _ = server.Serve(l) }()
	defer server.Close()
	harness.Must(c.t, c.world.send(c.host, "scan@mfp3.local", "scanned@example.test", "scanned"))
	c.ctlSays("track find --recipient scanned@example.test", "SEND")
	return harness.Shows(c.t, patience, ticket.String, "PR1.")
}

// scannerSession notes the ENVID of a message, and drops the rest.
type scannerSession struct{ ticket io.Writer }

func (s scannerSession) Mail(_ string, o *smtp.MailOptions) error {
	_, err := io.WriteString(s.ticket, o.EnvelopeID)
	return err
}

func (scannerSession) Data(r io.Reader) error {
	_, err := io.Copy(io.Discard, r)
	return err
}

func (scannerSession) Rcpt(string, *smtp.RcptOptions) error { return nil }
func (scannerSession) Reset()                               {}
func (scannerSession) Logout() error                        { return nil }
