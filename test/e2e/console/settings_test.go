//go:build integration

package console

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

// initRelay runs `postroad init` in a root folder of its own. It returns a function that runs postroadctl there as root.
func initRelay(t *testing.T, smartHost string) (ctl func(stdin string, args ...string) (string, error)) {
	root := t.TempDir()
	put := func(path, text string) string {
		path = filepath.Join(root, path)
		harness.Must(t, errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o644)))
		return path
	}
	mount := func(source, at string) {
		harness.Must(t, syscall.Mount(source, at, "", syscall.MS_BIND|syscall.MS_REC, ""))
		t.Cleanup(func() { harness.Must(t, syscall.Unmount(at, syscall.MNT_DETACH)) })
	}
	command := func(args ...string) *exec.Cmd {
		return &exec.Cmd{Path: "/usr/bin/" + args[0], Args: args, Dir: "/", Env: []string{"HOME=/root"}, SysProcAttr: &syscall.SysProcAttr{Chroot: root}}
	}
	harness.Must(t, errors.Join(os.Chmod(root, 0o755), os.Mkdir(filepath.Join(root, "proc"), 0o755)))
	put("etc/passwd", "root:x:0:0::/root:\npostroad:x:6910:6910::/var/lib/postroad:\n")
	put("etc/hosts", "127.0.0.1 localhost relay.example.test\n")
	put("etc/resolv.conf", harness.LocalResolver)
	mount("/proc", filepath.Join(root, "proc"))
	mount("/dev/null", put("dev/null", ""))
	for _, program := range []string{"postroad", "postroadctl"} {
		mount(harness.Binary(t, program), put("usr/bin/"+program, ""))
	}
	ctl = func(stdin string, args ...string) (string, error) {
		cmd := command(append([]string{"postroadctl"}, args...)...)
		cmd.Stdin = strings.NewReader(stdin)
		out, err := cmd.CombinedOutput()
		if err != nil {
			err = fmt.Errorf("%v: %w\n%s", args, err, out)
		}
		return string(out), err
	}
	p := harness.Start(t, command("postroad", "init", "--foreground", "--type", "relay", "--domain", "example.test", "--hostname", "relay.example.test",
		"--admin", "ada", "--relay-networks", "127.0.0.1", "--smart-host", smartHost))
	t.Cleanup(func() { p.Stop() })
	p.Await(2*time.Minute, func() error {
		_, err := ctl("", "console")
		return err
	})
	harness.AwaitPort(t, "127.0.0.1:25")
	return ctl
}

// fits checks that the page needs no sideways scrolling on a phone, and that each input has a label.
// It saves the whole page in both themes and at both widths, if the flag asks for pictures.
func (k desk) fits(name string) {
	k.t.Helper()
	for _, width := range []int{390, 1366} {
		k.Resize(width, 900)
		k.Wait(`document.documentElement.scrollWidth <= innerWidth`)
		if *formPictures == "" {
			continue
		}
		var height int
		k.Eval(`document.documentElement.scrollHeight`, &height)
		k.Resize(width, height)
		for _, theme := range []string{"dark", "light"} {
			k.Eval(fmt.Sprintf("document.documentElement.dataset.theme = %q", theme), nil)
			k.Screenshot(filepath.Join(*formPictures, fmt.Sprintf("%s-%d-%s.png", name, width, theme)))
		}
	}
	k.Wait(`[...document.querySelectorAll("main :is(input:not([type=hidden]), select, textarea)")].every(e => e.labels.length == 1 && e.labels[0].textContent.trim())`)
}

