//go:build integration

package upgrade

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/emersion/go-smtp"

	"github.com/postroad/postroad/test/e2e/harness"
)

// The mail host outside, and an address at which nobody listens.
const (
	host   = "127.66.0.9:2525"
	closed = "127.66.0.9:2526"
)

// The clients with a block and with a rate limit.
const (
	scanner = "127.66.0.20"
	hasty   = "127.66.0.21"
)

const alice = "alice@example.test"

// questions are the commands whose answers are kept with a folder.
var questions = []string{
	"get", "queue list", "queue messages --limit 1000", "queue quarantine list", "node ledger",
	"track find --since 2000000h --limit 10000", "route log --from north-1", "route log --from south-1",
	"route explain everyone@example.test --from north-1 --at 1", "route explain someone@closed.test --from north-1 --at 1",
	"message show later@outside.test", "message show moved@outside.test", "message show moved@closed.test",
	"message show early.frozen@outside.test", "message show early.moved@outside.test",
	"directory log", auditRecords, dailyTraffic,
	"track find --since 2000000h --tls none", "queue messages --filter hold=limit",
	"message show secret@outside.test", "message show large@secure.test",
}

// These questions read the daily files, which unpack dates three days back.
const (
	auditRecords = "directory log --since 2000000h"
	dailyTraffic = "top --since 6d --until 2d --limit 100"
)

// ofToday are the fields of those answers that depend on the day of the question.
var ofToday = map[string][]string{auditRecords: {"begin_unix_ms"}, dailyTraffic: {"since_unix_ms", "series", "gaps"}}

// filling is an organisation that gets mail in every state.
type filling struct {
	*testing.T
	*harness.Cluster
}

