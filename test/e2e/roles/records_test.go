//go:build integration

package roles

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/protojson"

	"github.com/postroad/postroad/node/admin/view"
	auditv1 "github.com/postroad/postroad/proto/postroad/audit/v1"
	"github.com/postroad/postroad/test/e2e/harness"
)

// unrecorded are the commands that change nothing in the cluster, or only files of the person who runs them.
const unrecorded = `ca list, check, console, context export, context import, context list, context remove, context set, context use,
	convert collect-postfix, convert exchange, convert postfix, device list, diff, directory diff, directory log, dkim list, doctor, explain,
	export, get, group list, linkstate diff, linkstate get, linkstate list, linkstate validate, linkstate watch, log, ndr explain, ndr list,
	node ledger, node list, notify silences, queue limits, queue list, queue messages, queue quarantine list, queue shape, recovery show,
	recovery test, replay, route explain, route log, route resolve, schema, source list, source show, status, tls publish, top, topology show,
	topology whatif, track find, track follow, user list, user whoami, version, virtualserver list`

// recordedCommand is a command line, and a text that its record must have. The words before the | are the command.
type recordedCommand struct{ line, record string }

// refusedCommands fail, because the test has no DNS, LDAP, provider or damage for them. They must be recorded all the same.
const refusedCommands = `source sync, source confirm, dkim publish, dkim rotate, connector dequeue, probe send, notify test, directory accept,
	directory remove-member, node accept-loss, node takeover, recovery create, ca retire`

