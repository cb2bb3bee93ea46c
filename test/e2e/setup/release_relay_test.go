//go:build integration

package setup

import (
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/emersion/go-sasl"
	"github.com/emersion/go-smtp"

	"github.com/postroad/postroad/test/e2e/harness"
)

// eachRelay runs a test for the archive of each release. The relay has its files, and does not run yet.
func eachRelay(t *testing.T, test func(c *contained)) {
	archives, _ := filepath.Glob(keptRelays + "/*.tar.gz")
	if len(archives) == 0 {
		t.Fatal("no container of a release in", keptRelays)
	}
	for _, archive := range archives {
		t.Run(filepath.Base(archive), func(t *testing.T) {
			c := newContained(t)
			harness.Command(t, "", "tar", "--numeric-owner", "-xzf", archive, "-C", c.root).OK(t)
			c.redate(volume+"/issuer/authority.key", volume+"/etc/node.crt", volume+"/etc/etcd.crt", volume+"/etcd/trust/chain.crt")
			c.redate(volume+"/etc/ca/ca.key", volume+"/etc/contexts.yaml", contexts)
			test(c)
		})
	}
}

// A relay that ran in the container of a release keeps its variables, its API keys, its help desk and its mail.
func TestContainersOfReleases(t *testing.T) {
	t.Parallel()
	if *keep != "" {
		keepRelay(t, filepath.Join(keptRelays, *keep+".tar.gz"))
	}
	t.Run("volume", func(t *testing.T) {
		eachRelay(t, func(c *contained) {
			c.redateRequests()
			c.redateUsage()
			c.redateSessions()
			running := c.runRelay().says(folderApplied)
			if !isBefore090(c.t) {
				c.remembersItsClients()
			}
			c.isUnchanged(running)
			if c.isOf060() {
				harness.Must(c.t, c.ctl("export").Says(0, "!distrustOwnAddress", "!completeAddresses", "!reserveQuota"))
			} else {
				c.keepsItsReserve()
				c.servesItsDevices()
				c.remembersItsFirstStart()
			}
			forwarding := "!forwarding"
			if !isBefore080(c.t) {
				forwarding = "forwarding: true"
				c.ctlSays("doctor --one --check mail-failed", "WARN", "suppressed")
				c.followsItsSenderPolicy()
				c.keepsTheLockOfItsFolder()
			}
			c.remembersRequests()
			c.takesItsKeys()
			c.helpDeskUsesCommands()
			c.helpDeskUsesTheConsole()
			c.releasesHeldMail(running)
			running.stop().OK(c.t)
			c.followsVariables()
			c.followsAnOmission()
			c.ctlSays("get Organization -o yaml", forwarding)
		})
	})
	t.Run("backup", func(t *testing.T) { eachRelay(t, (*contained).recoversFromBackup) })
}

// runRelay starts the container with the variables of its archive. Later variables replace earlier ones.
func (c *contained) runRelay(changed ...string) *process {
	c.t.Helper()
	return c.launch("postroad init", append(strings.Fields(c.read(keptVariables)), changed...)...)
}

// isOf060 reports whether the archive is that of 0.6.0, which lacks all later settings.
func (c *contained) isOf060() bool { return strings.HasSuffix(c.t.Name(), "/v0.6.0.tar.gz") }

// remembersItsClients previews a change that would refuse a device, before that device has sent mail again.
func (c *contained) remembersItsClients() {
	harness.Shows(c.t, patience, func() string {
		r := c.ctl("patch VirtualServer mx relay.networks=198.51.100.0/24 --dry-run")
		return r.Stdout + r.Stderr
	}, "refuses 1 recent client: "+c.world.Addr.String())
}

// isUnchanged checks that the same variables and files have changed no object, and that the relay signs in to its provider.
func (c *contained) isUnchanged(running *process) {
	c.ctlSays("directory log", "fixture")
	harness.Must(c.t, c.ctl("directory restore --dry-run --recovery-key-file "+keptRecoveryKey+" "+keptBackup).Says(0, "is what the backup says"))
	harness.Has(c.t, running.out.String(), "already set up", "!changed", "!created", "!deleted")
	c.ctlSays("doctor --one --all --check config-not-applied,mail-lost,ledger-unbalanced", "!WARN", "!FAIL")
	c.ctlSays("get Organization -o yaml", "insideOnly: true")
	harness.Must(c.t, c.ctl("delete MailRule look-first").Says(4, "/etc/postroad"))

	harness.Eventually(c.t, patience, func() error { return c.launch("postroad health --ready").result().Err() })
	harness.Must(c.t, c.world.send(c.host, "scan@mfp3.local", "pat@example.test", "same"))
	c.provided("sender devices@example.test", "Subject: same")
}

