//go:build integration

// Package migration runs Debian's Postfix beside a Postroad that has its converted configuration,
// sends the same mail to both, and compares what becomes of it.
package migration

import (
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

var (
	sites     = flag.Uint64("sites", 1, "how many random configurations of Postfix to compare")
	firstSeed = flag.Uint64("seed", 1, "the seed of the first of them")
)

func TestSameMailGoesTheSameWay(t *testing.T) {
	const samples = "../../../migration/convert/postfix/testdata" // relative, because hideUsersFiles moves the checkout
	const joe = "joe@elsewhere.example.test"
	onOwnMachine(t, "provider", func(t *testing.T) {
		p := start(t, readFolder(t, filepath.Join(samples, "provider")), 0, nil)
		const provider = "smtp.provider:587 devices@corp.example.test invented:with-colon "
		p.expect(probe{25, "10.20.4.11", "scan@mfp3.example.test", joe, "Scan", nil}, provider+joe)
		p.expect(probe{25, "10.20.8.5", "cron@app.example.test", "root@relay.corp.example.test", "Cron", nil}, provider+"it@corp.example.test")
		p.expect(probe{25, "10.20.8.5", "cron@app.example.test", "postmaster@localhost", "Cron", nil}, provider+"root@corp.example.test")
		p.expect(probe{25, "10.99.0.1", "scan@mfp3.example.test", joe, "Scan", nil})
		p.compare(rand.New(rand.NewPCG(0, 0)))
		p.plant(strings.Replace(p.file, "10.20.8.0/24, ", "", 1), "stopped", "10.20.8.5")
	})
	onOwnMachine(t, "by-sender", func(t *testing.T) {
		p := start(t, readFolder(t, filepath.Join(samples, "by-sender")), 0, nil)
		from := func(sender, recipient string) probe { return probe{25, "10.20.4.11", sender, recipient, "Scan", nil} }
		p.expect(from("billing@corp.example.test", joe), "smtp.cloud:587 billing@corp.example.test invented-1 "+joe)
		p.expect(from("news@shop.example.test", joe), "bulk:587 shop invented-2 "+joe)
		p.expect(from("alarm@corp.example.test", joe), "smtp.pager:465 alarm invented-3 "+joe)
		p.expect(from("ada@corp.example.test", joe), "out.isp:25  "+joe)
		p.expect(from("news@shop.example.test", "info@corp.example.test"), "mbx.corp:25  ada@corp.example.test", "mbx.corp:25  bob@corp.example.test")
		p.expect(from("ada@corp.example.test", "eve@lab.corp.example.test"), "out.isp:25  eve@lab.corp.example.test")
		p.expect(probe{25, "10.20.66.7", "ada@corp.example.test", joe, "Scan", nil})
		p.expect(probe{2525, "10.20.66.7", "ada@corp.example.test", joe, "Scan", nil}, "out.isp:25  "+joe)
		p.compare(rand.New(rand.NewPCG(0, 0)))
		p.plant(strings.Replace(p.file, "[bulk.example.test]", "[typo.example.test]", 1), "elsewhere", "news@shop.example.test")
	})
	// These have shown differences: a relay domain that is discarded, a service with its own mynetworks,
	// a rewritten recipient in a subdomain, and a rewritten sender that the restrictions refuse.
	seeds := map[uint64]bool{16: true, 84: true, 154: true, 228: true}
	for i := range *sites {
		seeds[*firstSeed+i] = true
	}
	for seed := range seeds {
		onOwnMachine(t, fmt.Sprint("seed-", seed), func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 0))
			p := start(t, randomSite(r), 0, nil)
			p.compare(r)
			p.plantRefusal()
		})
	}
}

// pair is a Postfix, and the Postroad that is to replace it.
type pair struct {
	*testing.T
	in       *internet
	file     string // the converted configuration
	report   string // of the conversion, as one line
	postfix  *harness.Postfix
	old, new map[int]string // the addresses of the ports
	trusted  map[int][]string
	sent     []outcome
	// rerouted are the untrusted clients whose mail only Postfix has routed by its sender.
	rerouted []string
}

