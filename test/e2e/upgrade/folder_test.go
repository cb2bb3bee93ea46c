//go:build integration

package upgrade

import (
	"encoding/json"
	"errors"
	"fmt"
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

const alice = "alice@example.test"

// questions are the commands whose answers are kept with a folder.
var questions = []string{
	"get", "queue list", "queue messages --limit 1000", "queue quarantine list", "node ledger",
	"track find --since 2000000h --limit 10000", "route log --from north-1", "route log --from south-1",
	"route explain everyone@example.test --from north-1 --at 1", "route explain someone@closed.test --from north-1 --at 1",
	"message show later@outside.test", "message show moved@outside.test", "message show moved@closed.test",
	"message show early.frozen@outside.test", "message show early.moved@outside.test",
	"directory log",
}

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
	data := t.TempDir()
	f := &filling{t, harness.UpAgain(t, data, "--file", organization, "--no-restart")}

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

	// Deferred by its host, and for a host that is away.
	f.send("north-1", alice, "later@outside.test")
	f.await("messages", "recipient = later@outside.test and attempts > 0")
	f.send("north-1", alice, "someone@closed.test")
	f.await("list", "nexthop ~ *unreachable and messages > 0")

	// What comes before a restart lies in tables of the stores, what comes later in their logs.
	f.Stop()
	f.Cluster = harness.UpAgain(t, data, "--no-restart")

	// A private key, and a change with a reason in the directory's log.
	f.Ctl("dkim", "create", "--reason", "sign soon").OK(t)

	// The log says that a password has changed.
	f.Pipe("another-demo-password\n", "patch", "Account", "alice", "password=-").OK(t)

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
	f.Kill("south-1")
	f.Stop()

	archive := filepath.Join("testdata", name+".tar.gz")
	pack(t, data, archive)
	write(t, filepath.Join("testdata", name+".json"), archive)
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

// order is given over TCP: as the operator of the certificate, not a user of this machine.
func (f *filling) order(node string, args ...string) {
	f.Helper()
	id := f.Endpoints().Admin
	f.Ctl(append(args, "--yes", "--node", node, "--endpoint", f.Node(node).Admin, "--ca", id.CA, "--cert", id.Cert, "--key", id.Key)...).OK(f.T)
}