// keepsItsReserve holds a further message of the client that has used its share, and then sends it through Graph.
func (c *contained) keepsItsReserve() {
	harness.Must(c.t, c.world.send(c.host, "devices@example.test", "pat@graph.test", "one too many"))
	c.ctlSays("queue limits", c.world.Addr.String()+" account", fmt.Sprintf("%d %[1]d 1 reached", graphShare))
	c.ctl("patch SMTPConnector graph reserveQuota=false").OK(c.t)
	harness.Shows(c.t, patience, func() string { return fmt.Sprint(c.graph.Accepted()) }, "Subject: one too many")
}

// servesItsDevices offers no STARTTLS to the listed address, and sends root's mail to the postmaster.
func (c *contained) servesItsDevices() {
	conn, err := c.world.Dial(c.t.Context(), "tcp", c.Addr.String()+":25")
	harness.Must(c.t, err)
	client := smtp.NewClient(conn)
	defer client.Close()
	if offered, _ := client.Extension("STARTTLS"); offered {
		c.t.Error("the relay offers STARTTLS to an address in tls.hiddenFrom")
	}
	harness.Must(c.t, client.SendMail("root", []string{"root"}, strings.NewReader(harness.Letter("root", "root", "cron", "Hello."))))
	harness.Shows(c.t, patience, func() string { return fmt.Sprint(c.provider.Accepted()) }, "[grace@example.test]", "Subject: cron")
	c.ctlSays("get Organization -o yaml", "distrustOwnAddress: true")
}

// remembersItsFirstStart still acts as the first administrator, and reads the copy of the second sign-in's secret.
func (c *contained) remembersItsFirstStart() {
	c.ctlSays("user whoami", "ada")
	harness.Must(c.t, c.ctl("get SMTPConnector internet -o yaml").Matches(0, `microsoft365-hve-oauth-[0-9a-f]{8}\.secret`))
}

// followsItsSenderPolicy replaces a device's sender on a connector that no rule covers.
func (c *contained) followsItsSenderPolicy() {
	c.ctl("patch SMTPConnector graph limits.maxMessagesPerDay=100").OK(c.t)
	harness.Must(c.t, c.world.send(c.host, "scan@mfp3.local", "pat@graph.test", "replaced"))
	harness.Shows(c.t, patience, func() string { return fmt.Sprint(c.graph.Accepted()) }, "Subject: replaced", "Reply-To:")
	c.ctlSays("track find --recipient pat@graph.test -o json", "sender policy of graph")
}

// keepsTheLockOfItsFolder does not let the help desk lift its own lock, because a mounted file has repeated it.
func (c *contained) keepsTheLockOfItsFolder() {
	harness.Has(c.t, c.run("postroadctl patch Account fax disabled=false").Stderr, "/etc/postroad disables it")
	c.ctlSays("get Account fax -o yaml", "disabled: true")
}

// remembersRequests asks for what the node has recorded of its clients, before any key is used again.
func (c *contained) remembersRequests() {
	id := c.read(keptID)
	c.ctlSays("api-keys shop", "web-1", c.world.Addr.String(), "!web-0")
	c.ctlSays("track follow "+id, "web-1")
	setting := "own address" // The refused client was the container itself.
	if c.isOf060() {
		setting = "relay.only"
	}
	c.ctlSays("track find --refused -o json --since "+forEver, `"setting": "`+setting)
	harness.Shows(c.t, patience, func() string { return c.callAPI(keptAPIKey, "/v1/messages/"+id, "") }, "status 200", `"held"`, `"order"`, `"1001"`)
	harness.Has(c.t, c.callAPI(keptAPIKey, "/v1/messages", c.read(keptRequest)), id, `"repeated":true`)
	harness.Has(c.t, c.callAPI(keptAPIKey, "/v1/messages", strings.Replace(c.read(keptRequest), "1001", "1002", 1)), "status 422")
}

// takesItsKeys signs in with the valid API key, with the withdrawn one, and with the password from the folder.
func (c *contained) takesItsKeys() {
	c.awaitKey(keptAPIKey, "status 404")
	c.awaitKey(keptWithdrawnKey, "status 401")
	harness.Must(c.t, c.signInBySMTP("shop", keptAPIKey))
	harness.Must(c.t, c.signInBySMTP("copier", "/etc/postroad/copier.txt"))
}

