package sickhost

import "github.com/postroad/postroad/test/e2e/harness"

// Hide puts a site behind NAT: it can dial out, and other sites can open connections only to the forwarded ports.
func (s *Sites) Hide(site string, forwarded ...uint16) {
	inward := Near
	inward.NoNewConnections, inward.Forwarded = true, forwarded
	for from := range s.machines {
		if from != site {
			s.Network.OneWay(from, site, inward)
		}
	}
}

// CtlOn runs postroadctl as root on the host of a site, which works even if paris cannot reach that site.
func (s *Sites) CtlOn(site, arguments string) harness.Result {
	s.t.Helper()
	return s.machines[site].Run(s.t, "", "sudo postroadctl --endpoint unix:/run/postroad/admin.sock "+arguments)
}

// Printed returns all that `init` or `join` has printed on the host of a site.
func (s *Sites) Printed(site string) string { return s.services[site].Output() }

// Machine returns the host of a site.
func (s *Sites) Machine(site string) *harness.Machine { return s.machines[site] }
