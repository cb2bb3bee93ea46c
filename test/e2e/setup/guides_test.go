//go:build integration

package setup

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

// One organisation takes the examples of the guides that continue the Internet guide, each on top of those before it.
// No change is refused, no new object replaces another, and no object counts as one from a file.
func TestChangesOfTheGuides(t *testing.T) {
	t.Parallel()
	o := newOffice(t)
	o.start("sudo postroad init --foreground --domain example.com --admin ada --hostname " + officeHostname).says(setUp)
	for _, part := range []string{"internet-mail", "configuration#Change a field", "configuration#Add or delete an object", "recipients", "smtp-auth", "tls",
		"virtual-servers", "refusing", "scanners", "programs", "providers#Sending limits", "dkim", "rules", "queues", "tracking",
		"monitoring#Test mail flow with probes", "second-copy#Choose a mode"} {
		page, heading, oneSection := strings.Cut(part, "#")
		recipes := slices.DeleteFunc(recipesOf(t, page), func(r recipe) bool { return !r.isFollowedOn(internetHost) || oneSection && r.heading != heading })
		if len(recipes) == 0 {
			t.Errorf("%s has no example that this test understands", part)
		}
		for _, r := range recipes {
			o.follow(r)
		}
	}
}

// otherSetups are the pages whose examples do not continue the quick start. A new page is followed unless it is listed here.
func otherSetups() map[string]string {
	return map[string]string{
		"internet-mail":      "sets up an Internet host",
		"containers":         "sets up a container",
		"kubernetes":         "installs the chart",
		"tour":               "runs the demo",
		"install":            "sets up hosts by hand, or with Ansible as in TestPlaybookOfTheManual",
		"cluster":            "needs further hosts, which TestThreeSites and the package printers have",
		"backup":             "begins with a lost host or a lost configuration",
		"move-from-postfix":  "replaces the whole configuration with a converted one",
		"move-from-exchange": "replaces the whole configuration with a converted one",
	}
}

// guidesOfARelay lists the pages that the administrator of the quick start's relay may follow.
func guidesOfARelay(t *testing.T) (pages []string) {
	files, err := filepath.Glob(filepath.Join(harness.Root(t), "docs", "*.md"))
	harness.Must(t, err)
	for _, file := range files {
		if page := strings.TrimSuffix(filepath.Base(file), ".md"); otherSetups()[page] == "" {
			pages = append(pages, page)
		}
	}
	return pages
}

// Each guide begins with a new relay of the quick start. After each of its recipes, the printers' mail reaches the smart host.
func TestChangesOfTheGuidesOnARelay(t *testing.T) {
	t.Parallel()
	for _, page := range guidesOfARelay(t) {
		relays := map[string][]recipe{}
		for _, r := range recipesOf(t, page) {
			name := page
			if r.alone {
				name += "#" + r.heading
			}
			if r.isFollowedOn(relayHost) {
				relays[name] = append(relays[name], r)
			}
		}
		for name, recipes := range relays {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				o := newRelay(t)
				o.printersSend("the quick start")
				for _, r := range recipes {
					o.hasPrinterAmongClients(r)
					o.follow(r)
					o.printersSend(r.String())
				}
			})
		}
	}
}

// A virtual server inherits nothing, so the review must say which printers a new one would refuse.
func TestReviewNamesThePrintersThatANewVirtualServerRefuses(t *testing.T) {
	t.Parallel()
	o := newRelay(t)
	o.printersSend("the quick start")
	review := func(settings string) func() string {
		o.write("/new.yaml", "{kind: VirtualServer, name: old, spec: {routingGroup: office, preset: relay, clients: [10.1.0.40], "+settings+"}}")
		return func() string {
			r := o.run("sudo postroadctl apply --dry-run -f /new.yaml").OK(t)
			return harness.OneLine(r.Stdout + r.Stderr)
		}
	}
	const refuses = "this change refuses 1 recent client: 10.1.0.40, with "
	harness.Shows(t, time.Minute, review("completeAddresses: true"), refuses+"554 5.6.0")
	harness.Has(t, review("protocol: {lineEnds: repair}")(), refuses+"501")
	harness.Has(t, review("completeAddresses: true, protocol: {lineEnds: repair}")(), "!recent client")
}

// A relay has only some of the objects that init can make, so the names are also compared with all of them.
func TestNoExampleHasTheNameOfAnObjectOfInit(t *testing.T) {
	object := regexp.MustCompile(`kind: (\w+),?\s+name: ([^,\n]+)`)
	template := strings.NewReplacer("{{name .Admin}}", "ada", "{{name .Group}}", "office", "{{name .Organization}}", "example").
		Replace(harness.ReadFile(t, filepath.Join(harness.Root(t), "cmd/postroad/setup/organization.yaml.tmpl")))
	ofInit := []string{"Account/ada", "Channel/slack", "Channel/teams", "Channel/ntfy", "Channel/webhook", "Channel/mail", "Channel/heartbeat"}
	for _, m := range object.FindAllStringSubmatch(template, -1) {
		ofInit = append(ofInit, m[1]+"/"+m[2])
	}
	harness.Has(t, strings.Join(ofInit, " "), "MailRule/one-sender", "Recipient/ada", "VirtualServer/mx")
	for _, page := range append(guidesOfARelay(t), "internet-mail", "cluster") {
		for _, r := range recipesOf(t, page) {
			for _, m := range object.FindAllStringSubmatch(r.text, -1) {
				if (r.skip == "" || r.onlyOn != "") && slices.Contains(ofInit, m[1]+"/"+m[2]) {
					t.Errorf("%s would replace %s/%s of init", r, m[1], m[2])
				}
			}
		}
	}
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