// outcome is a probe with the replies of the two servers.
type outcome struct {
	probe
	old, new reply
	contains []string // of a written probe, what the outcome of Postfix must and must not have
	instead  []string // the same for Postroad, if it is known to differ
	expected []string // "HOST LOGIN RECIPIENT" for each delivery
	checked  bool     // expected is set
}

// start follows the guide: it collects the files of Postfix, runs init, converts and applies.
func start(t *testing.T, files map[string]string, exitCode int, startPeers func(*testing.T)) *pair {
	p := &pair{T: t, in: startInternet(t), new: map[int]string{}, trusted: map[int][]string{}}
	folder := install(t, files)
	if startPeers != nil {
		startPeers(t)
	}
	archive := filepath.Join(t.TempDir(), "old.tar.gz")
	harness.Ctl(t, "", "convert", "collect-postfix", archive).OK(t)
	if info, err := os.Stat(archive); err != nil || info.Mode().Perm() != 0o600 {
		t.Fatalf("the archive is %v: %v", info, err)
	}
	p.postfix, p.old = harness.StartPostfixFrom(t, folder)
	// A content filter calls sendmail without root's rights, and postdrop then trusts only the instances that are listed here.
	put(t, "/etc/postfix/main.cf", files["main.cf"]+"\nalternate_config_directories = "+p.postfix.Sendmail()[2]+"\n")
	initRelay(t)
	converted := harness.Ctl(t, "", "convert", "postfix", archive, "--server", "relay", "--passwords", "/etc/postroad/passwords")
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("the source:\n%s\nthe result:\n%s", files["main.cf"], converted.Stdout)
		}
	})
	p.file = converted.Stdout
	p.report = strings.Join(strings.Fields(converted.Stderr), " ")
	if converted.Code != exitCode {
		t.Fatalf("convert ended with %d, not %d:\n%s", converted.Code, exitCode, converted.Stderr)
	}
	startUnits(t)
	// The node learns of a change a moment later. A further rule shows when it has.
	harness.Ctl(t, p.file+"---\n{kind: MailRule, name: ready, spec: {action: refuse, match: sender = ready@example.test}}\n", "apply", "-f", "-").OK(t)
	harness.Eventually(t, time.Minute, func() error {
		return harness.Contains(harness.Ctl(t, "", "route", "explain", "a@example.test", "--sender", "ready@example.test").Stdout, "rule ready")
	})
	if strings.Contains(p.file, "systemctl enable --now postroad-local") {
		startLocalDelivery(t)
	}
	for _, source := range regexp.MustCompile(`(?m)^kind: DirectorySource\nname: (.*)`).FindAllStringSubmatch(p.file, -1) {
		imported := map[string]string{"people": "ada@corp.example.test", "users": "kim@shop.example.test"}[source[1]]
		harness.Eventually(t, time.Minute, func() error { return harness.Ctl(t, "", "source", "sync", source[1]).Err() })
		harness.Eventually(t, time.Minute, func() error {
			return harness.Contains(harness.Ctl(t, "", "route", "explain", imported).Stdout, "contact")
		})
	}
	var servers []struct {
		Spec struct {
			State    string
			Bindings []string
			Relay    struct{ Networks []string }
		}
	}
	p.decode(harness.Ctl(t, "", "get", "VirtualServer", "-o", "json").OK(t), &servers)
	for _, o := range servers {
		if o.Spec.State == "stopped" { // as for a Postfix without an SMTP service
			continue
		}
		for _, binding := range o.Spec.Bindings {
			port, err := strconv.Atoi(binding[strings.LastIndexByte(binding, ':')+1:])
			harness.Must(t, err)
			p.new[port] = fmt.Sprint("127.0.0.1:", port)
			p.trusted[port] = o.Spec.Relay.Networks
			harness.Eventually(t, time.Minute, func() error {
				conn, err := net.Dial("tcp", p.new[port])
				if err == nil {
					conn.Close()
				}
				return err
			})
		}
	}
	return p
}

