//go:build integration

package printers

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"net/smtp"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
	"github.com/postroad/postroad/test/e2e/wan"
)

const phpMailer = `<?php
require $argv[1];
$mail = new PHPMailer\PHPMailer\PHPMailer(true);
$mail->isSMTP();
$mail->Host = $argv[2];
$mail->setFrom('shop@example.com');
$mail->addAddress($argv[3]);
$mail->Body = 'Your order';
$mail->send();
`

// application is a real client with its defaults, on a host of its own.
type application struct {
	*wan.Host
	words string // of its finding
	send  func(to string) error
}

func (a application) try(t *testing.T, to string) (err error) {
	a.Visit(t, func() { err = a.send(to) })
	return err
}

func (a application) fails(t *testing.T, times int) {
	t.Helper()
	for range times {
		if a.try(t, "lost@partner.example") == nil {
			t.Fatalf("%s trusts the certificate of a new relay", a.Addr)
		}
	}
}

func TestApplicationsThatDistrustTheCertificate(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	relay := s.Addr.String()
	php := func(options ...string) func(string) error {
		library := filepath.Join(harness.Root(t), "bin/peers/libphp-phpmailer/usr/share/php/libphp-phpmailer/autoload.php")
		return func(to string) error {
			return harness.Command(t, "", harness.Program(t, "php"), append(options, harness.TempFile(t, phpMailer), library, relay, to)...).Err()
		}
	}
	apps := []application{
		{s.host("go.example.com"), "the client rejected the certificate", func(to string) error {
			return smtp.SendMail(relay+":25", nil, "shop@example.com", []string{to}, []byte("From: shop@example.com\r\n\r\nYour order\r\n"))
		}},
		{s.host("php.example.com"), "probably does not trust it", php()},
		// This one trusts the authority, but uses an address in place of the relay's name.
		{s.host("wiki.example.com"), "not valid for the name " + relay, php("-d", "openssl.cafile="+s.root+"/etc/postroad/ca.crt")},
	}
	monitor := s.host("monitor.example.com")
	notices := &harness.Notices{}
	hook := s.listen(t, "hook.example.com", "80")
	defer hook.Close()
	go func() { _ = http.Serve(hook, notices) }()
	google := gmail().serve(t, s)
	s.network.Start()
	s.write(t, "/provider.secret", google.secret+"\n")
	s.write(t, "/hook.url", "http://hook.example.com/\n")
	s.env = []string{"POSTROAD_TEST_NOTICE_SPEED=60"}
	s.start(t, quickStart(t))
	s.run(t, "postroadctl apply -f - <<'EOF'\n{kind: Channel, name: hook, spec: {type: webhook, urlFile: /hook.url}}\nEOF").OK(t)
	const doctor, refused = "postroadctl doctor --check certificate-distrusted", "postroadctl device list --only refused"

	t.Log("health checks and two handshakes are no trouble")
	for range 3 {
		monitor.Visit(t, func() {
			harness.Command(t, "", harness.Program(t, "openssl"), "s_client", "-starttls", "smtp", "-connect", relay+":25").OK(t)
		})
	}
	for _, a := range apps {
		a.fails(t, 2)
	}
	s.isWell(t)

	for i, a := range apps {
		address := a.Addr.String()
		t.Log(address, "gives up for the third time, and another program there sends mail")
		a.fails(t, 1)
		a.Visit(t, func() {
			harness.Command(t, "", harness.Program(t, "swaks"), "--server", relay, "--tls", "--from", scanner, "--to", pat).OK(t)
		})
		harness.Shows(t, time.Minute, s.prints(t, "postroadctl status"), "!All is well", "certificate-distrusted", address)
		command := "postroadctl patch VirtualServer mx tls.hiddenFrom+=" + address
		harness.Has(t, s.prints(t, refused)(), a.words, command, "!EOF", "!MAC", "!"+monitor.Addr.String()+" ")
		finding := s.prints(t, "postroadctl doctor --check certificate-distrusted -o json")()
		harness.Has(t, finding, "3 TLS handshakes", a.words)
		told := func(ended bool) {
			harness.Eventually(t, 2*time.Minute, func() error {
				for _, n := range notices.All() {
					if n.Code == "certificate-distrusted" && n.Object == address && n.Ended == ended {
						return nil
					}
				}
				return fmt.Errorf("the notices are %+v", notices.All())
			})
		}
		if i == 0 {
			told(false)
			trustAsPrinted(t, s, a, finding)
		}

		t.Log("the printed command cures this client, and the others keep their offer of STARTTLS")
		s.run(t, regexp.MustCompile(`postroadctl patch .*`).FindString(s.prints(t, doctor)())).OK(t)
		s.isWell(t)
		to := fmt.Sprintf("customer%d@partner.example", i)
		harness.Must(t, a.try(t, to))
		google.takes(t, to)
		harness.Has(t, s.prints(t, refused)(), "!"+address+" ")
		harness.Has(t, s.run(t, explain(address)).OK(t).Stdout, "mx does not offer STARTTLS to "+address)
		if i == 0 {
			told(true)
		}
	}

	t.Log("the HTTP API has the finding too, but no command")
	s.run(t, "postroadctl apply -f - <<'EOF'\n{kind: VirtualServer, name: api, spec: {server: relay, preset: submission, bindings: [':587'], api: {bindings: [':8587']}}}\nEOF").OK(t)
	curl := func(h *wan.Host, options ...string) (r harness.Result) {
		options = append(options, "--noproxy", "*", "https://"+relay+":8587/")
		h.Visit(t, func() { r = harness.Command(t, "", harness.Program(t, "curl"), options...) })
		return r
	}
	harness.Eventually(t, time.Minute, func() error { return curl(monitor, "--insecure").Err() })
	for range 3 {
		monitor.Visit(t, func() {
			harness.Command(t, "", harness.Program(t, "openssl"), "s_client", "-connect", relay+":8587").OK(t)
		})
	}
	// curl sometimes resets the connection. At this port that looks like a health check, and does not count.
	afterAnotherTry := func() string {
		harness.Has(t, curl(apps[0].Host).Stderr, "certificate")
		return s.prints(t, doctor+" -o json")()
	}
	harness.Shows(t, time.Minute, afterAnotherTry, apps[0].Addr.String(), "the HTTP API of", "!hiddenFrom", "!"+monitor.Addr.String())
}

// trustAsPrinted follows the first cure of a finding, which names a file and a host.
func trustAsPrinted(t *testing.T, s *site, a application, finding string) {
	printed := regexp.MustCompile(`trust a copy of (\S+), and let it connect to the name (\S+)\. `).FindStringSubmatch(finding)
	if printed == nil {
		t.Fatalf("the cure names no file and host:\n%s", finding)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(harness.ReadFile(t, s.root+printed[1])))
	a.send = func(string) error {
		c, err := smtp.Dial(s.Addr.String() + ":25")
		if err != nil {
			return err
		}
		defer c.Close()
		return c.StartTLS(&tls.Config{RootCAs: roots, ServerName: printed[2]})
	}
	harness.Must(t, a.try(t, ""))
}
