package sickhost

import (
	"cmp"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
	"github.com/postroad/postroad/test/e2e/wan"
)

// Near is a path with a round trip of 30 ms.
var Near = wan.Path{Delay: 15 * time.Millisecond}

// Link is a pair of routing group connectors between two sites.
type Link struct {
	From, To string
	Cost     int
}

// Plan describes an organisation with one relay in each site. The connector "internet" leads from paris to the usual smart host.
// The dearer connector "spare" leads from berlin to the spare one, and is the only way to the domain branch.test.
type Plan struct {
	// Name tells the logs of several organisations in one test apart.
	Name string
	// Links has only paris and berlin by default. The first site of a link is paris, or stands in an earlier link.
	Links []Link
	// Previous names a site, other than paris, whose relay runs the previous release.
	Previous string
	// Hidden names a site that joins from behind NAT. See [Sites.Hide]. NewSites then does not wait for the nodes to agree.
	Hidden string
}

// Triangle adds a dearer way between paris and berlin, which leads through oslo.
var Triangle = []Link{{"paris", "berlin", 10}, {"paris", "oslo", 10}, {"oslo", "berlin", 10}}

// Sites is an organisation that `postroad init` and `postroad join` have made, with default timers. All its paths begin as [Near].
type Sites struct {
	// Network knows the smart hosts as the sites "usual" and "spare".
	Network *wan.Network
	// Usual and Spare need no time for a message.
	Usual, Spare *Host

	t        testing.TB
	plan     Plan
	machines map[string]*harness.Machine // The key is the site.
	services map[string]*harness.Process
}

// NewSites starts an organisation, and waits until its nodes agree. With the flag -artifacts, their logs outlast the test.
func NewSites(t testing.TB, plan Plan) *Sites {
	t.Helper()
	if plan.Links == nil {
		plan.Links = Triangle[:1]
	}
	s := &Sites{Network: wan.New(t), t: t, plan: plan, machines: map[string]*harness.Machine{}, services: map[string]*harness.Process{}}
	names := []string{"usual-1", "spare-1", "paris-1"}
	var joining []Link
	for _, l := range plan.Links {
		if !slices.Contains(names, l.To+"-1") {
			names, joining = append(names, l.To+"-1"), append(joining, l)
		}
	}
	for _, m := range harness.Machines(t, s.Network, names...) {
		s.machines[m.Site] = m
	}
	s.SetPaths(Near)
	if plan.Hidden != "" {
		s.Hide(plan.Hidden)
	}
	s.Usual, s.Spare = s.serve("usual"), s.serve("spare")
	s.start("paris", fmt.Sprintf("postroad init --type relay --domain example.test --hostname paris-1.example.test --group paris "+
		"--smart-host [%s] --relay-networks 127.0.0.1", s.machines["usual"].Addr))
	for _, l := range joining {
		s.start(l.To, s.Ctl("paris", fmt.Sprintf("node add %s-1 --group %[1]s --connect %s", l.To, l.From)).OK(t).Stdout)
	}
	objects := fmt.Sprintf(`{kind: SMTPConnector, name: spare, spec: {routingGroup: berlin, smartHosts: ["[%s]"],
  addressSpaces: ["SMTP:*;90", "SMTP:branch.test"]}}`, s.machines["spare"].Addr)
	for _, l := range plan.Links {
		const connector = "\n---\n{kind: RoutingGroupConnector, name: %s-%s, spec: {sourceGroup: %[1]s, targetGroup: %[2]s, cost: %d}}"
		objects += fmt.Sprintf(connector, l.From, l.To, l.Cost) + fmt.Sprintf(connector, l.To, l.From, l.Cost)
	}
	s.machines["paris"].Run(t, objects, "postroadctl apply -f -").OK(t)
	if plan.Hidden == "" {
		s.Settle()
	}
	return s
}

func (s *Sites) serve(site string) *Host {
	s.t.Helper()
	h, m := newWithTLS(s.t), s.machines[site]
	h.Change(func(b *Behaviour) { b.PerMessage = 0 })
	port, err := m.Listen(s.t.Context(), "tcp", m.Addr.String()+":25")
	harness.Must(s.t, err)
	h.Serve(port)
	return h
}

func (s *Sites) start(site, line string) {
	s.t.Helper()
	m := s.machines[site]
	if site == s.plan.Previous {
		m.Install(s.t, "/usr/bin/postroad", harness.Previous(s.t, "postroad"))
	}
	log := filepath.Join(s.t.ArtifactDir(), cmp.Or(s.plan.Name, "node")+"-"+site+".log")
	service := harness.StartOn(s.t, m.Host, log, m.Command("sudo "+line+" --foreground"))
	s.t.Cleanup(func() {
		s.SetPaths(wan.Path{}) // Otherwise the node would wait for the transfers that are under way.
		s.Usual.Stop()
		s.Spare.Stop()
		service.Stop()
	})
	service.Await(4*time.Minute, func() error { return harness.Matches(service.Output(), `host is (already )?set up`) })
	s.services[site] = service
}

// Names lists the sites that have a relay.
func (s *Sites) Names() []string { return slices.Sorted(maps.Keys(s.services)) }

// Address returns the address of a site's host.
func (s *Sites) Address(site string) string { return s.machines[site].Addr.String() }

// SetPaths says how packets fare between any two hosts.
func (s *Sites) SetPaths(p wan.Path) {
	for from := range s.machines {
		for to := range s.machines {
			s.Network.OneWay(from, to, p)
		}
	}
}

// Settle waits until all nodes use the newest configuration and agree on link state.
func (s *Sites) Settle() {
	s.t.Helper()
	sockets := map[string]string{}
	for site := range s.services {
		sockets[site+"-1"] = s.machines[site].Path("/run/postroad/admin.sock")
	}
	harness.Eventually(s.t, 2*time.Minute, func() error { return harness.Settled(sockets) })
}

// Ctl runs postroadctl with these arguments as the administrator, and lets it ask the node of a site.
func (s *Sites) Ctl(site, arguments string) harness.Result {
	s.t.Helper()
	return s.machines["paris"].Run(s.t, "", fmt.Sprintf("postroadctl --endpoint %s-1.example.test:6910 %s", site, arguments))
}

// Send hands the relay of a site a message of about so many octets, and returns the time of the relay's 250.
// The message's name is the local part of its recipient.
func (s *Sites) Send(site, to string, octets int) time.Time {
	s.t.Helper()
	return send(s.t, s.machines[site], to, octets)
}

// Arrivals has the times at which either smart host kept each name's message, in their order.
func (s *Sites) Arrivals() map[string][]time.Time {
	all := s.Usual.Record().Arrivals
	for name, times := range s.Spare.Record().Arrivals {
		all[name] = slices.SortedFunc(slices.Values(append(all[name], times...)), time.Time.Compare)
	}
	return all
}

// Logged returns the lines in the logs of all nodes that contain a text.
func (s *Sites) Logged(text string) (lines []string) {
	for _, site := range s.Names() {
		for _, line := range harness.With(strings.Split(s.services[site].Output(), "\n"), text) {
			lines = append(lines, site+": "+line)
		}
	}
	return lines
}