// helpDeskUsesCommands tries the rights of the role, and rights of the operator and the administrator.
func (c *contained) helpDeskUsesCommands() {
	harness.Must(c.t, c.run("postroadctl user whoami").Says(0, "dana helpdesk"))
	c.run("postroadctl message resend --all-nodes --filter recipient=gone@example.test --yes").OK(c.t)
	c.provided("Subject: failed", "!delivery-status")
	c.run("postroadctl patch Account shop disabled=true").OK(c.t)
	c.awaitKey(keptAPIKey, "status 401")
	c.ctl("patch Account shop disabled=false").OK(c.t)
	c.awaitKey(keptAPIKey, "status 404")

	for line, refusal := range map[string]string{
		"message thaw --filter hold=rule --yes":      "operator",
		"message show --header " + c.read(keptID):    "admin",
		"api-keys shop --add mine":                   "help desk may not",
		"patch SMTPConnector internet disabled=true": "help desk may not",
	} {
		if r := c.run("postroadctl " + line); r.Code == 0 || !strings.Contains(r.Stderr, refusal) {
			c.t.Errorf("the help desk runs %s: exit code %d, want a refusal with %q:\n%s%s", line, r.Code, refusal, r.Stdout, r.Stderr)
		}
	}
}

// helpDeskUsesTheConsole signs in with the stored password, and as a member of the group that the SignIn names.
func (c *contained) helpDeskUsesTheConsole() {
	erin := c.newVisitor()
	harness.Has(c.t, erin.ask("/sign-in", url.Values{"name": {"erin"}, "password": {c.read(keptPassword)}}), "status 200", "erin", "helpdesk on relay")
	harness.Has(c.t, erin.ask("/nodes/relay/drain", url.Values{"reason": {"A new disk"}}), "status 403")

	var provider *harness.OpenID
	c.Visit(c.t, func() { provider = harness.StartOpenID(c.t, false) })
	provider.SetAccount("kim", harness.Claims{"email": "kim@example.test", "email_verified": true, "groups": []string{"support"}})
	c.write("/run/secrets/sign-in", harness.ReadFile(c.t, provider.SecretFile))
	c.ctl("patch SignIn Staff oidc.issuer=" + provider.Issuer + " oidc.clientId=" + provider.ClientID).OK(c.t)
	c.ctlSays("doctor --one --all --check console-sign-in", "People can sign in")
	provider.Next("kim")
	kim := c.newVisitor()
	harness.Has(c.t, kim.ask("/oidc/start?with=Staff", nil), "You are signed in")
	harness.Has(c.t, kim.ask("/queues", nil), "status 200", "kim@example.test", "helpdesk on relay")
}

// releasesHeldMail takes the hold rules out of the folder. The envelopes then show their metadata, their original
// recipient and their client before the scanner.
func (c *contained) releasesHeldMail(running *process) {
	var events output
	application := &http.Server{Handler: http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { _, _ = io.Copy(&events, r.Body) })}
	l := c.listenOutside("8080")
	go func() { _ = application.Serve(l) }()
	defer application.Close()

	harness.Must(c.t, c.world.send(c.host, "scan@mfp3.local", "c.corti@example.test", "held too"))
	c.ctlSays("queue messages --filter recipient=carla@example.test", "shop@example.test", "scan@mfp3.local")
	harness.Must(c.t, os.Remove(c.path("/etc/postroad/hold.yaml")))
	running.says("MailRule/look-first deleted")
	mailbox := func() []string { return harness.Maildir(c.t, c.path(volume+"/maildir/carla@example.test")) }
	harness.Arrives(c.t, patience, mailbox, "Subject: ordered", "X-Original-To: c.corti@example.test")
	harness.Shows(c.t, patience, events.String, c.read(keptID), `"order":"1001"`)

	c.provided("Subject: returned early", "X-First-Client: device")
	c.returnFromScanner("returned late")
	c.provided("Subject: returned late", "X-First-Client: device")
}

// followsVariables works only if this version gives the changed fields the same earlier values as the release did.
// Otherwise the container takes the difference for somebody's change, and refuses the variables.
func (c *contained) followsVariables() {
	running := c.runRelay("POSTROAD_SENDER=scans@example.test", "POSTROAD_RELAY_NETWORKS="+c.Addr.String()).says(folderApplied)
	c.ctlSays("doctor --one --all --check config-not-applied", "!WARN", "!FAIL")
	harness.Eventually(c.t, patience, func() error { return c.send(c.host, "scan@mfp3.local", "pat@example.test", "other") })
	c.provided("sender scans@example.test", "Subject: other")
	running.stop().OK(c.t)
}