// install puts the files where Postfix has them, and returns a folder with a copy of those in /etc/postfix.
func install(t *testing.T, files map[string]string) (folder string) {
	folder = t.TempDir()
	put(t, "/etc/postfix/master.cf", harness.ReadFile(t, "/usr/share/postfix/master.cf.dist"))
	for name, text := range files {
		if name == "/etc/passwd" {
			text = harness.ReadFile(t, name) + text
		}
		if filepath.IsAbs(name) {
			put(t, name, text)
			continue
		}
		put(t, filepath.Join("/etc/postfix", name), text)
		put(t, filepath.Join(folder, name), strings.ReplaceAll(text, amavisPort, amavisPortOfPostfix))
		if name == "aliases" || name == "mailname" {
			put(t, "/etc/"+name, text)
		}
	}
	harness.Must(t, os.RemoveAll("/etc/aliases.db"))
	makeHomes(t, files["/etc/passwd"])
	return folder
}

func (p *pair) decode(r harness.Result, into any) {
	p.Helper()
	if err := json.Unmarshal([]byte(r.Stdout), into); err != nil {
		p.Fatalf("%v:\n%s%s", err, r.Stdout, r.Stderr)
	}
}

func (p *pair) id(server string, i int) string { return fmt.Sprint(p.Name(), "/", server, "/", i) }

func (p *pair) send(m probe) *outcome {
	i := len(p.sent)
	if m.client == "sendmail" {
		p.sent = append(p.sent, outcome{probe: m, old: m.sendmail(p.T, p.id("old", i), p.postfix.Sendmail()...),
			new: m.sendmail(p.T, p.id("new", i), "/usr/local/bin/postroad", "sendmail")})
		return &p.sent[i]
	}
	p.sent = append(p.sent, outcome{probe: m, old: m.send(p.T, p.old[m.port], p.id("old", i)), new: m.send(p.T, p.new[m.port], p.id("new", i))})
	return &p.sent[i]
}

// expect sends a probe whose deliveries are known from Postfix's manual.
func (p *pair) expect(m probe, deliveries ...string) {
	o := p.send(m)
	o.expected, o.checked = deliveries, true
}

func (p *pair) compare(r *rand.Rand) {
	for range 60 {
		p.send(randomProbe(r, slices.Sorted(maps.Keys(p.old))))
	}
	delivered := p.compareSent()
	if r := p.replay(p.file); len(r.Differences) > 0 || r.Log.NotUnderstood > 0 || r.Same < delivered/2 {
		p.Fatalf("the replay of Postfix's own log says %+v", r)
	}
}

// settled says whether both servers have tried all mail, and keep only that of the probes that wait.
func (p *pair) settled() error {
	var reasons []string
	held := 0
	for _, o := range p.sent {
		if reason := o.options["waits"]; reason != "" {
			reasons = append(reasons, reason)
		} else if o.options["held"] != "" {
			held++
		}
	}
	if n := p.postfix.Queued(); n != len(reasons)+held || strings.Count(p.postfix.Log(), "status=deferred") < len(reasons) {
		return fmt.Errorf("%d messages are in Postfix's queue, not %d", n, len(reasons)+held)
	}
	if files, _ := filepath.Glob("/var/lib/postroad/pickup/*.eml"); len(files) > 0 {
		return fmt.Errorf("Postroad has not collected %q", files)
	}
	var queued struct{ Messages []json.RawMessage }
	p.decode(harness.Ctl(p, "", "queue", "messages", "-o", "json"), &queued)
	if len(queued.Messages) != len(reasons)+held {
		return fmt.Errorf("these messages are in Postroad's queue: %s", queued.Messages)
	}
	return harness.Contains(harness.Ctl(p, "", "queue", "list", "-o", "json").Stdout, reasons...)
}

