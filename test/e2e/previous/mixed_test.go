//go:build integration

package previous

import (
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
)

// pair is a mixed organisation, seen from one of the two nodes in paris. That node is here, and the node there runs the other release.
type pair struct {
	*organization
	here, there *host
	// far is the only host in berlin. It runs another release than the member of etcd.
	far *host
}

// cases is the place for all that must work while releases are mixed. Each case runs four times: with each release as
// here, and with each release as the only member of etcd. A case that the previous release cannot serve looks at here.release.
// The cases share their organisation, so each leaves no mail waiting, and names its objects and messages with [pair.name].
var cases = []struct {
	name string
	run  func(t *testing.T, p pair)
}{
	{"relay", relay},
	{"second-copies", secondCopies},
	{"link-state", linkState},
	{"search-by-tls", searchByTLS},
	{"postroadctl", otherPostroadctl},
	{"api-keys", apiKeys},
	{"metadata", metadata},
	{"helpdesk", helpdesk},
	{"addressee", addressee},
	{"high-volume-email", highVolumeEmail},
	{"vocabulary", previousVocabulary},
	{"outdated-member", outdatedMember},
	{"backup-and-restore", backupAndRestore},
	{"newer-setting", newerSetting},
	{"newest-settings", newestSettings},
	{"essential-server", essentialServer},
	{"connector-test", connectorTest},
	{"renamed-group", renamedGroup},
	{"group-drain", groupDrain},
	{"files-in-backups", filesInBackups},
}

func TestMixed(t *testing.T) {
	t.Parallel()
	t.Run("founded-by-current", foundedByCurrent)
	for i, member := range releases {
		t.Run("member-"+string(member), func(t *testing.T) {
			t.Parallel()
			other := releases[1-i]
			o := found(t, previous, "paris-1", "paris-2", "berlin-1")
			founder, second, far := o.hosts[0], o.hosts[1], o.hosts[2]
			o.join(second, previous, "--group paris")
			upgraded := map[release]*host{previous: second, current: founder}[member]
			o.upgrade(upgraded)
			o.join(far, other, "--group berlin --connect paris") // The token comes from an issuer of the other release.
			o.addApplication(second)
			o.checkVersions(1)

			for _, c := range cases {
				for _, two := range [][2]*host{{founder, second}, {second, founder}} {
					t.Run(fmt.Sprintf("%s/at-%s", c.name, two[0].release), func(t *testing.T) {
						sub := *o
						sub.t = t
						c.run(t, pair{&sub, two[0], two[1], far})
					})
				}
			}
			o.drain()
		})
	}
}

// name returns a name that the same case does not use at the other node.
func (p pair) name(word string) string { return word + "-" + p.here.Name }

// Mail passes between the releases within a site, and in both directions between sites.
func relay(t *testing.T, p pair) {
	for _, way := range [][2]*host{{p.here, p.there}, {p.here, p.far}, {p.far, p.here}} {
		from, to := way[0], way[1]
		id := fmt.Sprintf("from-%s-to-%s@desk.test", from.Name, to.Name)
		p.send(from, id, to.mailbox())
		p.receives(to, id, "X-Original-To: "+to.mailbox(), "by "+from.Name+".example.test")
		p.shows(p.there, "track follow "+id, from.Name, to.Name, "DELIVER")
	}
}

// A node that cannot search by TLS is named, and its unfiltered events are not shown. Mail from it still has its site of entry.
func searchByTLS(t *testing.T, p pair) {
	const failed, partial = 1, 6
	finds := func(flags string, code int, parts ...string) {
		t.Helper()
		r := p.ctl(current, p.here, "", "track find "+flags)
		harness.Must(t, r.Says(code, parts...))
		harness.Has(t, r.Stdout, "!RECEIVE")
	}
	if p.here.release == previous {
		finds("--tls none", failed, "older version")
		return
	}
	id := p.name("tls") + "@desk.test"
	p.send(p.there, id, p.here.mailbox())
	p.receives(p.here, id)
	p.shows(p.here, "track follow "+id, "Entered at site paris", "DELIVER", "TLS: unknown", "(cluster-ca: "+p.there.Name+")")
	finds("--tls local", partial, id, "the search on "+p.there.Name+" is incomplete")
	finds("--connector internet --server "+p.there.Name, partial, "cannot search by TLS")
}

