//go:build integration

package console

import (
	"fmt"
	"html"
	"io"
	"maps"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

// BenchmarkPages follows the console's links in a large organisation, and prints the fastest and the slowest
// of five loads of each kind of page.
func BenchmarkPages(b *testing.B) {
	load := pageLoader(b, largeOrganization(b, 100_000, 5000))
	links := regexp.MustCompile(`href="(/[^"#]*)`)
	for b.Loop() {
		first := []string{"/", "/find?q=scan@mfp3.local", "/find?q=scanner-4711", "/find?q=127.1.3.0/24", "/configuration?kind=Recipient&q=person-4711"}
		seen := map[string]bool{}
		for i, todo := 0, first; len(todo) > 0; i, todo = i+1, todo[1:] {
			kind := kindOfPage(b, todo[0])
			if seen[kind] && i >= len(first) || strings.HasPrefix(kind, "/assets/") {
				continue
			}
			seen[kind] = true
			var times []time.Duration
			var page string
			for range 5 {
				start := time.Now()
				page = load(todo[0])
				times = append(times, time.Since(start))
			}
			fmt.Printf("%5d to %5d ms %5d KiB  %s\n", slices.Min(times).Milliseconds(), slices.Max(times).Milliseconds(), len(page)>>10, todo[0])
			for _, m := range links.FindAllStringSubmatch(page, -1) {
				todo = append(todo, html.UnescapeString(m[1]))
			}
		}
	}
}

// BenchmarkPeoplePages loads the pages for people on one node, beside a search of the page Configuration for comparison.
// It reports the node's CPU time too, which other work on the machine hardly changes.
func BenchmarkPeoplePages(b *testing.B) {
	c := manyPeople(b, 100_000, 10_000, 1000)
	measurePages(b, c, []string{
		"/configuration?q=person-99999", "/people", "/people?page=2000", "/people?q=person-99999", "/people/person?name=person-4711",
		"/groups", "/groups/group?name=team-7", "/groups/group?name=everyone", "/groups/group?name=everyone&q=person-99999",
		"/domains/domain?name=example.test", "/names?of=recipients&q=p", "/names?of=accounts&q=person-99999", "/names?of=groups&q=te", "/tasks/group",
	})
}

// BenchmarkSearchForAPart begins with a whole address for comparison. Its other texts fit one person, everybody, one device and nothing.
func BenchmarkSearchForAPart(b *testing.B) {
	c := manyPeople(b, 100_000, 0, 1000)
	var devices []string
	for i := range 5000 {
		devices = append(devices, fmt.Sprintf("{kind: Device, name: hall-hp-m%d, spec: {addresses: [127.1.%d.%d]}}", i, i/250, 1+i%250))
	}
	c.Apply(strings.Join(devices, "\n---\n"), "--timeout", "5m").OK(b)
	harness.Eventually(b, 5*time.Minute, func() error { return scan(c.Node("mail").SMTP, "127.1.1.230", "one@scan", "person-99999@example.test") })
	harness.Shows(b, 5*time.Minute, c.Prints("track", "find", "hp-m479"), "person-99999@example.test")
	measurePages(b, c, []string{"/find?q=person-99999@example.test", "/find?q=No99999", "/find?q=person", "/find?q=hp-m479", "/find?q=127.1.1.", "/find?q=nobody"})
}

func measurePages(b *testing.B, c *harness.Cluster, paths []string) {
	load := pageLoader(b, c)
	for _, path := range paths {
		b.Run(path[1:], func(b *testing.B) {
			before := cpuTime(b, c.Node("mail").PID)
			for b.Loop() {
				load(path)
			}
			b.ReportMetric(float64((cpuTime(b, c.Node("mail").PID)-before).Milliseconds())/float64(b.N), "cpu-ms/op")
		})
	}
}

// manyPeople is one server whose people are each in a small group and in the group everyone.
func manyPeople(b *testing.B, people, accounts, groups int) *harness.Cluster {
	c := harness.Up(b, fmt.Sprintf(oneServer, harness.StartOutside(b).Host), "--console", "mail")
	var objects strings.Builder
	teams := make([][]string, groups)
	for i := range people {
		name := fmt.Sprint("person-", i)
		teams[i%groups] = append(teams[i%groups], name)
		fmt.Fprintf(&objects, "kind: Recipient\nname: %s\nspec: {displayName: Person No%d, addresses: [%[1]s@example.test], mailbox: {homeServer: mail}}\n---\n", name, i)
		if (i+1)%10_000 == 0 {
			c.Apply(objects.String(), "--timeout", "5m").OK(b)
			objects.Reset()
		}
	}
	for i := range accounts {
		fmt.Fprintf(&objects, "kind: Account\nname: person-%d\nspec: {dovecot: true}\n---\n", i)
		if (i+1)%2500 == 0 { // Accounts must fit into one transaction of etcd.
			c.Apply(objects.String(), "--timeout", "5m").OK(b)
			objects.Reset()
		}
	}
	for i, members := range teams {
		fmt.Fprintf(&objects, "kind: Recipient\nname: team-%d\nspec: {addresses: [team-%[1]d@example.test], group: {members: [%s]}}\n---\n", i, strings.Join(members, ", "))
	}
	c.Apply(objects.String()+"kind: Recipient\nname: everyone\nspec: {addresses: [everyone@example.test], group: {filter: type = mailbox}}", "--timeout", "5m").OK(b)
	return c
}

// cpuTime is the time that a process has spent in user and in kernel mode. Linux counts it in hundredths of a second.
func cpuTime(b *testing.B, pid int) time.Duration {
	_, rest, _ := strings.Cut(harness.ReadFile(b, fmt.Sprintf("/proc/%d/stat", pid)), ") ")
	var user, kernel time.Duration
	_, err := fmt.Sscan(strings.Join(strings.Fields(rest)[11:13], " "), &user, &kernel)
	harness.Must(b, err)
	return (user + kernel) * 10 * time.Millisecond
}

// kindOfPage is the same for links that differ only in the message, node or value that they name.
func kindOfPage(b *testing.B, link string) string {
	u, err := url.Parse(link)
	harness.Must(b, err)
	query := u.Query()
	path := regexp.MustCompile(`^(/find|/nodes|/configuration/history)/[^/]+`).ReplaceAllString(u.Path, "$1/*")
	return fmt.Sprint(path, slices.Sorted(maps.Keys(query)), query["kind"], query["list"])
}

// largeOrganization is the demo with further mailboxes, and with devices that have each sent mail.
func largeOrganization(b *testing.B, recipients, devices int) *harness.Cluster {
	c := harness.Up(b, harness.Demo(b), "--console", consoleNode)
	relay := relayPort(b, c, "oslo-1")
	address := func(i int) string { return fmt.Sprintf("127.1.%d.%d", i/250, 1+i%250) }
	var objects strings.Builder
	for i := range recipients {
		fmt.Fprintf(&objects, "kind: Recipient\nname: person-%d\nspec: {addresses: [person-%[1]d@example.test], mailbox: {homeServer: oslo-1}}\n---\n", i)
		if (i+1)%10_000 == 0 {
			c.Apply(objects.String(), "--timeout", "5m").OK(b)
			objects.Reset()
		}
	}
	for i := range devices {
		fmt.Fprintf(&objects, "kind: Device\nname: scanner-%d\nspec: {addresses: [%s], owner: Facilities}\n---\n", i, address(i))
	}
	c.Apply(objects.String()+"kind: MailRule\nname: scans\nspec: {match: sender = scan@mfp3.local, action: discard}", "--timeout", "5m").OK(b)
	for i := range devices {
		harness.Eventually(b, time.Minute, func() error { return scan(relay, address(i), fmt.Sprint(i, "@scan"), "antoine@example.test") })
	}
	return c
}

// pageLoader signs in as an administrator, and returns a function that loads a page without a browser.
func pageLoader(b *testing.B, c *harness.Cluster) func(path string) string {
	jar, _ := cookiejar.New(nil) // It fails only for options.
	browser := &http.Client{Jar: jar}
	read := func(r *http.Response, err error) string {
		harness.Must(b, err)
		defer r.Body.Close()
		body, err := io.ReadAll(r.Body)
		harness.Must(b, err)
		if r.StatusCode != http.StatusOK && r.Request.URL.Path != "/configuration/delete" { // that page refuses what is still in use
			b.Errorf("%s: %s", r.Request.URL, r.Status)
		}
		return string(body)
	}
	link, err := url.Parse(strings.TrimSpace(c.Ctl("console").OK(b).Stdout))
	harness.Must(b, err)
	read(browser.PostForm(link.String(), nil))
	return func(path string) string { return read(browser.Get(link.Scheme + "://" + link.Host + path)) }
}