func (p *pair) got(id string) []delivery { return append(p.in.got(id), stored(p.T, id)...) }

func (p *pair) compareSent() (delivered int) {
	harness.Eventually(p, time.Minute, p.settled)
	for i, o := range p.sent {
		old, new := p.got(p.id("old", i)), p.got(p.id("new", i))
		delivered += len(old)
		p.dropReportedFields(old)
		p.dropReportedFields(new)
		if o.contains != nil {
			p.compareWritten(o, describe(o.probe, o.old, old), describe(o.probe, o.new, new))
			continue
		}
		if o.checked && !slices.Equal(summary(old), o.expected) {
			p.Errorf("%+v: Postfix delivered %q, expected %q", o.probe, summary(old), o.expected)
		}
		if !sameReply(o.old.code, o.new.code) || !p.sameDeliveries(o.probe, old, new) {
			p.Errorf("%+v:\nPostfix  %d %+q\nPostroad %d %+q", o.probe, o.old.code, fmt.Sprint(old), o.new.code, fmt.Sprint(new))
		}
	}
	p.Logf("%d probes, %d deliveries, %d of strangers by another way", len(p.sent), delivered, len(p.rerouted))
	if p.Failed() {
		p.FailNow()
	}
	return delivered
}

// dropReportedFields removes the header fields that only one of the servers leaves in mail, if the converter has reported that.
func (p *pair) dropReportedFields(deliveries []delivery) {
	for name, words := range map[string]string{"Delivered-To": "gets no Delivered-To field", "Return-Path": "filter hands back keeps a Return-Path"} {
		if !strings.Contains(p.report, words) {
			continue
		}
		field := regexp.MustCompile(`(?m)^` + name + `: .*\n`)
		for i, d := range deliveries {
			deliveries[i].Header = field.ReplaceAllString(d.Header, "")
		}
	}
}

func summary(deliveries []delivery) (lines []string) {
	for _, d := range deliveries {
		lines = append(lines, d.Host+" "+d.Login+" "+d.Recipient)
	}
	return lines
}

// sameReply takes any two refusals for the same. If several apply, each server gives the one that it
// meets first, and Postroad refuses for good where Postfix has defer_unauth_destination.
func sameReply(old, new int) bool { return (old == 250) == (new == 250) }

func (p *pair) sameDeliveries(m probe, old, new []delivery) bool {
	trusted := slices.ContainsFunc(p.trusted[m.port], func(n string) bool {
		network, err := netip.ParsePrefix(n)
		return n == m.client || err == nil && network.Contains(netip.MustParseAddr(m.client))
	})
	author := regexp.MustCompile(`(?m)^(From|Reply-To): .*\n`)
	return slices.EqualFunc(old, new, func(a, b delivery) bool {
		// Postroad rewrites neither the null sender nor who a stranger's mail is from, and the converter says so.
		if !trusted {
			a.Header, b.Header = author.ReplaceAllString(a.Header, ""), author.ReplaceAllString(b.Header, "")
		}
		// A stranger's mail takes no connector with senders, and the converter says that too.
		if !trusted && strings.Contains(p.file, " senders:") && a.Host+a.Login != b.Host+b.Login {
			a.Host = b.Host
			a.Login = b.Login
			p.rerouted = append(p.rerouted, m.client)
		}
		if (!trusted || m.sender == "") && a.Sender != b.Sender && strings.HasPrefix(b.Sender, m.sender) {
			a.Sender = b.Sender
			a.Host = b.Host
			a.Login = b.Login
		}
		a.Recipient, b.Recipient = strings.ToLower(a.Recipient), strings.ToLower(b.Recipient) // a Recipient has one spelling
		a.Shown, b.Shown = nil, nil
		return reflect.DeepEqual(a, b)
	})
}
