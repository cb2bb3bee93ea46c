//go:build integration

package console

import (
	"crypto/tls"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"net/smtp"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

var formPictures = flag.String("form-pictures", "", "save pictures of the forms in this folder, wide and light, and narrow and dark")

// desk is an administrator who works with the forms.
type desk struct {
	*harness.Tab
	t        *testing.T
	pictures *int
}

func (d demo) desk(t *testing.T) desk {
	tab := d.person(t, "admin", "form-admin")
	tab.ExpectStatus(http.StatusBadRequest)
	return desk{tab, t, new(int)}
}

func (k desk) picture() {
	if *formPictures == "" {
		return
	}
	*k.pictures++
	for theme, width := range map[string]int{"light": 1280, "dark": 400} {
		k.Eval(fmt.Sprintf("document.documentElement.dataset.theme = %q", theme), nil)
		k.Resize(width, 900)
		k.Screenshot(filepath.Join(*formPictures, fmt.Sprintf("%s-%s-%02d.png", theme, filepath.Base(k.t.Name()), *k.pictures)))
	}
}

// begin chooses a task from the menu.
func (k desk) begin(task string) {
	k.t.Helper()
	k.Press("Tasks")
	k.Press(task)
}

// review fills in pairs of field and value, and sends the form.
func (k desk) review(pairs ...string) {
	k.t.Helper()
	for i := 0; i < len(pairs); i += 2 {
		k.Fill(fmt.Sprintf("main [name=%q]", pairs[i]), pairs[i+1])
	}
	k.picture()
	k.Press("Review the change")
	k.picture()
}

func (k desk) do(task string, pairs ...string) {
	k.t.Helper()
	k.begin(task)
	k.review(pairs...)
	k.apply()
}

func (k desk) apply() {
	k.t.Helper()
	k.Press("Apply")
	k.See("The change is applied")
}

// undo takes back the change that the page has just reported.
func (k desk) undo(label string) {
	k.t.Helper()
	k.Press(label)
	k.Fill("#reason", "A mistake")
	k.Press("Undo")
	k.See("The change is applied")
}

// accepted repeats a message until the node knows of the change that lets it in.
func (d demo) accepted(t *testing.T, from, id, to string) {
	t.Helper()
	harness.Eventually(t, time.Minute, func() error { return d.Send(consoleNode, from, id, id, to) })
}

func refusedWith(t *testing.T, code string, try func() error) {
	t.Helper()
	harness.Eventually(t, time.Minute, func() error { return harness.Contains(fmt.Sprint(try()), code) })
}

// submission opens a port at which people sign in, and returns a function that does so and sends
// a message to each of the given recipients.
func (d demo) submission(t *testing.T) func(user, password string, to ...string) error {
	cert := filepath.Join(t.TempDir(), "crt")
	key := filepath.Join(t.TempDir(), "key")
	harness.Certificate(t, "localhost", cert, key)
	address := fmt.Sprint("127.0.0.1:", harness.Ports(t, 1))
	d.Apply(fmt.Sprintf("kind: VirtualServer\nname: desk\nspec: {server: %s, preset: submission, bindings: [%q], tls: {certificateFile: %q, keyFile: %q}}",
		consoleNode, address, cert, key)).OK(t)
	t.Cleanup(func() { d.Change("delete", "VirtualServer", "desk").OK(t) })
	harness.AwaitPort(t, address)
	return func(user, password string, to ...string) error {
		c, err := smtp.Dial(address)
		if err != nil {
			return err
		}
		defer c.Close()
		if err := errors.Join(c.StartTLS(&tls.Config{InsecureSkipVerify: true}), c.Auth(smtp.PlainAuth("", user, password, "127.0.0.1"))); err != nil {
			return err
		}
		for _, rcpt := range to {
			if err := errors.Join(c.Mail(user+"@example.test"), c.Rcpt(rcpt)); err != nil {
				return err
			}
			w, err := c.Data()
			if err != nil {
				return err
			}
			fmt.Fprint(w, harness.Letter(user+"@example.test", rcpt, "spam", "spam"))
			if err := w.Close(); err != nil {
				return err
			}
		}
		return nil
	}
}

// inForce waits until the console's node uses the latest configuration.
func (d demo) inForce(t *testing.T, words string) {
	t.Helper()
	tab := d.admin(t)
	harness.Eventually(t, time.Minute, func() error {
		var text string
		tab.Open("/configuration?q=" + words)
		tab.Eval(`document.querySelector("main tbody")?.innerText ?? ""`, &text)
		return harness.Contains(text, words)
	})
}

func (d demo) TestFormsForPeople(t *testing.T) {
	const first, second = "plum-Tree-4711-fog", "otter-Lamp-0815-sky"
	signIn, k := d.submission(t), d.desk(t)
	t.Cleanup(func() {
		for _, object := range []string{"MailRule hold-nora@example.test", "Recipient helpers", "Account nora", "Recipient nora"} {
			d.Ctl(append([]string{"delete"}, strings.Fields(object)...)...)
		}
	})
	k.Press("Tasks")
	k.picture()
	k.begin("Add a person")
	k.review("fullName", "Nora Lind", "address", "nora@exmaple.test", "password", first, "server", consoleNode)
	k.See("exmaple.test is not one of your domains")
	k.review("address", "nora@example.test")
	k.See("Account/nora", "Nora Lind")
	k.Wait(fmt.Sprintf("!document.documentElement.outerHTML.includes(%q)", first))
	k.apply()
	k.picture()
	d.accepted(t, "pat@partner.example", "welcome", "nora@example.test")
	d.WaitMail(time.Minute, consoleNode, "nora@example.test", "welcome")
	harness.Must(t, signIn("nora", first))

	k.Press("Add an alias")
	k.review("alias", "alice@example.test")
	k.See("belongs to Recipient/alice")
	k.review("alias", "desk")
	k.apply()
	d.accepted(t, "pat@partner.example", "by-alias", "desk@example.test")
	d.WaitMail(time.Minute, consoleNode, "nora@example.test", "by-alias")

	k.begin("Change a distribution group")
	k.Click("[name=new]")
	k.review("group", "helpers@example.test", "add", "desk@example.test\nolav")
	k.apply()
	k.Press("Change the members")
	k.review("remove", "olav@example.test")
	k.apply()
	d.accepted(t, "pat@partner.example", "by-group", "helpers@example.test")
	d.WaitMail(time.Minute, consoleNode, "nora@example.test", "by-group")
	harness.Has(t, d.Ctl("get", "Recipient", "helpers").OK(t).Stdout, "group of 1")

	k.do("Set a password", "account", "nora@example.test", "password", second)
	k.do("Hold or block", "sender", "nora@example.test")
	d.inForce(t, "hold-nora")
	refusedWith(t, "535", func() error { return signIn("nora", first) })
	harness.Must(t, signIn("nora", second, "olav@example.test", "oda@example.test"))

	k.begin("Lock an account")
	k.Click("[name=delete]")
	k.review("account", "nora")
	k.See("2 messages")
	k.Press("Apply")
	k.See("nora is locked, and 2 queued messages were deleted")
	k.picture()
	refusedWith(t, "535", func() error { return signIn("nora", second) })
	if left := d.Ctl("queue", "messages", "--all-nodes", "--filter", "account = nora").OK(t).Stdout; strings.Contains(left, "nora@") {
		t.Errorf("mail is left:\n%s", left)
	}
	k.Press("Set a new password")
	k.review("password", first)
	k.apply()
	k.See("Unlock an account")
	k.review()
	k.apply()
	harness.Eventually(t, time.Minute, func() error { return signIn("nora", first) })
	k.undo("undo it")
	refusedWith(t, "535", func() error { return signIn("nora", first) })

	written := d.Output() + d.Ctl("directory", "log", "-o", "json").OK(t).Stdout
	for _, n := range d.Endpoints().Nodes {
		written += harness.ReadFile(t, n.Log)
	}
	if strings.Contains(written, first) || strings.Contains(written, second) {
		t.Error("a password is in a log")
	}
}

func (d demo) TestFormsForSenders(t *testing.T) {
	k := d.desk(t)
	k.do("Hold or block", "sender", "@shop.example", "action", "block", "note", "no offers")
	refusedWith(t, "no offers", func() error {
		return d.Send(consoleNode, "offers@shop.example", "offer", "offer", "antoine@example.test")
	})
	k.do("End a hold", "rule", "block-shop.example")
	d.accepted(t, "offers@shop.example", "unblocked", "antoine@example.test")

	k.do("Hold or block", "sender", "Offers <offers@shop.example>", "period", "1h")
	d.inForce(t, "hold-offers")
	d.accepted(t, "offers@shop.example", "kept-back", "antoine@example.test")
	k.begin("End a hold")
	k.review("rule", "hold-offers@shop.example")
	if early := harness.With(d.Mailbox(consoleNode, "antoine@example.test"), "kept-back"); len(early) > 0 {
		t.Error("the held message was delivered")
	}
	k.apply()
	d.WaitMail(time.Minute, consoleNode, "antoine@example.test", "kept-back")
}

func (d demo) TestFormsForDomainsAndRoutes(t *testing.T) {
	stored := func(kind, name string) string { return d.Ctl("get", kind, name, "-o", "yaml").OK(t).Stdout }
	k := d.desk(t)
	k.do("Add a domain", "domain", "Second.Example")
	k.See("DNS records of second.example", "postroadctl dkim create second.example")
	k.picture()
	harness.Has(t, d.Ctl("get", "RecipientPolicy", "-o", "yaml").OK(t).Stdout, "domain: second.example")
	k.undo("undo it")

	k.begin("Change a cost")
	k.Click("[name=both]")
	k.review("connector", "RoutingGroupConnector/paris-oslo", "cost", "5")
	k.See("5: paris → oslo")
	k.apply()
	harness.Has(t, stored("RoutingGroupConnector", "oslo-paris"), "cost: 5")
	k.undo("Undo")
	harness.Has(t, stored("RoutingGroupConnector", "paris-oslo"), "cost: 30")

	k.Open("/configuration/object?kind=RoutingGroupConnector&name=paris-oslo")
	k.Press("Change settings")
	k.review("set.detection.probeInterval", "soon")
	k.Wait(`document.querySelector("[aria-invalid]").value == "soon"`)
	k.review("set.detection.probeInterval", "2s")
	k.apply()
	harness.Has(t, stored("RoutingGroupConnector", "paris-oslo"), "probeInterval: 2s", "cost: 30")
	k.undo("undo it")

	viewer := desk{d.person(t, "viewer", "form-viewer"), t, k.pictures}
	viewer.Press("Tasks")
	viewer.See("needs the role admin")
	viewer.picture()
	viewer.Press("See the DNS records")
	viewer.See("DNS records of example.test")
}