// makeFolder fills a data folder with all that a node keeps, stops one node, kills the
// other, and keeps what they left, and what this version says when it is started again.
func makeFolder(t *testing.T, name string) {
	startHost(t)
	organization, err := filepath.Abs("testdata/organization.yaml")
	harness.Must(t, err)
	data, day := t.TempDir(), today()
	f := &filling{t, harness.UpAgain(t, data, "--file", organization, "--file", filepath.Join(filepath.Dir(organization), "removed.yaml"), "--no-restart")}

	// Delivered here and there, returned, and neither deliverable nor returnable.
	f.send("north-1", alice, alice)
	f.send("north-1", alice, "bruno@example.test")
	f.send("north-1", alice, "gone@outside.test")
	f.send("north-1", "gone@partner.test", "gone.too@outside.test")
	f.WaitMail(soon, "north-1", alice, "gone@outside.test")
	f.WaitMail(soon, "south-1", "bruno@example.test", "bruno@example.test")
	harness.Eventually(t, soon, func() error {
		if l, _ := filepath.Glob(filepath.Join(data, "nodes/north-1/badmail/*.json")); len(l) == 0 {
			return errors.New("no badmail")
		}
		return nil
	})

	// A device's mail leaves without TLS, which tracking and the daily tables record.
	f.sendAs(scanner, "clear@outside.test")
	harness.Shows(t, soon, f.Prints("track", "find", "--tls", "none"), "clear@outside.test")

	// Deferred by its host, and for a host that is away.
	f.send("north-1", alice, "later@outside.test")
	f.await("messages", "recipient = later@outside.test and attempts > 0")
	f.send("north-1", alice, "someone@closed.test")
	f.await("list", "nexthop ~ *unreachable and messages > 0")

	// A removed host has handed over its traffic tables and its audit records.
	f.send("north-2", alice, "someone@inherited.test")
	harness.Shows(t, soon, f.Prints("track", "find", "--tls", "none"), "someone@inherited.test")
	f.order("north-2", "queue", "freeze", "--destination", "*.inherited.test", "--reason", "its last order")
	f.Ctl("node", "remove", "north-2", "--yes").OK(t)

	// What comes before a restart lies in tables of the stores, what comes later in their logs.
	f.Stop()
	harness.Must(t, os.RemoveAll(filepath.Join(data, "nodes/north-2")))
	f.Cluster = harness.UpAgain(t, data, "--file", organization, "--no-restart")

	// A private key, and a change with a reason in the directory's log.
	f.Ctl("dkim", "create", "--reason", "sign soon").OK(t)

	// The log says that a password has changed.
	f.Pipe("another-demo-password\n", "patch", "Account", "alice", "password=-").OK(t)

	f.removeAPIKeys()

	// A link was degraded for a while, which only the routing history remembers.
	f.Apply(`{kind: SMTPConnector, name: sick, spec: {routingGroup: north, smartHosts: ["[127.66.0.9]:2527"], addressSpaces: ["SMTP:sick.test"]}}`)
	f.send("north-1", alice, "someone@sick.test")
	harness.Shows(t, soon, f.Prints("route", "log", "--from", "north-1"), "degraded")
	f.order("north-1", "message", "delete", "--filter", "recipient = someone@sick.test", "--no-ndr", "--reason", "not needed")
	f.Ctl("delete", "SMTPConnector", "sick").OK(t)

	// Another link was degraded because its host did not let us send.
	f.Apply(`{kind: SMTPConnector, name: denied, spec: {routingGroup: north, smartHosts: ["[127.66.0.9]:2525"], addressSpaces: ["SMTP:denied.test"]}}`)
	f.send("north-1", alice, "denied@denied.test")
	harness.Shows(t, soon, f.Prints("linkstate", "list", "-o", "json"), "FORBIDDEN")
	harness.Shows(t, soon, f.Prints("route", "log", "--from", "north-1"), "denied: degraded")
	f.order("north-1", "message", "delete", "--filter", "recipient = denied@denied.test", "--no-ndr", "--reason", "not needed")
	f.Ctl("delete", "SMTPConnector", "denied").OK(t)

	// Damaged on the disk, and set aside when it is read.
	f.sendLarge("damaged@closed.test")
	f.await("messages", "recipient = damaged@closed.test")
	f.damage()
	f.order("north-1", "message", "redirect", "--filter", "recipient = damaged@closed.test", "--to", host, "--reason", "try another")
	f.await("quarantine list", "")

	// Orders on all that leaves, on messages, on a queue, and on queues to come.
	f.order("north-1", "node", "outbound", "disable", "--reason", "line is down")
	for _, to := range []string{"usual@outside.test", "frozen@outside.test", "moved@outside.test", "moved@closed.test", "parked@parked.test",
		"ruled@outside.test"} {
		f.send("north-1", alice, to)
		f.await("messages", "recipient = "+to)
	}
	f.order("north-1", "message", "freeze", "--filter", "recipient = frozen@outside.test", "--reason", "ask first")
	f.order("north-1", "message", "redirect", "--filter", "recipient = moved@outside.test", "--to", closed, "--reason", "their host moved")
	f.order("north-1", "message", "redirect", "--filter", "recipient = moved@closed.test", "--to", "connector:internet", "--reason", "another line")
	f.order("north-1", "queue", "freeze", "--filter", "destination ~ *parked.test", "--reason", "their host is ill")
	f.order("north-1", "queue", "freeze", "--destination", "*.future.test", "--reason", "not yet")

	// A new connector claims the sender of a message that is already queued.
	f.send("north-1", "shop@example.test", "tenant@tenant.test")
	f.await("messages", "recipient = tenant@tenant.test")
	f.Apply(`{kind: SMTPConnector, name: tenant, spec: {routingGroup: north, smartHosts: ["[127.66.0.9]:2525"], addressSpaces: ["SMTP:tenant.test"], senders: [shop@example.test]}}`)
	f.await("messages", "recipient = tenant@tenant.test and connector = tenant")

	f.fillWithWaitingMail()

	// The same before routing.
	f.order("north-1", "queue", "freeze", "pre-submission", "--reason", "look first")
	for _, to := range []string{"early@outside.test", "early.frozen@outside.test", "early.moved@outside.test"} {
		f.send("north-1", alice, to)
		f.await("messages", "recipient = "+to)
	}
	f.order("north-1", "message", "freeze", "--filter", "recipient = early.frozen@outside.test", "--reason", "one by one")
	f.order("north-1", "message", "redirect", "--filter", "recipient = early.moved@outside.test", "--to", closed, "--reason", "their host moved")

	// An order on a message in flight, whose node dies before it can be carried out.
	f.send("south-1", alice, "slow@slow.test")
	f.await("messages", "recipient = slow@slow.test and state = active")
	harness.Eventually(t, soon, func() error {
		return harness.Contains(f.Ctl("queue", "list").OK(t).Stdout, "second cop")
	})
	f.order("south-1", "message", "redirect", "--filter", "recipient = slow@slow.test", "--to", closed, "--reason", "their host hangs")
	f.order("south-1", "node", "outbound", "disable", "--reason", "line is down")
	f.Change("group", "drain", "south", "--reason", "power work").OK(t)
	f.Kill("south-1")
	f.Stop()
	if today() != day {
		t.Fatal("midnight UTC has passed, and unpack can move only the files of one day; run the test again")
	}

	archive := filepath.Join("testdata", name+".tar.gz")
	pack(t, data, archive)
	write(t, filepath.Join("testdata", name+".json"), archive)
}

