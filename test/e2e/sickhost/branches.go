package sickhost

import (
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
	"github.com/postroad/postroad/test/e2e/wan"
)

// BranchPlan is a site of one host, which joins the head office in paris.
type BranchPlan struct {
	Site string
	// Member gives the host a member of etcd.
	Member bool
}

// Branches is an organisation whose hosts were set up over the lines that they go on to use, with default timers.
type Branches struct {
	Network *wan.Network
	// Machines has the host of each site, paris included.
	Machines map[string]*harness.Machine

	t        testing.TB
	services map[string]*harness.Process
}

// NewBranches runs `postroad init` in paris and `postroad join` in each branch, with the same line between any two sites.
// It waits until the nodes agree.
func NewBranches(t testing.TB, line wan.Path, branches ...BranchPlan) *Branches {
	t.Helper()
	b := &Branches{Network: wan.New(t), Machines: map[string]*harness.Machine{}, t: t, services: map[string]*harness.Process{}}
	names := []string{"paris-1"}
	for _, branch := range branches {
		names = append(names, branch.Site+"-1")
	}
	for _, m := range harness.Machines(t, b.Network, names...) {
		b.Machines[m.Site] = m
	}
	b.SetLines(line)
	port, err := b.Machines["paris"].Listen(t.Context(), "tcp", "127.0.0.1:2525")
	harness.Must(t, err)
	newWithTLS(t).Serve(port)
	b.start("paris", "postroad init --type relay --domain example.test --hostname paris-1.example.test --group paris "+
		"--smart-host [127.0.0.1]:2525 --relay-networks 127.0.0.1")
	for _, branch := range branches {
		add := fmt.Sprintf("node add %s-1 --group %[1]s --connect paris", branch.Site)
		if branch.Member {
			add += " --etcd"
		}
		b.start(branch.Site, b.Ctl("paris", add).OK(t).Stdout)
	}
	b.Settle()
	return b
}

func (b *Branches) start(site, line string) {
	b.t.Helper()
	m := b.Machines[site]
	service := harness.StartOn(b.t, m.Host, filepath.Join(b.t.ArtifactDir(), site+".log"), m.Command("sudo "+line+" --foreground"))
	b.t.Cleanup(func() {
		b.SetLines(wan.Path{}) // The hosts stop sooner.
		service.Stop()
	})
	service.Await(4*time.Minute, func() error { return harness.Matches(service.Output(), `host is (already )?set up`) })
	b.services[site] = service
}

// SetLines says how packets fare between any two sites.
func (b *Branches) SetLines(p wan.Path) {
	for from := range b.Machines {
		for to := range b.Machines {
			if from != to {
				b.Network.OneWay(from, to, p)
			}
		}
	}
}

// Settle waits until all nodes use the newest configuration and agree on link state.
func (b *Branches) Settle() {
	b.t.Helper()
	sockets := map[string]string{}
	for _, m := range b.Machines {
		sockets[m.Name] = m.Path("/run/postroad/admin.sock")
	}
	harness.Eventually(b.t, 2*time.Minute, func() error { return harness.Settled(sockets) })
}

// Ctl runs postroadctl with these arguments as the administrator in paris, and lets it ask the node of a site.
func (b *Branches) Ctl(site, arguments string) harness.Result {
	b.t.Helper()
	return b.Machines["paris"].Run(b.t, "", fmt.Sprintf("postroadctl --endpoint %s-1.example.test:6910 %s", site, arguments))
}

// Output returns what the processes of a site have printed and logged.
func (b *Branches) Output(site string) string { return b.services[site].Output() }

// Octets counts what a site has sent and received on a TCP port, in IP packets.
func (b *Branches) Octets(site string, port uint16) (sum int64) {
	for other, m := range b.Machines {
		if other != site {
			sum += b.Network.Octets(site+"-1", m.Name, port) + b.Network.Octets(m.Name, site+"-1", port)
		}
	}
	return sum
}

// AllOctets counts all that a site has sent and received, in IP packets.
func (b *Branches) AllOctets(site string) (sum int64) {
	for other := range b.Machines {
		if other != site {
			sum += b.Network.Traffic(site, other).Octets + b.Network.Traffic(other, site).Octets
		}
	}
	return sum
}
