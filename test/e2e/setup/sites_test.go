//go:build integration

package setup

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

// guide returns the commands of the quick start in docs/cluster.md, with a domain for tests.
func guide(t *testing.T) []string {
	t.Helper()
	_, steps, _ := strings.Cut(harness.ReadFile(t, filepath.Join(harness.Root(t), "docs/cluster.md")), "\n## Quick start: three sites\n")
	steps, _, _ = strings.Cut(steps, "\n## ")
	return regexp.MustCompile(`(?m)^(sudo postroad|postroadctl) .*$`).FindAllString(strings.ReplaceAll(steps, "example.com", "example.test"), -1)
}

// hostsOfGuide names the hosts that the guide sets up, beginning with the first.
func hostsOfGuide() []string {
	return []string{"paris-1", "paris-2", "berlin-1", "berlin-2", "oslo-1", "oslo-2"}
}

// followGuide runs the guide's commands. It returns the line that starts each host, and the processes.
func followGuide(t *testing.T, hosts map[string]*host) (lines map[string]string, running map[string]*process) {
	t.Helper()
	names, first := hostsOfGuide(), hosts["paris-1"]
	lines, running = map[string]string{}, map[string]*process{}
	commands := 0
	for _, line := range guide(t) {
		words := strings.Fields(line)
		switch {
		case line == "sudo postroad join TOKEN": // counted where `node add` prints it
			for _, name := range names[1:] {
				running[name] = hosts[name].start(lines[name])
			}
			for _, p := range running {
				p.says(setUp)
			}
			continue
		case strings.HasPrefix(line, "sudo postroad init"):
			lines[first.Name] = line + " --foreground"
			running[first.Name] = first.start(lines[first.Name]).says(setUp)
		case strings.HasPrefix(line, "postroadctl node add"):
			lines[words[3]] = first.joinLine(line)
			commands++
		case line == "postroadctl doctor": // there is no DNS here
			first.run(line + " --check etcd-down,etcd-member-down,etcd-no-spare-vote,node-silent,cert-wrong-name").OK(t)
		case line == "postroadctl probe":
			first.run(fmt.Sprintf("%s --from %s --to %[2]s --wait 2m", line, strings.Join(names, ","))).OK(t)
		default:
			first.run(line).OK(t)
		}
		commands++
	}
	if len(running) != 6 || commands > 15 {
		t.Errorf("%d hosts took %d commands; want 6 hosts and at most 15", len(running), commands)
	}
	return lines, running
}

// The commands of the guide set up six hosts in three sites, with three members of etcd.
func TestThreeSites(t *testing.T) {
	t.Parallel()
	names := hostsOfGuide()
	hosts := newHosts(t, names...)
	first := hosts["paris-1"]
	lines, running := followGuide(t, hosts)
	voters := func(h *host) {
		t.Helper()
		harness.Eventually(t, time.Minute, func() error {
			if list := h.run("sudo postroadctl node list").Stdout; strings.Count(list, " follower ") != 2 || strings.Count(list, " leader ") != 1 {
				return fmt.Errorf("etcd has not three voting members:\n%s", list)
			}
			return nil
		})
	}
	voters(first)
	for _, name := range names {
		harness.Must(t, first.send(hosts[name], "pat@partner.test", "ada@example.test", "by-"+name+"@partner.test"))
		first.receives("ada@example.test", "by-"+name)
	}

	// A host refuses another host's token, and starts again with its own while the issuer is away.
	oslo := hosts["oslo-1"]
	running[oslo.Name].stop().OK(t)
	oslo.refuses(lines["oslo-2"], "is already the server oslo-1")
	running[first.Name].stop().OK(t)
	oslo.start(lines[oslo.Name]).says("already set up")
	first.start(lines[first.Name]).says("already set up")
	voters(oslo)

	// A member has lost its disk, and comes back by a new token.
	berlin := hosts["berlin-1"]
	running[berlin.Name].stop().OK(t)
	harness.Must(t, os.RemoveAll(berlin.path("/var/lib/postroad-etcd")))
	berlin.start(first.joinLine("postroadctl node add berlin-1 --etcd")).says(setUp)
	voters(first)
}

// joinLine runs `node add`, and returns the line for the new host.
func (h *host) joinLine(add string) string {
	h.t.Helper()
	return "sudo " + strings.TrimSpace(h.run(add).OK(h.t).Stdout) + " --foreground"
}

// A join is checked first, continues after each failure with the same token, and uses the token up.
func TestJoinFails(t *testing.T) {
	t.Parallel()
	hosts := newHosts(t, "mail", "second", "third")
	first, h := hosts["mail"], hosts["second"]
	first.start("sudo postroad init --foreground --domain example.test --hostname mail.example.test").says(setUp)
	line := first.joinLine("postroadctl node add second --etcd")

	h.refuses("sudo postroad join --foreground", "a token is required")
	h.refuses("sudo postroad join --foreground nonsense", "token")
	exim, err := h.Listen(t.Context(), "tcp", "127.0.0.1:25")
	harness.Must(t, err)
	h.refuses(line, "The token was not used")
	harness.Must(t, exim.Close())
	h.failsAtEach(line, "/etc/postroad/setup.json", "/etc/postroad/etcd.key", "/etc/postroad/node.crt", "/etc/postroad/etcd.env", "/etc/postroad/node.yaml")
	p := h.start(line).says(setUp)
	hosts["third"].refuses(line, "refuses")
	p.stop().OK(t)
	h.refuses("sudo postroad init --foreground", "has joined the organisation example as second")
}
