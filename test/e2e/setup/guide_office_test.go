//go:build integration

package setup

import (
	"bufio"
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/textproto"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/d--j/go-milter"
	"github.com/miekg/dns"
	"github.com/oiweiwei/gokrb5.fork/v9/iana/etypeID"
	"github.com/oiweiwei/gokrb5.fork/v9/keytab"

	"github.com/postroad/postroad/test/e2e/harness"
	"github.com/postroad/postroad/test/e2e/wan"
	"github.com/postroad/postroad/test/standin"
)

// This file has the surroundings of a guide's reader: a host, its files, printers, providers and other services.

const (
	// officeServer is a name that no guide uses.
	officeServer   = "gw7"
	officeHostname = officeServer + ".example.test"

	gmailHost  = "smtp.gmail.com"
	amazonHost = "email-smtp.eu-west-1.amazonaws.com"
	otherHost  = "smtp.provider.example"
	webHost    = "web.example.test"
	ldapHost   = "dc1.corp.example"

	filterAddress = "10.0.0.9"

	officePassword = "q7Zr+Lw0/xUe5tKp2Nbd"
)

// printerAddresses are in the networks for which the guides show settings of their own.
func printerAddresses() []string { return []string{"10.1.0.40", "10.20.4.7"} }

// office is a private network. Its name server knows only its own hosts.
type office struct {
	*host
	names     *harness.DNS
	authority *standin.Authority
	services  map[string]*wan.Host
	providers map[string]*standin.Provider
	printers  []*wan.Host
	// filter is the host of the SMTP content filter. Once isFiltered is set, the printers' mail must pass it.
	filter     *wan.Host
	isFiltered bool
	smartHost  string
	scans      int
}

func newOffice(t *testing.T) *office {
	network := wan.New(t)
	o := &office{names: harness.StartDNS(t, ""), authority: standin.NewAuthority(t), services: map[string]*wan.Host{}, smartHost: gmailHost}
	for _, name := range []string{gmailHost, amazonHost, otherHost, webHost, ldapHost} {
		o.services[name] = network.Host(name, officeServer)
		o.names.Add(fmt.Sprintf("%s. A %s", name, o.services[name].Addr))
	}
	for _, address := range printerAddresses() {
		o.printers = append(o.printers, network.HostAt(address, officeServer, netip.MustParseAddr(address)))
	}
	o.filter = network.HostAt(filterAddress, officeServer, netip.MustParseAddr(filterAddress))
	m := harness.Machines(t, network, officeServer)[officeServer]
	o.host = &host{Machine: m, t: t, root: m.Path("/"), network: network, env: []string{harness.Editor, "PATH=/usr/bin:/bin"}}
	for _, h := range append(o.printers, o.filter, m.Host) {
		h.Visit(t, func() {
			harness.Command(t, "", harness.Program(t, "ip"), "route", "add", "default", "dev", "wan").OK(t)
		})
	}

	questions, err := m.ListenPacket(t.Context(), "udp", "127.0.0.1:53")
	harness.Must(t, err)
	t.Cleanup(func() { _ = questions.Close() })
	resolver := dns.HandlerFunc(func(w dns.ResponseWriter, question *dns.Msg) { o.names.ServeDNS(validated{w}, question) })
	go func() { _ = dns.ActivateAndServe(nil, questions, resolver) }()
	web := o.listen(o.services[webHost], ":80")
	go func() { _ = http.Serve(web, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})) }()

	other := standin.Gmail()
	other.Host = otherHost
	o.providers = map[string]*standin.Provider{gmailHost: standin.Gmail(), amazonHost: standin.AmazonSES("example.com"), otherHost: other}
	for name, user := range map[string]string{gmailHost: "devices@example.com", amazonHost: "AKIAEXAMPLE", otherHost: "example"} {
		o.providers[name].Passwords = map[string]string{user: officePassword}
		o.providers[name].Serve(t, o.listen(o.services[name], ":587"), o.authority)
	}
	o.installTools()
	o.writeFiles()
	return o
}

// validated marks answers as a resolver does that validates DNSSEC, which the recipe for DANE needs.
type validated struct{ dns.ResponseWriter }

func (v validated) WriteMsg(answer *dns.Msg) error {
	answer.AuthenticatedData = true
	return v.ResponseWriter.WriteMsg(answer)
}

// newRelay runs the command of the quick start with another host name, and with a second network of printers.
func newRelay(t *testing.T) *office {
	o := newOffice(t)
	page := strings.ReplaceAll(harness.ReadFile(t, filepath.Join(harness.Root(t), "docs/quick-start.md")), "\\\n", "")
	command := regexp.MustCompile(`(?m)^postroad init .*`).FindString(page)
	own := strings.NewReplacer("relay.example.com", officeHostname, "10.1.0.0/16", "10.1.0.0/16,10.20.4.0/24")
	o.start("sudo " + own.Replace(command) + " --foreground").says(setUp)
	o.settle()
	return o
}

