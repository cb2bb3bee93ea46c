//go:build integration

package printers

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

// join follows a section of cluster.md, whose lines for the first relay come before those for the new host.
func (s *site) join(t *testing.T, newcomer *machine, step section) {
	var printed string
	for _, line := range step.commands {
		switch {
		case strings.HasPrefix(line, "postroadctl "):
			r := s.run(t, line).OK(t)
			printed += r.Stdout
			if copyLine.MatchString(r.Stderr) {
				s.pasteCopyLine(t, r.Stderr, newcomer).OK(t)
			}
		case line == "postroad join TOKEN":
			newcomer.start(t, regexp.MustCompile(`postroad join \S+`).FindString(printed))
		default:
			newcomer.run(t, line).OK(t)
		}
	}
}

func TestRelayGrows(t *testing.T) {
	t.Parallel()
	guide := readGuide(t, "cluster.md")
	s := newSite(t)
	second := s.install(t, "relay2.example.com")
	second.giveGroup(t, postroad)
	lyon := s.install(t, "lyon.example.com")
	google := gmail().serve(t, s)
	s.network.Start()
	s.write(t, "/provider.secret", google.secret+"\n")
	s.start(t, quickStart(t))
	const connector = "postroadctl get SMTPConnector internet -o yaml"
	before := s.run(t, connector).OK(t).Stdout

	t.Log("the second relay sends by itself")
	s.join(t, second, guide["Add a second relay"])
	second.run(t, scan(t, "second@partner.example")).OK(t)
	_, content := google.takes(t, "second@partner.example")
	harness.Has(t, content, "by relay2.example.com", "!by relay.example.com")
	harness.Shows(t, time.Minute, s.prints(t, "postroadctl doctor"), "Checked 2 nodes:", "ca-key-on-host", "!console-sign-in")
	harness.Shows(t, time.Minute, s.prints(t, "postroadctl status"), "Nothing is broken, but there is standing advice", "etcd-no-spare-vote")

	t.Log("the second site sends through the first")
	s.join(t, lyon, guide["Add a site"])
	lyon.run(t, scan(t, "lyon@partner.example")).OK(t)
	_, content = google.takes(t, "lyon@partner.example")
	harness.Has(t, content, "by lyon.example.com", "by relay")
	harness.Has(t, s.run(t, explain("10.2.0.40")+" --from lyon").OK(t).Stdout, "!5.7.1")
	for _, line := range guide["Check the cluster"].commands {
		harness.Eventually(t, time.Minute, func() error { return s.run(t, line).Err() })
	}
	if after := s.run(t, connector).OK(t).Stdout; after != before {
		t.Errorf("the connector has changed to\n%s\nfrom\n%s", after, before)
	}

	t.Log("mail flows while the first relay is down")
	s.stop()
	lyon.run(t, scan(t, "alone@partner.example")).OK(t)
	_, content = google.takes(t, "alone@partner.example")
	harness.Has(t, content, "by lyon.example.com", "by relay2.example.com")
}