func TestTheSettingsOfANewRelay(t *testing.T) {
	const relay, printer = "127.0.0.1:25", "scan@example.test"
	provider, partner := harness.StartOutside(t), harness.StartOutside(t)
	ctl := initRelay(t, provider.Host)
	_, err := ctl(consolePassword+"\n", "user", "password", "ada", "--role", "admin")
	harness.Must(t, err)
	k := desk{harness.ChromiumPastWarning(t).Tab(t), t, new(int)}
	k.ExpectStatus(http.StatusBadRequest)
	k.Open("https://127.0.0.1:9692/sign-in")
	k.Fill("#name", "ada")
	k.Fill("#password", consolePassword)
	k.Press("Sign in")

	large := harness.Letter(printer, "kim@shop.example", "large", "a large scan") + strings.Repeat(strings.Repeat("x", 898)+"\r\n", 60_000)
	sendLarge := func() error { return harness.Send(t, relay, printer, large, "kim@shop.example") }
	refusedWith(t, "552", sendLarge)

	// An administrator from IIS looks for the limit in the virtual server, and is led on to the Organization.
	k.Press("Tasks")
	k.fits("tasks")
	k.Press("Change a virtual server")
	k.Press("mx")
	k.Press("Change settings")
	k.See("General", "Access", "Messages", "Delivery", "Message size limit", "also limits all mail to 50MiB", "Set: authentication.noBasic")
	k.Wait(`[...document.querySelectorAll("main [name^='set.']")].filter(e => e.checkVisibility()).length == 12`)
	k.fits("virtual-server")
	k.Press("Review the change")
	k.See("Nothing would change")
	k.review("set.limits.maxMessageSize", "80MB", "set.retry.first", "soon")
	k.Wait(`document.activeElement.value == "soon" && document.activeElement.checkVisibility()`)
	k.fits("virtual-server-error")
	k.review("set.retry.first", "")
	k.See("changes from the default to 80MB", "still limits all mail to 50MiB")
	k.fits("size-review")
	k.apply()
	k.fits("organization")
	k.review("set.maxMessageSize", "80 MB")
	k.Wait(`!document.body.innerText.includes("still limits")`)
	k.apply()
	harness.Eventually(t, time.Minute, sendLarge)
	if got := provider.Wait("kim@shop.example", "a large scan"); len(got.Text) < len(large) {
		t.Errorf("%d of %d bytes have arrived", len(got.Text), len(large))
	}

	harness.Must(t, harness.SendLetter(t, relay, printer, "before", "by the provider", "pat@partner.example"))
	provider.Wait("pat@partner.example", "by the provider")
	for _, page := range []string{"/map", "/provider"} {
		k.Open(page)
		k.Press("New SMTP connector")
		k.See("Recipient domains")
	}
	k.begin("Route a domain to a host")
	k.fits("connector")
	k.review("connector", "internet", "set.addressSpaces", "partner.example", "set.smartHosts", fmt.Sprint("127.0.0.1:", partner.Port))
	k.See("SMTPConnector/internet exists already")
	k.fits("connector-error")
	k.review("connector", "partner")
	k.See("The new connector partner sends mail for partner.example to " + partner.Host)
	k.fits("connector-review")
	k.apply()
	harness.Shows(t, time.Minute, func() string {
		out, _ := ctl("", "route", "explain", "pat@partner.example") // Shows reports the output
		return out
	}, partner.Host)
	harness.Must(t, harness.SendLetter(t, relay, printer, "after", "by the connector", "pat@partner.example", "kim@shop.example"))
	partner.Wait("pat@partner.example", "by the connector")
	provider.Wait("kim@shop.example", "by the connector")

	// The form offers the fields that name a file, but a session still may not set them.
	k.ExpectStatus(http.StatusForbidden)
	k.Press("Change settings")
	k.review("set.credentials.user", "ada", "set.credentials.passwordFile", "/etc/postroad/partner", "set.tls", "verified")
	k.Wait(`document.querySelector("[role=alert]")`)
	k.fits("connector-file")
	k.See("name a file")
	k.review("set.credentials.user", "", "set.credentials.passwordFile", "", "set.tls", "", "set.restrictions.maxMessageSize", "25MB")
	k.apply()
	k.See("maxMessageSize: 25MB")
}