func (o *office) listen(h *wan.Host, address string) net.Listener {
	l, err := h.Listen(o.t.Context(), "tcp", address)
	harness.Must(o.t, err)
	o.t.Cleanup(func() { _ = l.Close() })
	return l
}

func (o *office) installTools() {
	harness.InstallEditor(o.t, o.root, "")
	for _, file := range regexp.MustCompile(`/[^\s:]+`).FindAllString(harness.Command(o.t, "", "ldd", "/usr/bin/install", "/bin/mkdir").OK(o.t).Stdout, -1) {
		o.write(file, harness.ReadFile(o.t, file))
		harness.Must(o.t, os.Chmod(o.path(file), 0o755))
	}
	harness.Must(o.t, os.Symlink("/proc/self/fd/0", o.path("/dev/stdin")))
	o.write("/etc/group", fmt.Sprintf("root:x:0:\npostroad:x:%d:\n", postroad))
	o.write("/etc/ssl/certs/ca-certificates.crt", harness.ReadFile(o.t, o.authority.File))
}

// writeFiles makes the files that the guides ask their reader for.
func (o *office) writeFiles() {
	const url = "http://" + webHost + "/hook\n"
	certificate, key := standin.Files(o.t, o.authority.Issue(officeHostname))
	keys := keytab.New()
	harness.Must(o.t, keys.AddEntry("SMTPSVC/relay.corp.example", "CORP.EXAMPLE", officePassword, time.Now(), 1, etypeID.AES256_CTS_HMAC_SHA1_96))
	keyFile, err := keys.Marshal()
	harness.Must(o.t, err)
	for name, text := range map[string]string{
		"provider.secret": officePassword, "backup.secret": officePassword, "shop.secret": officePassword, "chat.url": url,
		"password": officePassword + "\n", "people.csv": "name,mail\nLee,lee@example.com\n",
	} {
		o.write("/"+name, text)
	}
	for name, text := range map[string]string{
		"provider": officePassword, "entra.secret": officePassword, "entra-sign-in.secret": officePassword, "chat.url": url, "alive.url": url,
		"ldap.password": harness.LDAPPassword, "corp.password": harness.LDAPPassword, "corp-ca.pem": harness.ReadFile(o.t, o.authority.File),
		"mx.crt": harness.ReadFile(o.t, certificate), "mx.key": harness.ReadFile(o.t, key), "smtp.keytab": string(keyFile),
		"acme.tsig": `key "postroad-acme" { algorithm hmac-sha256; secret "` + officePassword + `"; };`,
	} {
		path := "/etc/postroad/" + name
		o.write(path, text)
		harness.Must(o.t, errors.Join(os.Chown(o.path(path), 0, postroad), os.Chmod(o.path(path), 0o640)))
	}
}

func (o *office) serveMilter(address string) {
	server := milter.NewServer(milter.WithMilter(func() milter.Milter { return milter.NoOpMilter{} }))
	l := o.listen(o.Host, address)
	go func() { _ = server.Serve(l) }()
}

func (o *office) serveLDAP() {
	directory := harness.StartSlapd(o.t, "dn: uid=grace,"+harness.LDAPBase+"\nobjectClass: inetOrgPerson\ncn: Grace\nsn: H\nmail: grace@example.com\n")
	secure := &tls.Config{Certificates: []tls.Certificate{o.authority.Issue(ldapHost)}}
	directory.Relay(tls.NewListener(o.listen(o.services[ldapHost], ":636"), secure), 389)
}

// ownLDAP puts the account and the base of serveLDAP into an example.
func ownLDAP() []string {
	return []string{"postroad@corp.example", `"cn=reader,` + harness.LDAPBase + `"`, "DC=corp,DC=example", harness.LDAPBase}
}

func (o *office) publishDKIM() {
	printed := o.run("sudo postroadctl dkim list -o wide").Stdout
	for _, m := range regexp.MustCompile(`(?m)^(\S+) IN TXT .*`).FindAllStringSubmatch(printed, -1) {
		o.names.Remove(m[1]) // an earlier guide may have published it
		o.names.Add(m[0])
	}
}

func (o *office) settle() {
	// The path of a socket is too short for the host's folder.
	folder, err := os.Open(o.path("/run/postroad"))
	harness.Must(o.t, err)
	defer folder.Close()
	socket := fmt.Sprintf("/proc/self/fd/%d/admin.sock", folder.Fd())
	harness.Eventually(o.t, time.Minute, func() error { return harness.Settled(map[string]string{officeServer: socket}) })
}