// recordedCommands run in this order.
var recordedCommands = []recordedCommand{
	{"user add | bob --role admin --file $DIR/bob --ca-dir $CA", "user bob with the role admin"},
	{"user renew | bob --file $DIR/bob2 --ca-dir $CA", "user bob with the role admin"},
	{"user password | eve --role viewer --generate", "ConsoleUser/eve"},
	{"user remove | bob --yes --ca-dir $CA --reason left", "revoke admin bob"},
	{"apply | -f $DIR/objects.yaml --reason ticket-1", "ticket-1"},
	{"patch | RoutingGroup oslo description=north --confirm 5m", "RoutingGroup/oslo"},
	{"directory confirm |", "confirm the provisional change"},
	{"edit | RoutingGroup oslo", "RoutingGroup/oslo"},
	{"directory undo | $REVISION", "RoutingGroup/oslo"},
	{"api-keys | app --add first", "Account/app"},
	{"device allow | printer 192.0.2.7 --virtual-server paris-1-smtp", "printer"},
	{"device block | printer --reason flood", "block printer on all nodes"},
	{"device unblock | printer", "unblock printer on all nodes"},
	{"device remove | printer", "printer"},
	{"import-recipients | $DIR/people.csv --source hr", "import recipients from hr: Recipient/"},
	{"source sync | corp", "synchronise corp"},
	{"source confirm | corp --token $SECRET", "synchronise corp and confirm"},
	{"delete | DirectorySource corp", "delete DirectorySource/corp"},
	{"group add | rome --connect paris", "RoutingGroup/rome"},
	{"group connect | rome oslo", "RoutingGroupConnector/"},
	{"group cost | rome oslo 70", "RoutingGroupConnector/"},
	{"group disconnect | rome oslo", "RoutingGroupConnector/"},
	{"group rename | rome milan", "RoutingGroup/milan"},
	{"group bridgeheads | paris paris-1 --toward milan", "RoutingGroupConnector/"},
	{"dkim create | example.test --ed25519", "create DKIM keys of example.test"},
	{"dkim publish | example.test --now", "DKIM keys of example.test done: no changes"},
	{"dkim rotate | example.test", "rotate DKIM keys of example.test failed"},
	{"dkim revoke | example.test", "revoke DKIM keys"},
	{"srs rotate |", "rotate the SRS secret"},
	{"virtualserver pause | oslo-1-smtp", "VirtualServer/oslo-1-smtp"},
	{"virtualserver stop | oslo-1-smtp", "VirtualServer/oslo-1-smtp"},
	{"virtualserver start | oslo-1-smtp", "VirtualServer/oslo-1-smtp"},
	{"connector drain | out", "set the drain of out to hard"},
	{"connector undrain | out", "set the drain of out to none"},
	{"connector dequeue | out", "fetch the mail of out"},
	{"node drain | oslo-1 --soft", "set the drain of oslo-1 to soft"},
	{"node undrain | oslo-1", "set the drain of oslo-1 to none"},
	{"group drain | oslo --soft", "set the drain of the routing group oslo to soft"},
	{"group undrain | oslo", "set the drain of the routing group oslo to none"},
	{"node outbound disable | --all-nodes --yes --reason storm", "disable outbound mail on all nodes"},
	{"message show | $MESSAGE --header", "read the header of"},
	{"message export | $MESSAGE $DIR/message.eml", "export "},
	{"message freeze | $MESSAGE --all-nodes --reason look --yes", "1 message"},
	{"message preview | $MESSAGE", "read the text of"},
	{"message thaw | $MESSAGE --all-nodes --yes", "1 message"},
	{"message redirect | $MESSAGE --all-nodes --to connector:out --reason try --yes", "to connector:out"},
	{"message resend | --all --yes", "resend messages"},
	{"queue freeze | --filter messages>0 --reason look --yes", "freeze queues with the filter messages>0 on all nodes"},
	{"queue thaw | --filter messages>0 --yes", "thaw queues"},
	{"queue redirect | --filter size>0 --to auto --reason back --yes", "redirect queues to auto"},
	{"queue retry |", "retry "},
	{"message delete | --filter sender=alice@example.test --all-nodes --no-ndr --reason spam --yes",
		"delete messages with the filter sender=alice@example.test on all nodes done: 1 message"},
	{"queue delete | --filter size>0 --no-ndr --reason spam --yes", "delete queues"},
	{"queue quarantine release | --all", "release from quarantine"},
	{"queue quarantine delete | --all", "delete from quarantine"},
	{"node outbound enable | --all-nodes --yes", "enable outbound mail"},
	{"probe | --from paris --to oslo --wait 2s", "send probes from paris to oslo"},
	{"probe smtp | alice@example.test", "probe the SMTP dialogue"},
	{"probe send | out ann@example.net", "send a test message to ann@example.net over out"},
	{"log level | queue debug", "set the log level of queue to debug"},
	{"trace smtp |", "trace SMTP with all hosts"},
	{"notify test |", "test all channels"},
	{"notify silence | trust-record --for 1h --reason known", "silence trust-record for 1h"},
	{"notify unsilence | trust-record", "end the silence of trust-record"},
	{"directory backup | $DIR/backup.yaml", "back up the configuration"},
	{"group remove | milan", "RoutingGroup/milan"},
	{"directory restore | $DIR/backup.yaml --yes", "RoutingGroup/milan"},
	{"directory accept |", "accept the configuration in etcd failed"},
	{"directory remove-member | nobody", "remove the etcd member nobody failed"},
	{"node accept-loss | oslo-1", "accept the loss of the spool of oslo-1"},
	{"node takeover | oslo-1 --yes", "take over the mail of oslo-1"},
	{"node restart | oslo-1 --force", "restart oslo-1"},
	{"drill lose-disk | berlin-2 --messages 2 --yes", "undo revision"},
	{"node replace | berlin-2 --yes", "accept the loss of the spool of berlin-2"},
	{"recovery create | --key-file $DIR/recovery.key --ca-dir $CA --timeout 3s", "store the CA's sealed folder"},
	{"recovery update | --ca-dir $CA --member extra", "store the CA's sealed folder"},
	{"ca issuer | paris-1 --ca-dir $CA", "trust the CA"},
	{"node add | rome-1 --address 127.0.0.77 --group milan", "make a join token for rome-1"},
	{"group move | rome-1 oslo --force", "Server/rome-1"},
	{"node remove | rome-1 --lost --yes", "Server/rome-1"},
	{"ca withdraw | $DIR/ada.crt --yes --ca-dir $CA --reason lost", "the key"},
	{"ca repair |", "store the known CAs"},
	{"ca replace | $DIR/ca2 --ca-dir $CA", "trust the CA"},
	{"ca retire | --yes --ca-dir $DIR/ca2", "revoke root with the key"},
}

// The reference of the commands is generated from their tree, so a new command fails this test until it is classified.
func TestEachCommandIsRecordedOrChangesNothing(t *testing.T) {
	known := strings.Split(harness.OneLine(unrecorded), ", ")
	for _, c := range recordedCommands {
		command, _, _ := strings.Cut(c.line, " |")
		known = append(known, command)
	}
	reference := harness.ReadFile(t, filepath.Join(harness.Root(t), "docs", "reference", "commands.md"))
	var all []string
	for _, m := range regexp.MustCompile(`(?m)^#+ postroadctl (.+)$`).FindAllStringSubmatch(reference, -1) {
		all = append(all, m[1])
		if !slices.Contains(known, m[1]) {
			t.Errorf("add %q to recordedCommands, or to unrecorded if it changes nothing", m[1])
		}
	}
	for _, command := range known {
		if !slices.Contains(all, command) {
			t.Errorf("there is no command %q", command)
		}
	}
}