// The other release keeps the copy of waiting mail, and gives it up after the delivery.
func secondCopies(t *testing.T, p pair) {
	id := p.name("copied") + "@desk.test"
	p.send(p.here, id, "later@partner.test")
	for _, at := range []*host{p.here, p.there} {
		p.shows(at, "message show "+id, "second copy on "+p.there.Name)
	}
	p.shows(p.there, "linkstate validate") // Owner and keeper count the copies alike.
	p.drain()
	p.provider.Wait("later@partner.test", id)
}

// The only bridgehead of a connector finds its smart host down, and later up again. The other nodes learn both.
func linkState(t *testing.T, p pair) {
	name := p.name("branch")
	address := p.desk.Addr.String() + ":2525"
	p.apply(p.here, `{kind: SMTPConnector, name: %s, spec: {routingGroup: paris, addressSpaces: ["SMTP:%[1]s.test"], localBridgeheads: [%s],
  smartHosts: ["[%s]:2525"], detection: {glitchInterval: 1s, probeInterval: 1s, damping: {disabled: true}}}}`, name, p.here.Name, p.desk.Addr)
	allSay := func(state string) {
		t.Helper()
		for _, h := range p.hosts {
			harness.Eventually(t, within, func() error { return p.ask(h, "linkstate get %s", p.here.Name).Matches(0, name+`\s.*\b`+state+`\b`) })
		}
	}
	p.send(p.here, name+"@desk.test", "pat@"+name+".test")
	allSay("DOWN")
	port, err := p.desk.Listen(t.Context(), "tcp", address)
	harness.Must(t, err)
	branch := new(harness.Outside).Serve(t, port)
	allSay("UP")
	branch.Wait("pat@"+name+".test", name+"@desk.test")
	p.change(p.there, "delete SMTPConnector %s", name)
}

// The postroadctl of the other release reads and changes an organisation through this node.
func otherPostroadctl(t *testing.T, p pair) {
	says := func(stdin, line string, parts ...string) {
		t.Helper()
		harness.Must(t, p.ctl(p.there.release, p.here, stdin, line).Says(0, parts...))
	}
	shows := func(line string, parts ...string) {
		t.Helper()
		harness.Eventually(t, within, func() error { return p.ctl(p.there.release, p.here, "", line).Says(0, parts...) })
	}
	// The exit code of status turns to 1 as soon as a node has noticed that it has no name server.
	status := func() string { return harness.OneLine(p.ctl(p.there.release, p.here, "", "status").Stdout) }
	harness.Shows(t, within, status, "Nodes 3 of 3 all up")
	says("", "get Organization example -o yaml", "security: strict", "insideOnly: true")
	name := p.name("carla")
	says(fmt.Sprintf("{kind: Recipient, name: %s, spec: {addresses: [%[1]s@example.test], contact: {targetAddress: later@partner.test}}}", name),
		"apply -f -", "Recipient/"+name+" created")
	says("", fmt.Sprintf("patch Recipient %s addresses+=%[1]s.alias@example.test", name), "Recipient/"+name+" changed")
	p.settle()
	says("", "route explain "+name+".alias@example.test", "later@partner.test", "internet")

	id := name + "@desk.test"
	p.send(p.there, id, name+".alias@example.test")
	shows("queue messages", p.there.Name, "later@partner.test")
	shows("queue list", p.there.Name, "The mailbox is busy", "1 second copy on "+p.here.Name)
	shows("track find --summary --message "+id, "deferred")
	p.drain()
	shows("track follow "+id, "RECEIVE", "SEND")

	// The check filter-ignored compares the settings in use with those that each node knows.
	shows("doctor --all --check etcd-down,etcd-member-down,node-silent,cert-wrong-name,filter-ignored", "0 failed, 0 warnings, 5 passed")
	// The hosts have no name server, which each of them must report.
	// Two releases can word that differently, and doctor may then show one finding for each.
	doctor := p.ctl(p.there.release, p.here, "", "doctor")
	harness.Must(t, doctor.Says(1, "Checked 3 nodes"))
	titles := regexp.MustCompile(`(?m)^FAIL +resolver +/etc/resolv\.conf +on .*`).FindAllString(doctor.Stdout, 2)
	harness.Has(t, strings.Join(titles, "\n"), "berlin-1", "paris-1", "paris-2")

	backup := "/home/ada/" + name + ".yaml"
	says("", "directory backup "+backup)
	harness.Has(t, harness.ReadFile(t, p.hosts[0].Path(backup)), name+".alias@example.test")
	p.ask(p.here, "diff -f %s", backup).OK(t)
}