// otherPrograms stand in for the programs that change nothing in Postroad.
const otherPrograms = "openssl() { echo " + officePassword + "cWJ6cWJ6cWJ6cWJ6cWJ6; }; git() { :; }; systemctl() { :; }; editor() { :; }\n"

// follow runs a recipe as root, and waits until the node uses it.
func (o *office) follow(r recipe) {
	o.t.Helper()
	if r.serve != nil {
		r.serve(o)
	}
	o.smartHost = cmp.Or(r.smartHost, o.smartHost)
	if r.script == "" {
		lines := strings.NewReplacer(r.own...).Replace(r.text)
		if !strings.HasPrefix(lines, " ") {
			lines = regexp.MustCompile(`(?m)^(.)`).ReplaceAllString(lines, "  $1")
		}
		harness.InstallEditor(o.t, o.root, lines)
	}
	script := strings.NewReplacer(r.own...).Replace(r.before + "\n" + cmp.Or(r.script, r.edit))
	script = strings.NewReplacer("SERVER", officeServer, "ADDRESS", o.Addr.String(), "sudo ", "").Replace(script)
	o.write("/step", "exec </password\n"+otherPrograms+script+"\n")
	result := o.run("sudo sh -e /step")
	replaces := strings.Contains(r.text, "kind:") && strings.Contains(result.Stdout, " changed\n")
	if result.Code != 0 || replaces || strings.Contains(result.Stderr, "from the file") {
		o.t.Errorf("%s\nexit code %d:\n%s%s", r, result.Code, result.Stdout, result.Stderr)
	}
	o.settle()
	// A listener that cannot use its new settings keeps the old ones, and would hide their effect.
	harness.Eventually(o.t, time.Minute, func() error {
		if err := harness.Contains(o.run("sudo postroadctl virtualserver list").Stdout, "running", "!degraded", "!failed"); err != nil {
			return fmt.Errorf("after %s\n%w", r, err)
		}
		return nil
	})
}

// hasPrinterAmongClients fails if a recipe gives some devices a virtual server that no printer of the test would meet.
func (o *office) hasPrinterAmongClients(r recipe) {
	o.t.Helper()
	m := regexp.MustCompile(`clients: \[([\d.]+)(/\d+)?`).FindStringSubmatch(r.text)
	if m == nil || !strings.Contains(r.text, "preset: relay") {
		return
	}
	first := netip.MustParsePrefix(m[1] + cmp.Or(m[2], "/32"))
	if !slices.ContainsFunc(o.printers, func(p *wan.Host) bool { return first.Contains(p.Addr) }) {
		o.t.Errorf("%s\nhas none of the printers %q as its first client", r, printerAddresses())
	}
}

// printersSend checks that a scan of each printer is accepted, and reaches the smart host with repaired line ends.
func (o *office) printersSend(after string) {
	o.t.Helper()
	for _, printer := range o.printers {
		o.scans++
		to := fmt.Sprintf("pat-%d@customer.example", o.scans)
		if err := o.scan(printer, to); err != nil {
			o.t.Fatalf("the printer %s is refused after %s\n%v", printer.Addr, after, err)
		}
		harness.Eventually(o.t, time.Minute, func() error {
			for _, m := range o.providers[o.smartHost].Accepted() {
				if !slices.Contains(m.To, to) {
					continue
				}
				if passes := strings.Count(m.Content, filterMark); o.isFiltered && passes != 1 {
					return fmt.Errorf("the scan of %s has passed the content filter %d times after %s", printer.Addr, passes, after)
				}
				return harness.Contains(m.Content, "\r\n\r\npage 1\r\npage 2\r\n")
			}
			return fmt.Errorf("the scan of %s has not reached %s after %s", printer.Addr, o.smartHost, after)
		})
	}
}

// scan sends without AUTH and TLS, with a sender that has no domain, and with bare line feeds in the message.
func (o *office) scan(printer *wan.Host, to string) error {
	conn, err := printer.Dial(o.t.Context(), "tcp", o.Addr.String()+":25")
	if err != nil {
		return err
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(time.Minute))
	replies := textproto.NewReader(bufio.NewReader(conn))
	if _, _, err := replies.ReadResponse(220); err != nil {
		return err
	}
	message := "From: scan@mfp3.local\nTo: " + to + "\nSubject: Scan\n\npage 1\npage 2\r\n."
	for _, line := range []string{"HELO mfp3", "MAIL FROM:<scanner>", "RCPT TO:<" + to + ">", "DATA", message} {
		if _, err := io.WriteString(conn, line+"\r\n"); err != nil {
			return err
		}
		want := 250
		if line == "DATA" {
			want = 354
		}
		if _, _, err := replies.ReadResponse(want); err != nil {
			return fmt.Errorf("%q: %w", line, err)
		}
	}
	return nil
}
