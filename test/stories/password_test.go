package stories

import (
	"sync/atomic"
	"testing"
	"time"
)

// countLogins counts the AUTH commands that a host gets.
func (w *world) countLogins(host string) *atomic.Int64 {
	logins := new(atomic.Int64)
	w.host(host).follow(func(at stage, _ string) reaction {
		if at == atAuth {
			logins.Add(1)
		}
		return reaction{}
	})
	return logins
}

func TestAPasswordNeedsAVerifiedHost(t *testing.T) {
	const connector = "connector out smartHosts: ['gw.example:587'], credentials: $password"
	const server = "virtual-server smartHost: 'gw.example:587', outbound: {credentials: $password"
	for name, c := range map[string]struct {
		settings []string
		verifies bool
	}{
		"connector":                       {[]string{connector}, true},
		"connector with opportunistic":    {[]string{connector + ", tls: opportunistic"}, false},
		"connector with required":         {[]string{connector + ", tls: required"}, false},
		"connector on a lenient server":   {[]string{connector, "virtual-server outbound: {tls: required}"}, true},
		"connector on a server with none": {[]string{connector, "virtual-server outbound: {tls: none}"}, true},
		"connector by MX": {[]string{"connector out addressSpaces: [gw.example], credentials: $password",
			"virtual-server outbound: {port: 587}"}, true},
		"virtual server":                    {[]string{server + "}"}, true},
		"virtual server with opportunistic": {[]string{server + ", tls: opportunistic}"}, false},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				w := &protectedRelay{world: newWorld(t)}
				for _, setting := range c.settings {
					w.do(setting)
				}
				logins := w.countLogins("gw")
				w.publish()
				w.do("host gw offers an untrusted certificate")
				w.send(usualSender, "pat@gw.example")
				if !c.verifies {
					w.expect(time.Minute, "m1 gw")
					return
				}
				w.expect(3 * time.Hour)
				if n := logins.Load(); n > 0 {
					t.Errorf("the host got the password %d times", n)
				}
				w.do("host gw offers a good certificate")
				w.expect(time.Hour, "m1 gw")
			})
		})
	}
}

// The MX hosts get no password, so they need no more TLS than without the smart host.
func TestTheSmartHostsPasswordDemandsNothingOfMXHosts(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := &protectedRelay{world: newWorld(t)}
		w.do("virtual-server smartHost: 'gw.example:587', outbound: {credentials: $password, directFirst: true}")
		w.do("mx outside")
		w.publish()
		w.do("host gw offers an untrusted certificate")
		w.send(usualSender)
		w.expect(time.Minute, "m1 outside")
		w.do("host outside stops")
		w.send(usualSender)
		w.expect(time.Hour)
		w.do("host gw offers a good certificate")
		w.expect(time.Hour, "m2 gw")
	})
}

// Only a written demand for TLS says that the mail itself is confidential. A password does not.
func TestAPasswordDoesNotGuardAConnectorsDomains(t *testing.T) {
	for _, fields := range []string{"restrictions: {maxMessageSize: 10K}", "disabled: true"} {
		withProtectedRelay(t, fields, func(w *protectedRelay) {
			w.setPartner("credentials: $password, " + fields)
			w.publish()
			w.submit(draft{from: usualSender, to: []string{"a@partner.example"}, large: true})
			w.expect(time.Minute, "m1 provider")
		})
	}
}
