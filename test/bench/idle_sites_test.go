//go:build integration

package bench

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"text/tabwriter"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
	"github.com/postroad/postroad/test/e2e/sickhost"
	"github.com/postroad/postroad/test/e2e/wan"
)

var idleSitesFor = flag.Duration("idle-sites", 2*time.Minute, "how long BenchmarkIdleSites counts")

// idleSitesSettle is enough for the nodes to choose the sender of notices, and for its first run of all checks.
const idleSitesSettle = time.Minute

// These are the megabytes that an idle site may use in a day, without and with a member of etcd.
const mostIdle, mostIdleWithMember = 50, 800

// BenchmarkIdleSites counts the octets on the line of each site while no mail comes, in both directions.
// The sites paris, berlin and oslo have a member of etcd, and lyon has none. With a Channel, one node also watches the others for notices.
func BenchmarkIdleSites(b *testing.B) {
	b.Run("Current", func(b *testing.B) { idleSites(b, false) })
	b.Run("Notices", func(b *testing.B) { idleSites(b, true) })
	b.Run("Forwarded", func(b *testing.B) { idleSites(b, true, 25, 691) })
	b.Run("Previous", func(b *testing.B) { harness.WithPrevious(b, func() { idleSites(b, false) }) })
}

// idleSites prints the megabytes that each site would use in a day. If ports are given, firewalls allow lyon only those.
func idleSites(b *testing.B, notices bool, ports ...uint16) {
	line := wan.Path{Delay: 40 * time.Millisecond, Rate: 2 * wan.Mbit}
	org := sickhost.NewBranches(b, line,
		sickhost.BranchPlan{Site: "berlin", Member: true}, sickhost.BranchPlan{Site: "oslo", Member: true}, sickhost.BranchPlan{Site: "lyon"})
	if notices {
		org.Machines["paris"].Run(b, "{kind: Channel, name: oncall, spec: {type: mail, to: [oncall@elsewhere.test]}}", "postroadctl apply -f -").OK(b)
	}
	line.Only = ports
	for _, site := range []string{"paris", "berlin", "oslo"} {
		org.Network.Between("lyon", site, line)
	}
	// Set-up has opened connections between all nodes, which would end by themselves only after half an hour.
	for _, from := range org.Machines {
		for _, to := range org.Machines {
			if from.Name < to.Name {
				from.Reset(b, to.Host)
			}
		}
	}
	time.Sleep(idleSitesSettle)
	for b.Loop() {
		before, began := octetsBySite(org), time.Now()
		time.Sleep(*idleSitesFor)
		after, days := octetsBySite(org), time.Since(began).Hours()/24
		members := org.Ctl("paris", "node list").OK(b).Stdout
		table := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
		fmt.Fprintln(table, "MB a day\tetcd\tsends notices\twanted\tall\tmail\tlink state\tetcd's clients\tetcd's peers\tadmin API")
		for _, site := range slices.Sorted(maps.Keys(after)) {
			role, most := "none", mostIdle
			if found := regexp.MustCompile(`(?m)^` + site + `-1 .*\b(leader|follower)\b`).FindStringSubmatch(members); found != nil {
				role, most = found[1], mostIdleWithMember
			}
			log := org.Output(site)
			sends := strings.Count(log, "notice_sender_began") > strings.Count(log, "notice_sender_ended")
			fmt.Fprintf(table, "%s\t%s\t%v\t%d", site, role, sends, most)
			for i := range after[site] {
				fmt.Fprintf(table, "\t%.1f", float64(after[site][i]-before[site][i])/1e6/days)
			}
			fmt.Fprintln(table)
			b.ReportMetric(float64(after[site][0]-before[site][0])/1e6/days, site+"-MB/day")
		}
		harness.Must(b, table.Flush())
	}
}

// octetsBySite has the sum of each site first, and then the share of each port.
func octetsBySite(org *sickhost.Branches) map[string][]int64 {
	counts := map[string][]int64{}
	for site := range org.Machines {
		counts[site] = []int64{org.AllOctets(site)}
		for _, port := range []uint16{25, 691, 2379, 2380, 6910} {
			counts[site] = append(counts[site], org.Octets(site, port))
		}
	}
	return counts
}
