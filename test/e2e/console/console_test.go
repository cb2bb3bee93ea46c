//go:build integration

// Package console uses the web console of a real demo in a real browser.
package console

import (
	"errors"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

// consoleNode serves the console.
const consoleNode = "paris-2"

// demo is the demo organisation and a browser. All tests share them, one after the
// other, so each must leave the organisation as it found it.
type demo struct {
	*harness.Cluster
	browser *harness.Browser
}

// TestConsole runs each method of [demo] whose name begins with Test.
func TestConsole(t *testing.T) {
	browser := harness.Chromium(t)
	cluster := harness.Up(t, harness.Demo(t), "--console", consoleNode)
	for method := range reflect.TypeFor[demo]().Methods() {
		if name, ok := strings.CutPrefix(method.Name, "Test"); ok {
			t.Run(name, func(t *testing.T) {
				method.Func.Interface().(func(demo, *testing.T))(demo{cluster.For(t), browser}, t)
			})
		}
	}
}

// admin returns a tab that shows the overview to the demo's administrator, whose name is operator.
func (d demo) admin(t *testing.T) *harness.Tab {
	t.Helper()
	return d.signIn(t)
}

// as returns a tab of a new user with the given role.
func (d demo) as(t *testing.T, role, name string) *harness.Tab {
	t.Helper()
	return d.signIn(t, d.user(t, role, name).flags()...)
}

func (d demo) signIn(t *testing.T, flags ...string) *harness.Tab {
	t.Helper()
	tab := d.browser.Tab(t)
	tab.Open(d.link(t, flags...))
	tab.Press("Sign in as")
	tab.See("Sign out")
	return tab
}

// link asks again if the node does not answer, because postroadctl waits only a second for a demo's node.
func (d demo) link(t *testing.T, flags ...string) string {
	t.Helper()
	const unavailable = 5
	var r harness.Result
	harness.Eventually(t, time.Minute, func() error {
		if r = d.Ctl(append([]string{"console"}, flags...)...); r.Code == unavailable {
			return errors.New(r.Stderr)
		}
		return nil
	})
	return strings.TrimSpace(r.OK(t).Stdout)
}

// user holds the files of a person's certificate.
type user struct{ ca, cert, key string }

func (u user) flags() []string { return []string{"--ca", u.ca, "--cert", u.cert, "--key", u.key} }

func (d demo) user(t *testing.T, role, name string, flags ...string) user {
	t.Helper()
	ca := d.Endpoints().Admin.CA
	dir := filepath.Dir(ca)
	u := user{ca, filepath.Join(dir, name+".crt"), filepath.Join(dir, name+".key")}
	harness.Postroad(t, append([]string{"ca", "issue", "--dir", dir, "--organization", "example", "--" + role, name}, flags...)...).OK(t)
	return u
}
