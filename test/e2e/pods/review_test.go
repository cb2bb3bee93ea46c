//go:build integration

package pods

import (
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"html"
	"io"
	"maps"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/postroad/postroad/test/e2e/harness"
	"github.com/postroad/postroad/test/e2e/wan"
	"github.com/postroad/postroad/test/standin"
)

// These tests send one table of changes through every way to change the configuration. They are in
// this package because the chart's hook needs its cluster.

// riskyChange replaces either the relay network or the addresses of a Device. No two changes share an
// address, so a review is the same whether the earlier changes were made or only tried.
type riskyChange struct {
	network, device string
	review          []string
}

func riskyChanges() []riskyChange {
	lets := func(clients, count string) string {
		return "this change lets " + clients + " relay without signing in (" + count + ")"
	}
	return []riskyChange{
		{network: "172.16.0.0/8", review: []string{lets("172.0.0.0/8", "16,777,216 more addresses, 15,728,640 of them public"), "[wide-networks]"}},
		{network: "192.168.1.10/11", review: []string{lets("192.160.0.0/11", "2,097,152 more addresses, 2,031,616 of them public"), "[wide-networks]"}},
		{network: "2001:db8::/48", review: []string{lets("2001:db8::/48", "2^80 more public addresses")}},
		{device: "10.9.0.44 - 10.200.0.9", review: []string{lets("10.9.0.44-10.200.0.9", "12,517,342 more addresses")}},
	}
}

const (
	deviceTop    = "kind: Device\nname: scanner\nspec:\n  addresses:\n    - "
	foldedDevice = deviceTop + "10.201.0.44\n     - 10.250.0.9\n"
	foldedLine   = "line 6: Device/scanner: addresses[0]: two lines are joined into the range 10.201.0.44-10.250.0.9"
	initRelay    = "sudo postroad init --foreground --type relay --domain example.test --hostname relay.example.test --admin ada"
	deadHost     = "127.0.0.1:2525"
	setUp        = "The host is set up."
)

// hveValues change to a provider that accepts no mail for outside recipients.
func hveValues(secretFile string) object {
	return object{"smartHost": "", "provider": "microsoft365-hve", "sender": "devices@example.com", "providerTenant": standin.Tenant,
		"providerClientId": standin.ClientID, "providerSecretFile": secretFile}
}

const holdsOne = "this change holds 1 queued message"

func (c riskyChange) yaml() string {
	if c.device != "" {
		return deviceTop + c.device
	}
	return fmt.Sprintf("{kind: VirtualServer, name: mx, spec: {routingGroup: office, relay: {only: true, networks: [%q]}}}", c.network)
}

func (c riskyChange) patch() (kind, name, field string) {
	if c.device != "" {
		return "Device", "scanner", "addresses=" + strings.ReplaceAll(c.device, " ", "")
	}
	return "VirtualServer", "mx", "relay.networks=" + c.network
}

func TestReviewOfAContainersFile(t *testing.T) {
	m := newRelay(t)
	m.Write(t, "/srv/relay.yaml", foldedDevice)
	p := startContainer(t, m, "POSTROAD_FILE=/srv/relay.yaml")
	awaitOutput(p, 0, setUp, "Warning: /srv/relay.yaml: "+foldedLine, "Applied /srv/relay.yaml")
	change := func(text string, review ...string) {
		from := len(p.Output())
		m.Write(t, "/srv/relay.yaml", text)
		awaitOutput(p, from, review...)
	}
	for _, c := range riskyChanges() {
		change(c.yaml(), c.review...)
	}
	change(foldedDevice, foldedLine, "Correct the file", "!Device/scanner changed")
}

func TestReviewOfAContainersVariables(t *testing.T) {
	m := newRelay(t)
	p := startContainer(t, m)
	awaitOutput(p, 0, setUp)
	for _, c := range riskyChanges() {
		if c.network != "" { // no variable makes a Device
			p.Stop()
			p = startContainer(t, m, "POSTROAD_RELAY_NETWORKS="+c.network)
			awaitOutput(p, 0, c.review...)
		}
	}
}

