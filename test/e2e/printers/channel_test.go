//go:build integration

package printers

import (
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"sync/atomic"
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
)

const teamsHost = "flow.teams.example"

// followChannelStep adds the guide's channel, and then a channel of the type mail through the provider.
func followChannelStep(t *testing.T, s *site, step section, teams net.Listener, p provider) {
	var cards atomic.Value
	cards.Store("")
	l := tls.NewListener(teams, &tls.Config{Certificates: []tls.Certificate{s.authority.Issue(teamsHost)}})
	defer l.Close()
	go func() {
		_ = http.Serve(l, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			body, _ := io.ReadAll(r.Body)
			cards.Store(cards.Load().(string) + r.URL.RequestURI() + string(body))
			w.WriteHeader(http.StatusAccepted)
		}))
	}()
	const doctor = "postroadctl doctor --check no-channel,channel"
	harness.Has(t, s.run(t, doctor).OK(t).Stdout, "NEXT  no-channel")

	s.write(t, "/chat.url", "https://"+teamsHost+"/invoke?sig=hush\r\n")
	harness.Has(t, s.follow(t, step.commands).Stdout, "accepted", "Check in Teams")
	harness.Has(t, cards.Load().(string), "/invoke?sig=hush", "AdaptiveCard", "This is a test")
	harness.Has(t, s.run(t, doctor).OK(t).Stdout, "0 warnings")

	// The notice signs in at the provider, and gets the one sender that the provider accepts.
	s.run(t, "postroadctl apply -f - <<'EOF'\n{kind: Channel, name: oncall, spec: {type: mail, to: [oncall@partner.example]}}\nEOF").OK(t)
	s.run(t, "postroadctl notify test oncall").OK(t)
	header, _ := p.takes(t, "oncall@partner.example")
	harness.Has(t, header.Get("Subject"), "TEST channel Channel/oncall")
}