const recordedObjects = `{kind: Account, name: app, spec: {password: $SECRET}}
---
{kind: SMTPConnector, name: out, spec: {routingGroup: paris, localBridgeheads: [paris-1], smartHosts: ["[127.0.0.1]:9"], addressSpaces: [{pattern: example.net}]}}
---
{kind: SRS, name: srs, spec: {domain: example.test}}
---
{kind: DirectorySource, name: corp, spec: {urls: ["ldaps://127.0.0.1:9"], bases: ["DC=corp"], servers: [paris-1], paused: true}}
`

// recording is a cluster in which recordedCommands run.
type recording struct {
	*world
	values map[string]string
}

func (r recording) expand(text string) string {
	return os.Expand(text, func(name string) string {
		switch name {
		case "REVISION":
			return strings.Fields(r.Ctl("directory", "log", "-o", "name").OK(r.T).Stdout)[0]
		case "MESSAGE":
			if r.values[name] == "" {
				harness.Must(r.T, r.Sendmail("paris-1", "alice@example.test", "Subject: held\n\ntext\n", "ann@example.net").Err())
				harness.ShowsMatch(r.T, time.Minute, r.Prints("queue", "list"), `example\.net`)
				r.values[name] = strings.TrimSpace(r.Ctl("queue", "messages", "-o", "name").OK(r.T).Stdout)
			}
		}
		return r.values[name]
	})
}

// rows returns the rows of the administrator's records, by command.
func (r recording) rows() map[string]string {
	var m auditv1.ListRecordsResponse
	result := r.AtSocket("berlin-1", "", "directory", "log", "--user", "operator", "-o", "json")
	if err := protojson.Unmarshal([]byte(result.Stdout), &m); err != nil {
		r.Fatal(err, result.Err())
	}
	rows := map[string]string{}
	for i, row := range view.AuditRecords(m.GetRecords(), true).Rows {
		rows[m.GetRecords()[i].GetCommand()] += strings.Join(row, " ") + "\n"
	}
	return rows
}

func (r recording) run(command, rest string) error {
	args := strings.Fields(command + r.expand(rest))
	if command != "trace smtp" {
		return r.Ctl(args...).Err()
	}
	trace := harness.Start(r.T, exec.Command(harness.Binary(r.T, "postroadctl"), append(args, "--data", r.Data)...))
	defer trace.Stop()
	harness.Shows(r.T, time.Minute, func() string { return r.rows()[command] }, command) // the record must not wait for the end
	return nil
}

func TestEachChangeIsRecorded(t *testing.T) {
	const secret = "correct-horse-battery"
	w := &world{T: t, Cluster: harness.Up(t, harness.Demo(t))}
	dir, ca := t.TempDir(), filepath.Dir(w.Endpoints().Admin.CA)
	r := recording{w, map[string]string{"DIR": dir, "CA": ca, "SECRET": secret}}
	harness.WriteFile(t, filepath.Join(dir, "objects.yaml"), r.expand(recordedObjects))
	harness.WriteFile(t, filepath.Join(dir, "people.csv"), "email,homeServer\nzoe@example.test,paris-1\n")
	harness.WriteFile(t, filepath.Join(dir, "ada.crt"), harness.ReadFile(t, w.issue(ca, "--viewer", "ada").cert))
	t.Setenv("EDITOR", "sed -i s/north/cold/")
	failures := map[string]error{}
	for _, c := range recordedCommands {
		command, rest, _ := strings.Cut(c.line, " |")
		failures[command] = r.run(command, rest)
		if refused := slices.Contains(strings.Split(harness.OneLine(refusedCommands), ", "), command); refused != (failures[command] != nil) {
			t.Errorf("%s: %v; refusedCommands has it: %v", c.line, failures[command], refused)
		}
	}
	rows := r.rows()
	for _, c := range recordedCommands {
		command, _, _ := strings.Cut(c.line, " |")
		if got := rows[command]; !strings.Contains(got, c.record) || strings.Contains(got, "etcd's log") {
			t.Errorf("%s: want a record with %q, and found:\n%s\nthe command said: %v", c.line, c.record, got, failures[command])
		}
	}
	if purge := rows["message delete"]; strings.Count(purge, "\n") != 1 {
		t.Errorf("an action on all nodes has the rows\n%s", purge)
	}
	harness.Has(t, rows["postroad up"], "etcd's log", "Organization/example") // it writes directly to etcd

	// The records outlive a crash, and tell no secret.
	w.Kill("berlin-1")
	harness.Shows(t, time.Minute, w.Prints("directory", "log", "--csv", "--node", "berlin-1"), "user bob with the role admin")
	if all := w.Ctl("directory", "log", "--csv").Stdout; strings.Contains(all, secret) || !strings.Contains(all, "Account/app") {
		t.Errorf("the records are\n%s", all)
	}
}
