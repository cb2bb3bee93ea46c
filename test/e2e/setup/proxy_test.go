//go:build integration

package setup

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

// With a proxy in their environment, two hosts find each other directly. Only the calls to the outside use the proxy.
func TestHostsBehindAProxy(t *testing.T) {
	t.Parallel()
	hosts := newHosts(t, "mail", "second", "proxy")
	first, second := hosts["mail"], hosts["second"]
	l, err := hosts["proxy"].Listen(t.Context(), "tcp", ":3128")
	harness.Must(t, err)
	defer l.Close()
	var asked output
	go func() {
		_ = http.Serve(l, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			fmt.Fprintln(&asked, r.Host)
			w.WriteHeader(http.StatusForbidden)
		}))
	}()
	proxy := fmt.Sprintf("=http://%s:3128", hosts["proxy"].Addr)
	first.env = []string{"HTTPS_PROXY" + proxy, "HTTP_PROXY" + proxy, "NO_PROXY=other.test"}
	second.env = []string{"https_proxy" + proxy, "http_proxy" + proxy, "no_proxy=other.test"}

	const authority, chat = "acme.partner.test:443", "chat.partner.test:443"
	first.write("/chat.url", "https://"+chat+"/hush\n")
	first.start("sudo postroad init --foreground --domain example.test --hostname mail.example.test --acme-agree-to-terms --acme-url https://" +
		authority + " --channel ntfy --channel-url-file /chat.url").says("the proxy refuses the connection").says(setUp)
	second.start(first.joinLine("postroadctl node add second --etcd")).says("has joined the etcd cluster").says("WARN  channel  Channel/ntfy").says(setUp)
	first.run("postroadctl probe --from mail,second --to mail,second --wait 2m").OK(t)
	harness.Shows(t, time.Minute, asked.String, authority, chat)
	if others := strings.NewReplacer(authority+"\n", "", chat+"\n", "").Replace(asked.String()); others != "" {
		t.Errorf("the proxy was asked for our own hosts:\n%s", others)
	}
}