// removeAPIKeys leaves two keys of which only a mark in etcd says whether an undo may bring them back.
func (f *filling) removeAPIKeys() {
	f.Apply(`[{kind: Account, name: shop, spec: {password: shop-Tr0ub4dor}}, {kind: Account, name: fax, spec: {password: fax-Tr0ub4dor}}]`).OK(f.T)
	f.Ctl("api-keys", "shop", "--add", "valid").OK(f.T)
	f.Ctl("api-keys", "shop", "--add", "leaked").OK(f.T)
	f.Ctl("patch", "Account", "shop", "disabled=true", "--reason", "a key has leaked").OK(f.T)
	f.Ctl("api-keys", "shop", "--withdraw", "leaked").OK(f.T)
	f.Ctl("delete", "Account", "shop").OK(f.T)

	f.Ctl("api-keys", "fax", "--add", "dropped", "--reason", "a first key").OK(f.T)
	f.undo("a first key", "--reason", "too early")
}

// fillWithWaitingMail queues the mail that rules, connectors, a rate limit and a block keep back or send elsewhere.
func (f *filling) fillWithWaitingMail() {
	for _, to := range []string{"secret@outside.test", "steered@outside.test"} {
		f.send("north-1", alice, to)
		f.await("messages", "recipient = "+to+" and nexthop ~ *unreachable")
	}
	f.send("north-1", alice, "fallen@optional.test")
	f.await("messages", "recipient = fallen@optional.test and connector = internet")

	// A change takes the route of a queued message away.
	f.sendLarge("large@secure.test")
	f.await("messages", "recipient = large@secure.test and connector = partner")
	f.Change("patch", "SMTPConnector", "partner", "restrictions.maxMessageSize=100000", "--reason", "a slow line").OK(f.T)
	f.await("messages", "recipient = large@secure.test and nexthop ~ *unreachable")

	f.sendAs(hasty, "within@outside.test")
	f.sendAs(hasty, "above@outside.test")
	f.await("messages", "hold = limit")

	f.Ctl("device", "block", "scanner", "--reason", "scans in a loop").OK(f.T)
	f.sendAs(scanner, "blocked@outside.test")
	f.await("messages", "recipient = blocked@outside.test and hold != none")
}

// pack leaves out keys, logs, sockets, and files that etcd and nodes make anew.
func pack(t *testing.T, data, archive string) {
	t.Helper()
	harness.Command(t, "", "tar", "--sort=name", "--owner=0", "--group=0", "--numeric-owner", "--sparse", "--hole-detection=raw",
		"--exclude=node.yaml", "--exclude=*.tmp", "-czf", archive, "-C", data, "organization.yaml", "etcd", "nodes").OK(t)
}

// write asks this version what is in an archive.
func write(t *testing.T, file, archive string) {
	t.Helper()
	packed := time.Now()
	f := &filling{t, open(t, unpack(t, archive))}
	f.await("messages", "recipient = slow@slow.test and nexthop ~ redirected*")
	said := answers{mailFolders: folders(t, f.Data), privateKeys: keys(t, f.Cluster)}
	for _, command := range append(slices.Clone(questions), f.explainDegraded("sick"), f.explainDegraded("denied")) {
		said[command] = kept(answer(t, f.Cluster, command), packed)
		for _, field := range ofToday[command] {
			delete(said[command].(map[string]any), field)
		}
	}
	f.Stop()
	b, err := json.MarshalIndent(said, "", " ")
	harness.Must(t, err)
	harness.Must(t, os.WriteFile(file, append(b, '\n'), 0o644))
}

// explainDegraded returns the command that asks the routing table of north-1 in which a connector became degraded.
func (f *filling) explainDegraded(connector string) string {
	f.Helper()
	log := answer(f.T, f.Cluster, "route log --from north-1").(map[string]any)
	for _, c := range log["changes"].([]any) {
		if change := c.(map[string]any); strings.Contains(fmt.Sprint(change["triggers"]), connector+": degraded at north-1:") {
			return fmt.Sprintf("route explain someone@%s.test --from north-1 --at %v", connector, change["table_version"])
		}
	}
	f.Fatalf("the routing history has no degraded link of %s: %v", connector, log)
	return ""
}

// kept leaves out what passes, and what happened after a folder was packed.
func kept(doc any, packed time.Time) any {
	switch doc := doc.(type) {
	case []any:
		for i := range doc {
			doc[i] = kept(doc[i], packed)
		}
	case map[string]any:
		for k, v := range doc {
			if passing[k] {
				delete(doc, k)
				continue
			}
			if grows(k, v) {
				var before []any
				for _, e := range v.([]any) {
					if earlier(e.(map[string]any), packed) {
						before = append(before, e)
					}
				}
				v = before
			}
			doc[k] = kept(v, packed)
		}
	}
	return doc
}