func TestReviewOfCommandsAndConsole(t *testing.T) {
	m := newRelay(t)
	awaitOutput(startInit(t, m, m.Command(initRelay+" --smart-host "+deadHost+" --address "+m.Addr.String())), 0, setUp)
	says := func(stdin, line string, code int, parts ...string) {
		t.Helper()
		if err := m.Run(t, stdin, line).Says(code, parts...); err != nil {
			t.Errorf("%s: %v", line, err)
		}
	}
	says("", "postroadctl device allow scanner 10.0.0.1", 0, "(1 more address)")
	console := openConsole(t, m)
	for _, c := range riskyChanges() {
		kind, name, field := c.patch()
		says(c.yaml(), "postroadctl apply --dry-run --overwrite -f -", 0, c.review...)
		says("", fmt.Sprintln("postroadctl patch --dry-run", kind, name, field), 0, c.review...)
		harness.Has(t, console.edit(kind, name, c.yaml()), c.review...)
		if c.network != "" { // no flag makes a Device
			says("", "sudo postroad reconfigure --relay-networks "+c.network, 0, c.review...)
		}
	}

	const apply = "postroadctl apply --overwrite -f -"
	says(foldedDevice, "postroadctl check -f -", 2, foldedLine)
	says(foldedDevice, "postroadctl diff -f -", 2, foldedLine)
	says(foldedDevice, apply, 1, foldedLine)
	says(strings.Replace(foldedDevice, "scanner", "new", 1), apply, 1, "line 6: Device/new")
	harness.Has(t, console.edit("Device", "scanner", foldedDevice), "400 Bad Request", foldedLine)
	says(deviceTop+"10.201.0.44 - 10.250.0.9", apply, 0, "!joined")
	says(foldedDevice, apply, 0, "warning: standard input: "+foldedLine)
	harness.Has(t, console.edit("Device", "scanner", foldedDevice+"  note: x"), "200 OK", foldedLine)
}

func TestReviewOfTheHook(t *testing.T) {
	c := newCluster(t)
	c.setValues(object{"relayNetworks": []string{}})
	c.scale(1)
	c.settle()
	const folder = "root/run/postroad-check/"
	c.write(folder+"new/release.yaml", fmt.Sprintf("{name: %s, defaultName: %[1]s, namespace: %s}", release, namespace))
	installed := field[string](c.api.get("configmaps/"+release), "data", "settings.yaml")
	c.write(folder+"installed/settings.yaml", installed)
	for key, encoded := range field[object](c.api.get(organizationSecret), "data") {
		text, err := base64.StdEncoding.DecodeString(encoded.(string))
		harness.Must(t, err)
		c.write(folder+"organization/"+key, string(text))
	}
	for _, change := range riskyChanges() {
		settings, objects := installed, change.yaml()
		if change.network != "" {
			settings, objects = strings.Replace(installed, "[]", fmt.Sprintf("[%q]", change.network), 1), ""
		}
		c.write(folder+"new/settings.yaml", settings)
		c.write(folder+"new/objects.yaml", objects)
		harness.Must(t, c.exec(0, "postroad", "steward", "check").Says(0, change.review...))
	}

	c.smartHostDown.Store(true)
	c.setValues(nil)
	c.await(func() error { return c.offer(0) })
	c.awaitCtl([]string{"queue", "list"}, 0, "SMTP:")
	c.write("secrets/entra/value", "Correct-Horse-7")
	hve := hveValues("/run/secrets/postroad/entra/value")
	var settings object
	harness.Must(t, json.Unmarshal([]byte(installed), &settings))
	maps.Copy(settings, hve)
	text, err := json.Marshal(settings)
	harness.Must(t, err)
	c.write(folder+"new/settings.yaml", string(text))
	harness.Must(t, c.exec(0, "postroad", "steward", "check").Says(0, "it takes a route away"))
	c.setValues(hve)
	awaitOutput(c.pods[0].steward, 0, holdsOne)
}

