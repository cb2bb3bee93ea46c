//go:build integration

package setup

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
)

// guideStep is a command `postroadctl edit` in the text of a guide, a heading, or a block of YAML or shell commands.
var guideStep = regexp.MustCompile("`(postroadctl edit [^`]+)`|(?m:^#+ )|(?ms:^( *)```(yaml|sh)\n(.*?)^ *```)")

// One organisation takes the examples of the guides that continue the Internet guide, each on top of those before it.
// No change is refused, no new object replaces another, and no object counts as one from a file.
func TestChangesOfTheGuides(t *testing.T) {
	t.Parallel()
	h := newHosts(t, "mail")["mail"]
	h.start("sudo postroad init --foreground --domain example.com --hostname mail.example.test --admin ada").says(setUp)
	h.env = []string{harness.Editor}
	h.write("/run/secrets/scanner", "q7Zr+Lw0/xUe5tKp2Nbd\n")
	for _, page := range []string{"internet-mail", "configuration", "recipients", "smtp-auth", "tls", "virtual-servers", "refusing", "scanners", "programs",
		"providers#Sending limits", "dkim", "rules", "queues", "tracking", "monitoring#Test mail flow with probes", "second-copy#Turn it on"} {
		if h.follow(page) == 0 {
			t.Errorf("%s has no example that this test understands", page)
		}
	}
}

// follow makes the changes that a page shows, and counts them. Lines of a spec belong to the last `edit` of their section.
func (h *host) follow(page string) (changes int) {
	var edit string
	page, heading, oneSection := strings.Cut(page, "#")
	text := harness.ReadFile(h.t, filepath.Join(harness.Root(h.t), "docs", page+".md"))
	if oneSection {
		_, text, _ = strings.Cut(text, "\n## "+heading+"\n")
		text, _, _ = strings.Cut(text, "\n## ")
	}
	for _, m := range guideStep.FindAllStringSubmatch(text, -1) {
		block := strings.ReplaceAll("\n"+m[4], "\n"+m[2], "\n")[1:]
		var line, want string
		harness.InstallEditor(h.t, h.root, block)
		switch {
		case block == "":
			edit = m[1]
			continue
		case m[3] == "sh" && strings.Contains(block, "apply -f - <<"):
			h.write("/step", "PATH=/usr/bin\nopenssl() { echo q7Zr+Lw0/xUe5tKp2Nbd; }\n"+block)
			line, want = "sh -e /step", "created"
		case m[3] == "sh" && strings.HasPrefix(block, "postroadctl patch "):
			if strings.Contains(block, "acme") {
				block = strings.ReplaceAll(block, " patch ", " patch --dry-run ") // the node must not call a public authority
			}
			h.write("/step", "PATH=/usr/bin\n"+block)
			line, want = "sh -e /step", "changed"
		case strings.HasPrefix(block, "kind:"):
			h.write("/step", "/usr/bin/postroadctl apply -f - <<'EOF'\n"+block+"EOF\n")
			line, want = "sh -e /step", "created"
		case m[3] == "yaml" && strings.HasPrefix(block, "  ") && edit != "":
			line = edit
			want = "changed"
		default:
			continue
		}
		r := h.run(line)
		replaced := want == "created" && strings.Contains(r.Stdout, " changed\n")
		if r.Says(0, want) != nil || replaced || strings.Contains(r.Stderr, "from the file") {
			h.t.Errorf("%s: %s\n%s\n%s%s", page, line, block, r.Stdout, r.Stderr)
		}
		changes++
	}
	return changes
}

// The converted file of docs/move-from-postfix.md replaces the objects of init, and a later edit finds no file behind them.
func TestConvertedFileIsNotNeededAgain(t *testing.T) {
	t.Parallel()
	h := newHosts(t, "relay")["relay"]
	h.start("sudo postroad init --foreground --type relay --domain corp.example --hostname relay.example.test --smart-host 127.0.0.1:2525").says(setUp)
	h.env = []string{harness.Editor, "PATH=/usr/bin"}
	h.write("/old/main.cf", "myhostname = old.corp.example\nmydestination =\nmynetworks = 10.1.0.0/16\nrelayhost = [127.0.0.1]:2526\n")
	h.write("/old/master.cf", "smtp inet n - y - - smtpd\nsmtp unix - - y - - smtp\n")
	harness.Ctl(t, "", "convert", "collect-postfix", "--from", h.path("/old"), h.path("/old.tar.gz")).OK(t)
	page := harness.ReadFile(t, filepath.Join(harness.Root(t), "docs/move-from-postfix.md"))
	steps := regexp.MustCompile(`(?m)^sudo postroadctl (convert|apply) .*\n`).FindAllString(page, -1)
	h.write("/step", strings.ReplaceAll(strings.Join(steps, ""), "sudo ", ""))
	harness.InstallEditor(t, h.root, "  greeting: Later\n")
	harness.Has(t, h.run("sudo sh -e /step").OK(t).Stdout, "VirtualServer/mx changed")
	r := h.run("sudo postroadctl edit VirtualServer mx").OK(t)
	harness.Has(t, r.Stdout+r.Stderr, "10.1.0.0/16", "Later", "!relay.yaml", "!from the file")
}
