package harness

import (
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"time"
)

// Ctl runs postroadctl on this cluster, as its administrator.
func (c *Cluster) Ctl(args ...string) Result {
	c.t.Helper()
	return c.Pipe("", args...)
}

// Pipe is Ctl with a standard input.
func (c *Cluster) Pipe(stdin string, args ...string) Result {
	c.t.Helper()
	return Ctl(c.t, stdin, append([]string{"--data", c.Data}, args...)...)
}

// Change is Ctl for a command that changes the configuration. If the command succeeds, Change settles.
func (c *Cluster) Change(args ...string) Result {
	c.t.Helper()
	return c.settleAfter(c.Ctl(args...))
}

// Apply applies objects that are given as YAML. If that succeeds, it settles.
func (c *Cluster) Apply(objects string, flags ...string) Result {
	c.t.Helper()
	if c.allowsOwnSenders {
		objects = AllowOwnSenders(c.t, objects)
	}
	return c.settleAfter(c.Pipe(objects, append([]string{"apply", "-f", "-"}, flags...)...))
}

// Edit applies a stored object, "KIND/NAME", with the first occurrence of a text replaced.
func (c *Cluster) Edit(object, old, with string) Result {
	c.t.Helper()
	text := c.Ctl("get", object, "-o", "yaml").OK(c.t).Stdout
	Must(c.t, Contains(text, old))
	return c.Apply(strings.Replace(text, old, with, 1))
}

// AtSocket runs postroadctl as root of a node's host does, without a certificate.
func (c *Cluster) AtSocket(node, stdin string, args ...string) Result {
	c.t.Helper()
	return Ctl(c.t, stdin, append([]string{"--endpoint", c.Node(node).AdminSocket, "--timeout", "2m"}, args...)...)
}

// AtNode is AtSocket with the administrator's certificate.
func (c *Cluster) AtNode(node, stdin string, args ...string) Result {
	c.t.Helper()
	a := c.Endpoints().Admin
	return c.AtSocket(node, stdin, append([]string{"--ca", a.CA, "--cert", a.Cert, "--key", a.Key}, args...)...)
}

// Await repeats a command until it succeeds.
func (c *Cluster) Await(within time.Duration, args ...string) {
	c.t.Helper()
	Eventually(c.t, within, func() error { return c.Ctl(args...).Err() })
}

// Prints returns a function that runs a command for its standard output, for [Shows].
func (c *Cluster) Prints(args ...string) func() string {
	return func() string { return c.Ctl(args...).Stdout }
}

// Metrics returns a function that fetches the metrics of a node, or else says why it cannot.
func (c *Cluster) Metrics(node string) func() string {
	return func() string {
		r, err := http.Get("http://" + c.Node(node).Metrics + "/metrics")
		if err != nil {
			return err.Error()
		}
		defer r.Body.Close()
		b, _ := io.ReadAll(r.Body)
		return string(b)
	}
}

// Send is [SendLetter] to the SMTP port of a node.
func (c *Cluster) Send(node, from, id, body string, to ...string) error {
	c.t.Helper()
	return SendLetter(c.t, c.Node(node).SMTP, from, id, body, to...)
}

// Sendmail hands a message to the sendmail command on the host of a node.
func (c *Cluster) Sendmail(node, from, text string, to ...string) Result {
	c.t.Helper()
	return Command(c.t, text, Binary(c.t, "postroad"), append([]string{"sendmail", "--data", filepath.Dir(c.Node(node).Maildir), "-f", from}, to...)...)
}