// A key works at both releases, survives a change of its Account by the other, and can be withdrawn there.
func apiKeys(t *testing.T, p pair) {
	key := p.change(p.here, "api-keys shop --add %s", p.name("web"))
	p.change(p.there, "patch Account shop sendAs+=%s@example.test", p.name("info"))
	p.checkKey(p.here, key, http.StatusNotFound)
	p.checkKey(p.there, key, http.StatusNotFound)
	p.change(p.there, "api-keys shop --withdraw %s", p.name("web"))
	p.checkKey(p.here, key, http.StatusUnauthorized)
	p.checkKey(p.there, key, http.StatusUnauthorized)
}

// The metadata of a request travels with its message to the other release, which also knows the message's state.
func metadata(t *testing.T, p pair) {
	order := p.name("order")
	key := p.change(p.here, "api-keys shop --add %s", order)
	answer := p.request(p.here, key, "/v1/messages", fmt.Sprintf(`{"from": "shop@example.test", "to": %q, "metadata": {"order": %q}}`, p.there.mailbox(), order))
	accepted := regexp.MustCompile(`^status 202 .*"id": ?"(\w+)"`).FindStringSubmatch(answer)
	if accepted == nil {
		t.Fatalf("the answer is %s, want 202 and an ID", answer)
	}
	harness.Shows(t, within, func() string { return p.request(p.there, key, "/v1/messages/"+accepted[1], "") }, "status 200", "delivered", order)
	p.shows(p.there, fmt.Sprintf("track follow %s --server %s -o json", accepted[1], p.there.Name), `"order": "`+order+`"`)
}

// The node and the member of etcd let the help desk add an alias, and do not let it change a route.
func helpdesk(t *testing.T, p pair) {
	user := p.name("dana")
	file := "/home/ada/" + user + ".context"
	harness.Must(t, p.hosts[0].Run(t, "", fmt.Sprintf("sudo postroadctl-%s user add %s --role helpdesk --file %s", p.there.release, user, file)).Err())
	as := func(line string) harness.Result {
		return p.hosts[0].Run(t, "", fmt.Sprintf("sudo postroadctl-%s --endpoint %s.example.test:6910 %s", p.here.release, p.here.Name, line), "POSTROAD_CONFIG="+file)
	}
	harness.Must(t, as("user whoami").Says(0, user, "helpdesk"))
	as(fmt.Sprintf("patch Recipient %s addresses+=%s@example.test", p.there.Name, user)).OK(t)
	harness.Must(t, as("patch SMTPConnector internet disabled=true").Says(1, "the help desk may not"))
	p.settle()
	p.shows(p.there, "directory log", user)
	p.send(p.here, user+"@desk.test", user+"@example.test")
	p.receives(p.there, user+"@desk.test")
}

// A rule with the field addressee, which the other release has stored, holds the mail for an alias here.
func addressee(t *testing.T, p pair) {
	name := p.name("guarded")
	p.change(p.there, "patch Recipient %s addresses+=%s@example.test", p.there.Name, name)
	p.apply(p.there, "{kind: MailRule, name: %s, spec: {match: addressee = %s, action: hold, reason: look first}}", name, p.there.mailbox())
	p.send(p.here, name+"@desk.test", name+"@example.test")
	p.shows(p.there, "queue messages --filter hold=rule", p.here.Name)
	p.change(p.there, "delete MailRule %s", name)
	p.receives(p.there, name+"@desk.test")
}

// The other release routes by a connector with the preset microsoft365-hve, and can still change the configuration. No mail takes that route.
func highVolumeEmail(t *testing.T, p pair) {
	name := p.name("inside")
	p.apply(p.here, `{kind: SMTPConnector, name: %s, spec: {routingGroup: paris, addressSpaces: ["SMTP:tenant.test"], preset: microsoft365-hve,
  smartHosts: ["[%s]:587"], credentials: {user: hve@tenant.test, passwordFile: /etc/postroad/hve.password}}}`, name, p.desk.Addr)
	p.shows(p.there, "route explain pat@tenant.test", "over "+name)
	p.change(p.there, "patch SMTPConnector %s disabled=true", name)
	p.shows(p.here, "get SMTPConnector "+name+" -o yaml", "preset: microsoft365-hve", "disabled: true")
	p.change(p.there, "delete SMTPConnector %s", name)
}

// A node of the previous release would ignore the drain of its routing group, so nodes of both releases refuse it.
func groupDrain(t *testing.T, p pair) {
	drain := p.ctl(current, p.here, "", "group drain berlin")
	if p.here.release == current {
		harness.Must(t, drain.Says(4, "nothing was drained", "cannot drain a routing group"))
	} else {
		harness.Must(t, drain.Says(2, `"RoutingGroup" cannot be drained`))
	}
}