func TestReviewOfAContainersProvider(t *testing.T) {
	m := newRelay(t)
	p := startContainer(t, m, "POSTROAD_RELAY_NETWORKS=127.0.0.1")
	awaitOutput(p, 0, setUp)
	queueOutsideMail(t, m)
	p.Stop()
	m.Write(t, "/srv/hve.secret", "Correct-Horse-7")
	p = startContainer(t, m, "POSTROAD_SMART_HOST=none", "POSTROAD_PROVIDER=microsoft365-hve", "POSTROAD_SENDER=devices@example.test",
		"POSTROAD_PROVIDER_TENANT="+standin.Tenant, "POSTROAD_PROVIDER_CLIENT_ID="+standin.ClientID, "POSTROAD_PROVIDER_SECRET_FILE=/srv/hve.secret")
	awaitOutput(p, 0, holdsOne)
}

func TestReviewOfAContainersRecentClients(t *testing.T) {
	m := newRelay(t)
	p := startContainer(t, m, "POSTROAD_RELAY_NETWORKS=127.0.0.1")
	awaitOutput(p, 0, setUp)
	queueOutsideMail(t, m)
	p.Stop()
	p = startContainer(t, m, "POSTROAD_RELAY_NETWORKS=10.1.0.0/16")
	p.Await(time.Minute, func() error {
		return harness.Matches(p.Output(), `Warning: .*127\.0\.0\.1.*; to undo the change, start the container with the earlier variables\n`)
	})
}

func TestReviewOfReconfiguredNetworks(t *testing.T) {
	m := newRelay(t)
	awaitOutput(startInit(t, m, m.Command(initRelay+" --smart-host "+deadHost+" --relay-networks 127.0.0.1 --address "+m.Addr.String())), 0, setUp)
	queueOutsideMail(t, m)
	const reconfigure = "sudo postroad reconfigure --relay-networks "
	harness.Must(t, m.Run(t, "", reconfigure+"127.0.0.1,10.1.0.0/16").Says(0, "!undo"))
	harness.Must(t, m.Run(t, "", reconfigure+"10.1.0.0/16 --dry-run").Says(0, "!undo"))
	said := m.Run(t, "", reconfigure+"10.1.0.0/16").OK(t).Stderr
	undo := regexp.MustCompile("^warning: .*127\\.0\\.0\\.1.*\n(?s:.*)To undo the change, run `(.*)`").FindStringSubmatch(said)
	if undo == nil {
		t.Fatalf("the client or the undo command is missing:\n%s", said)
	}
	m.Run(t, "", undo[1]).OK(t)
	harness.Must(t, m.Run(t, "", "postroadctl get VirtualServer mx -o yaml").Says(0, "127.0.0.1"))
}

func TestReviewOfARemovedConnector(t *testing.T) {
	m := newRelay(t)
	awaitOutput(startInit(t, m, m.Command(initRelay+" --smart-host "+deadHost+" --relay-networks 127.0.0.1 --address "+m.Addr.String())), 0, setUp)
	const (
		apply     = "postroadctl apply --label extra -f -"
		connector = "{kind: SMTPConnector, name: outside, spec: {routingGroup: office, addressSpaces: ['SMTP:*'], smartHosts: ['[127.0.0.1]:2525']}}"
	)
	for _, patch := range []string{"VirtualServer mx connectorsOnly=true", "VirtualServer submission connectorsOnly=true",
		"SMTPConnector internet addressSpaces=SMTP:example.test"} {
		m.Run(t, "", "postroadctl patch "+patch).OK(t)
	}
	m.Run(t, connector, apply).OK(t)
	revision := regexp.MustCompile(`(?m)^\d+`).FindString(m.Run(t, "", "postroadctl directory log").OK(t).Stdout)
	queueOutsideMail(t, m)
	harness.Shows(t, time.Minute, func() string { return m.Run(t, "", "postroadctl queue list").Stdout }, "SMTP:")
	harness.Must(t, errors.Join(
		m.Run(t, connector, apply+" --prune --dry-run").Says(0, "!queued message"),
		m.Run(t, deviceTop+"10.0.0.1", apply+" --dry-run").Says(0, "!queued message"),
		m.Run(t, deviceTop+"10.0.0.1", apply+" --prune --dry-run").Says(0, holdsOne),
		m.Run(t, "", "postroadctl delete SMTPConnector outside --dry-run").Says(0, holdsOne),
		m.Run(t, "", "postroadctl directory undo "+revision).Says(0, holdsOne)))
}