// earlier says whether an element of a growing list is from before a moment.
func earlier(e map[string]any, than time.Time) bool {
	if text, ok := e["time"].(string); ok {
		return text < than.UTC().Format(time.RFC3339)
	}
	if ms, ok := e["last_unix_ms"].(string); ok { // An audit record. Those from etcd's log have only whole seconds, and are in no node's file.
		return e["origin"] != "ORIGIN_ETCD" && ms < fmt.Sprint(than.UnixMilli())
	}
	return fmt.Sprint(e["time_unix_ms"]) < fmt.Sprint(than.UnixMilli()) || fmt.Sprint(e["time_unix_us"]) < fmt.Sprint(than.UnixMicro())
}

// startHost starts the mail host outside, which answers as its recipients are named.
func startHost(t *testing.T) {
	t.Helper()
	rcpt := func(to string) error {
		switch {
		case strings.HasPrefix(to, "gone"):
			return &smtp.SMTPError{Code: 550, EnhancedCode: smtp.EnhancedCode{5, 1, 1}, Message: "no such person"}
		case strings.HasPrefix(to, "denied"):
			return &smtp.SMTPError{Code: 530, EnhancedCode: smtp.EnhancedCode{5, 7, 0}, Message: "Authentication required"}
		case strings.HasPrefix(to, "later"):
			return &smtp.SMTPError{Code: 451, EnhancedCode: smtp.EnhancedCode{4, 2, 1}, Message: "come back later"}
		}
		return nil
	}
	data := func(to []string, read func() error) error {
		err := read()
		if strings.HasPrefix(to[0], "slow") {
			<-t.Context().Done()
		}
		return err
	}
	(&harness.Outside{Rcpt: rcpt, Data: data}).Serve(t, harness.Listen(t, host))
}

func (f *filling) send(node, from, to string) {
	f.Helper()
	harness.Eventually(f.T, soon, func() error {
		return f.Send(node, from, to, "text", to)
	})
}

// sendAs sends a message to north-1 from the IP address of a client.
func (f *filling) sendAs(client, to string) {
	f.Helper()
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(client)}}
	conn, err := dialer.DialContext(f.Context(), "tcp", f.Node("north-1").SMTP)
	harness.Must(f.T, err)
	defer conn.Close()
	harness.Must(f.T, smtp.NewClient(conn).SendMail(alice, []string{to}, strings.NewReader(harness.Letter(alice, to, to, "text"))))
}

// sendLarge sends a message whose body has a file of its own.
func (f *filling) sendLarge(to string) {
	f.Helper()
	body := strings.Repeat(strings.Repeat("x", 70)+"\r\n", 4000)
	harness.Must(f.T, f.Send("north-1", alice, to, body, to))
}

// damage changes an octet of the large message.
func (f *filling) damage() {
	f.Helper()
	l, err := filepath.Glob(filepath.Join(f.Data, "nodes/north-1/spool/bodies/*"))
	if err != nil || len(l) != 1 {
		f.Fatalf("bodies %v, %v", l, err)
	}
	file, err := os.OpenFile(l[0], os.O_WRONLY, 0)
	harness.Must(f.T, err)
	defer file.Close()
	if _, err := file.WriteAt([]byte("?"), 1000); err != nil {
		f.Fatal(err)
	}
}

// await waits until a list of queues or messages has one line.
func (f *filling) await(list, filter string) {
	f.Helper()
	args := append([]string{"queue"}, strings.Fields(list)...)
	if filter != "" {
		args = append(args, "--filter", filter)
	}
	harness.Eventually(f.T, soon, func() error {
		if out := f.Ctl(append(args, "-o", "name")...).OK(f.T).Stdout; strings.Count(out, "\n") != 1 {
			return fmt.Errorf("%q: %q", args, out)
		}
		return nil
	})
}

// undo takes back the change that has a reason in the directory's log.
func (f *filling) undo(reason string, flags ...string) {
	f.Helper()
	log := answer(f.T, f.Cluster, "directory log --limit 0").(map[string]any)
	for _, e := range log["entries"].([]any) {
		if entry := e.(map[string]any); entry["reason"] == reason {
			f.Change(append([]string{"directory", "undo", fmt.Sprint(entry["revision"])}, flags...)...).OK(f.T)
			return
		}
	}
	f.Fatalf("the directory's log has no change with the reason %q: %v", reason, log)
}

// order is given over TCP: as the operator of the certificate, not a user of this machine.
func (f *filling) order(node string, args ...string) {
	f.Helper()
	id := f.Endpoints().Admin
	f.Ctl(append(args, "--yes", "--node", node, "--endpoint", f.Node(node).Admin, "--ca", id.CA, "--cert", id.Cert, "--key", id.Key)...).OK(f.T)
}
