//go:build integration

package start

import (
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
	"github.com/postroad/postroad/test/e2e/harness"
)

// A field is suspected of naming something of the host by its name, its description or its example.
var (
	hostName    = regexp.MustCompile(`(?i)(file|directory|dir|folder|path|root|socket|binding|listen)s?$`)
	hostText    = regexp.MustCompile(`(?i)\b(files?|folders?|sockets?|absolute path|listen on|local IP)\b|^The "host:port"`)
	hostExample = regexp.MustCompile(`^[\["]*(/|unix:|:\d)`)
)

func hostFields(e document.Explanation) (paths []string) {
	isSuspect := hostName.MatchString(e.Name) || hostText.MatchString(e.Text+" "+e.Range) || hostExample.MatchString(e.Example)
	if isSuspect && strings.Contains(e.Type, "text") {
		paths = append(paths, e.Path)
	}
	for _, field := range e.Fields {
		paths = append(paths, hostFields(field)...)
	}
	return paths
}

func TestEachHostFieldHasACase(t *testing.T) {
	cases := breakages()
	for _, kind := range directory.Kinds() {
		schema, err := document.Explain(kind)
		harness.Must(t, err)
		for _, path := range hostFields(schema) {
			breaks := regexp.MustCompile(strings.Join(strings.Split(path, ".")[1:], ".*") + `[:= \[']+(unix:)?\$(BROKEN|TAKEN|ABSENT)`)
			if !breaks.MatchString(cases[path].change) && notOfTheHost[path] == "" {
				t.Errorf("%s seems to name a file, folder, socket or listening address; break it in breakages, or list it in notOfTheHost", path)
			}
			delete(cases, path)
		}
	}
	for path := range cases {
		t.Errorf("hostFields does not find %s in the schema", path)
	}
}

func (r *relay) placeholders() map[string]string {
	t := r.t
	web := httptest.NewTLSServer(http.NotFoundHandler())
	t.Cleanup(web.Close)
	port := harness.Ports(t, 3)
	address := func(i int) string { return fmt.Sprintf("127.0.0.1:%d", port+i) }
	other := &http.Server{Handler: http.NotFoundHandler()}
	go other.Serve(harness.Listen(t, address(0)))
	t.Cleanup(func() { other.Close() })
	values := map[string]string{
		"BROKEN": filepath.Join(harness.TempFile(t, ""), "broken"), // Not even root can create a path below a file.
		"TAKEN":  address(0), "ABSENT": "192.0.2.99", "FREE": address(1), "FREE2": address(2),
		"HTTPS": web.URL, "PROVIDER": r.provider.Host, "DNS": r.dns.Address, "FOLDER": t.TempDir(),
		"CERT": filepath.Join(t.TempDir(), "crt"), "KEY": filepath.Join(t.TempDir(), "key"),
		"SECRET": harness.TempFile(t, "whsec_"+strings.Repeat("c2Vj", 10)),
	}
	harness.Certificate(t, "relay.example.test", values["CERT"], values["KEY"])
	return values
}

func TestNodeStartsWithEachFieldBroken(t *testing.T) {
	t.Parallel()
	shared := newRelay(t)
	values := shared.placeholders()
	cases := breakages()
	for _, path := range slices.Sorted(maps.Keys(cases)) {
		passed := t.Run(path, func(t *testing.T) {
			r := &relay{Cluster: shared.For(t), t: t, provider: shared.provider}
			r.restart()
			change := os.Expand(cases[path].change, func(name string) string { return values[name] })
			if strings.HasPrefix(path, "Server.") {
				r.ctl("patch", "Server", "relay", change).OK(t)
			} else {
				r.AtNode("relay", change, "apply", "-f", "-").OK(t)
			}
			r.restart()
			r.awaitReadiness(true)
			r.relaysMail()
			if check := cases[path].check; check != "" {
				doctor := func() string { return r.ctl("doctor", "--check", check).Stdout }
				harness.ShowsMatch(t, within, doctor, `(?s)(FAIL|WARN) +`+check+`.*(/broken|in\s+use)`)
			}
			r.undo()
			harness.Eventually(t, within, func() error {
				return r.ctl("doctor", "--check", "port-taken,object-degraded").Says(0, "!WARN")
			})
			harness.AwaitPort(t, r.Node("relay").Admin)
			harness.AwaitPort(t, r.Node("relay").Gossip)
			r.node.Stop()
		})
		if !passed {
			return // The change may still be in effect.
		}
	}
}