func queueOutsideMail(t *testing.T, m *harness.Machine) {
	var err error
	m.Visit(t, func() {
		err = harness.SendLetter(t, "127.0.0.1:25", "shop@example.test", "1@example.test", "Hello.", recipient)
	})
	harness.Must(t, err)
}

func newRelay(t *testing.T) *harness.Machine {
	t.Parallel()
	return harness.Machines(t, wan.New(t), "relay")["relay"]
}

// startContainer runs init with the user, the variables and the volume of the image.
func startContainer(t *testing.T, m *harness.Machine, variables ...string) *harness.Process {
	volume := m.Path("/var/lib/postroad")
	harness.Must(t, errors.Join(os.RemoveAll(m.Path("/etc/postroad")), os.MkdirAll(volume, 0o755), os.Chown(volume, harness.NodeUser, harness.NodeUser)))
	cmd := m.Command(initRelay)
	cmd.Env = append([]string{"PATH=/usr/bin", "HOME=/", "POSTROAD_CONTAINER=true", "POSTROAD_SMART_HOST=" + deadHost}, variables...)
	cmd.SysProcAttr.Credential = &syscall.Credential{Uid: harness.NodeUser, Gid: harness.NodeUser}
	cmd.SysProcAttr.AmbientCaps = []uintptr{unix.CAP_NET_BIND_SERVICE}
	return startInit(t, m, cmd)
}

// startInit stops init gently at the end of the test, so that its node and etcd end too.
func startInit(t *testing.T, m *harness.Machine, cmd *exec.Cmd) *harness.Process {
	p := harness.StartOn(t, m.Host, filepath.Join(t.TempDir(), "log"), cmd)
	t.Cleanup(func() { p.Stop() })
	return p
}

func awaitOutput(p *harness.Process, from int, parts ...string) {
	p.Await(time.Minute, func() error { return harness.Contains(p.Output()[from:], parts...) })
}

// webConsole is an administrator's session.
type webConsole struct {
	*http.Client
	t       *testing.T
	address string
}

func openConsole(t *testing.T, m *harness.Machine) webConsole {
	var made struct{ Password string }
	harness.Must(t, json.Unmarshal([]byte(m.Run(t, "", "postroadctl user password grace --generate --role admin -o json").OK(t).Stdout), &made))
	jar, _ := cookiejar.New(nil)
	transport := &http.Transport{DialContext: m.Dial, DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}
	c := webConsole{&http.Client{Jar: jar, Transport: transport}, t, "https://" + m.Addr.String() + ":9692"}
	harness.Shows(t, time.Minute, func() string { return pageText(c.Get(c.address)) }, `id="password"`)
	harness.Has(t, pageText(c.PostForm(c.address+"/sign-in", url.Values{"name": {"grace"}, "password": {made.Password}})), "Sign out")
	return c
}

// edit opens an object in the editor, and returns the review of another text.
func (c webConsole) edit(kind, name, text string) string {
	editor := c.address + "/configuration/edit?kind=" + kind + "&name=" + name
	page := pageText(c.Get(editor))
	original := regexp.MustCompile(`name="original" value="(.*?)"`).FindStringSubmatch(page)
	if original == nil {
		c.t.Fatalf("the page has no editor: %s", page)
	}
	return pageText(c.PostForm(editor, url.Values{"original": {original[1]}, "yaml": {text}}))
}

func pageText(page *http.Response, err error) string {
	if err != nil {
		return err.Error()
	}
	defer page.Body.Close()
	text, _ := io.ReadAll(page.Body)
	return page.Status + "\n" + html.UnescapeString(string(text))
}