// followsAnOmission starts without the relay networks. Only a volume of 0.6.0 keeps them.
func (c *contained) followsAnOmission() {
	c.runRelay("POSTROAD_SENDER=scans@example.test", "POSTROAD_RELAY_NETWORKS=").says(folderApplied)
	network := c.Addr.String()
	if !c.isOf060() {
		network = "!" + network
	}
	c.ctlSays("get VirtualServer mx -o yaml", network)
}

// recoversFromBackup loses the volume. The backup brings back the API keys, the passwords, the users and the provider's secret.
func (c *contained) recoversFromBackup() {
	lost, err := filepath.Glob(c.path(volume + "/*"))
	harness.Must(c.t, err)
	for _, path := range lost {
		harness.Must(c.t, os.RemoveAll(path))
	}
	running := c.launch("postroad recover --foreground --yes --as relay --admin ada --key-file " + keptRecoveryKey + " --backup " + keptBackup).says(recovered)
	c.takesItsKeys()
	if !isBefore090(c.t) {
		running.says("Restored " + keptSecret)
		harness.Eventually(c.t, patience, func() error { return c.world.send(c.host, "scan@mfp3.local", "pat@example.test", "recovered") })
		c.provided("Subject: recovered")
	}
	c.prints("postroadctl patch Account shop disabled=true", "Account/shop")
	c.newVisitor().sees(c.t, "/", "Continue with Staff")
	harness.Has(c.t, c.newVisitor().ask("/sign-in", url.Values{"name": {"erin"}, "password": {c.read(keptPassword)}}), "status 200", "helpdesk on relay")
}

// newVisitor browses on the relay's own host, where the provider of the SignIn listens.
func (c *contained) newVisitor() visitor {
	jar, _ := cookiejar.New(nil)
	transport := &http.Transport{DialContext: c.Dial, DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}
	return visitor{&http.Client{Jar: jar, Transport: transport}, "https://" + c.Addr.String() + ":9692"}
}

// callAPI returns the status and the answer of the submission API. With a body it sends a POST, always with the same idempotency key.
func (c *contained) callAPI(keyFile, path, body string) string {
	c.t.Helper()
	method := http.MethodGet
	if body != "" {
		method = http.MethodPost
	}
	request, err := http.NewRequestWithContext(c.t.Context(), method, "https://"+c.Addr.String()+":8587"+path, strings.NewReader(body))
	harness.Must(c.t, err)
	request.Header = http.Header{"Authorization": {"Bearer " + strings.TrimSpace(c.read(keyFile))}, "Content-Type": {"application/json"}, "Idempotency-Key": {"order-1001"}}
	transport := &http.Transport{DialContext: c.world.Dial, DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}
	answer, err := transport.RoundTrip(request)
	if err != nil {
		return err.Error()
	}
	defer answer.Body.Close()
	text, _ := io.ReadAll(answer.Body)
	return fmt.Sprintf("status %d\n%s", answer.StatusCode, text)
}

// awaitKey asks for a message that does not exist, until the answer has the status. A key that signs in gets 404.
func (c *contained) awaitKey(keyFile, status string) {
	c.t.Helper()
	harness.Shows(c.t, patience, func() string { return c.callAPI(keyFile, "/v1/messages/none", "") }, status)
}

func (c *contained) signInBySMTP(account, secretFile string) error {
	conn, err := c.world.Dial(c.t.Context(), "tcp", c.Addr.String()+":2587")
	if err != nil {
		return err
	}
	defer conn.Close()
	client, err := smtp.NewClientStartTLS(conn, &tls.Config{InsecureSkipVerify: true})
	if err != nil {
		return err
	}
	return client.Auth(sasl.NewPlainClient("", account, strings.TrimSpace(c.read(secretFile))))
}

// returnFromScanner hands a message to the relay with the ENVID that the release gave to the scanner.
func (c *contained) returnFromScanner(subject string) {
	c.t.Helper()
	const from, to = "scan@mfp3.local", "scanned@example.test"
	c.Visit(c.t, func() {
		harness.Must(c.t, harness.Mail{Server: "127.0.0.1:10025", From: from, To: []string{to}, Text: harness.Letter(from, to, subject, "Hello."),
			Options: smtp.MailOptions{EnvelopeID: c.read(keptTicket)}}.Send())
	})
}
