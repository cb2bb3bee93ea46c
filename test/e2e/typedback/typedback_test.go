//go:build integration

// Package typedback proves that postroadctl takes what it prints, and names in any letter case.
package typedback

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

// Mail to the outside waits on Paris-1: the connector never opens.
const organization = `
- {kind: Organization, name: example, spec: {postmaster: ada@example.test}}
- {kind: RecipientPolicy, name: default, spec: {domains: [{domain: example.test}]}}
- {kind: RoutingGroup, name: Paris}
- {kind: Server, name: Paris-1, spec: {routingGroup: Paris, fqdn: paris-1.example.test}}
- {kind: VirtualServer, name: Front, spec: {server: Paris-1, relay: {networks: [127.0.0.1]}}}
- {kind: Recipient, name: Ada, spec: {addresses: [ada@example.test], mailbox: {homeServer: Paris-1}}}
- {kind: Recipient, name: Zoë, spec: {addresses: [zoe@example.test], mailbox: {homeServer: Paris-1}}}
- kind: SMTPConnector
  name: Internet
  spec: {routingGroup: Paris, addressSpaces: ["*"], smartHosts: ["[127.0.0.1]:%d"], schedule: never}
`

var columns = regexp.MustCompile(`  +`)

// firstRow gives the cells of a table's first row by their headings.
func firstRow(table string) map[string]string {
	lines := strings.Split(table+"\n", "\n")
	heads := columns.Split(lines[0], -1)
	row := map[string]string{}
	for i, cell := range columns.Split(lines[1], len(heads)) {
		row[heads[i]] = cell
	}
	return row
}

// commands are run in order. Two blanks part the arguments; $(HEADING) is a cell that was printed.
var commands = []struct {
	line string
	code int
	want string
}{
	{"get  SERVER  PARIS-1", 0, "Server/Paris-1"},
	{"get  recipient/ZOË", 0, "Recipient/Zoë"},
	{"get  recipient  zo", 3, "Recipient/zo"},
	{"delete  recipient/zoë  --dry-run", 0, "Recipient/Zoë deleted"},
	{"virtualserver  list  FRONT", 0, "Front"},
	{"virtualserver  start  VirtualServer/front", 0, "VirtualServer/Front started"},
	{"node  drain  server/paris-1  --dry-run", 0, "Paris-1"},
	{"node  outbound  enable  PARIS-1  --dry-run", 0, "Paris-1"},
	{"node  accept-loss  paris-1", 4, "Paris-1 misses no mail"},
	{"connector  drain  SMTPConnector/internet  --dry-run", 0, "Internet"},
	{"connector  dequeue  INTERNET", 4, "SMTPConnector/Internet"},
	{"linkstate  get  paris-1", 0, "Paris-1"},
	{"topology  whatif  --down  internet  --drain  PARIS-1=Soft  --sender  $(SENDER)  --size  $(SIZE)", 0, ""},
	{"route  log  --from  PARIS-1", 0, ""},
	{"route  explain  $(SENDER)  --sender  $(SENDER)  --from  paris-1", 0, "ada@example.test, seen from Paris-1"},
	{"route  explain  mailto:bob@shop.example", 0, "Internet"},
	{"queue  list  --node  server/PARIS-1  -o  WIDE", 0, "$(ID)"},
	{"queue  list  --filter  destination = $(DESTINATION) and bytes > 0.1 KiB and state = $(STATE)", 0, "$(ID)"},
	{`queue  list  --filter  kind = "$(QUEUE)" and nexthop = "$(NEXT HOP)" and (oldest > $(OLDEST) or oldest < 2 days)`, 0, "$(ID)"},
	{"queue  messages  $(id in capitals)  --filter  sender = $(SENDER) and message-id = $(MESSAGE-ID)", 0, "$(QUEUE ID)"},
	{"queue  freeze  $(id in capitals)  --dry-run", 0, "1 queue with 3 messages"},
	{"queue  retry  NOSUCH  --server  paris-1  --dry-run", 3, "no such queue"},
	{"queue  freeze  --connector  SMTPConnector/Internet  --dry-run", 0, "1 queue"},
	{"queue  redirect  $(ID)  --to  Connector:INTERNET  --dry-run", 0, "redirect:"},
	{"queue  redirect  $(ID)  --to  SMTPConnector/Internet  --dry-run", 0, "redirect:"},
	{"track  find  --sender  $(SENDER)  --since  $(RECEIVED)  --server  PARIS-1", 0, "<twice@example.test>"},
	{"track  find  --sender  *@example.test  --recipient  *.example  --since  2d", 0, "<once@example.test>"},
	{"track  follow  $(MESSAGE-ID)  --server  paris-1", 0, "RECEIVE"},
	{"message  show  $(MESSAGE-ID)  --server  paris-1", 0, "$(QUEUE ID)"},
	{"message  freeze  <TWICE@example.test>  --dry-run", 0, "2 messages"},
	{"message  freeze  twice@example.test  <once@example.test>  $(QUEUE ID)  --dry-run", 0, "3 messages"},
	{"message  delete  <none@example.test>  --no-ndr  --reason  x  --yes", 3, "0 messages"},
	{"message  delete  <>  --no-ndr  --reason  x  --yes", 2, "no <Message-ID>"},
	{"message  thaw  06ham9mwy71md76bq0f7wsnp8m  --yes", 3, "no such message"},
	{"queue  delete  --filter  sender != “ada@example.test”  --no-ndr  --dry-run", 2, "typographic quote"},
	{"queue  freeze  --destination  “shop.example”  --yes", 2, "typographic quote"},
	{"get  server  Paris-1\u200b", 3, "U+200B, which is invisible"},
	{"queue  list  –empty", 2, "typographic dash"},
	{"queue  freeze  --destination  $(DESTINATION)  --yes", 0, "1 queue with 3 messages"},
	{"queue  thaw  --destination  smtp:SHOP.example  --yes", 0, "1 queue"},
	{"message  delete  <twice@example.test>  --no-ndr  --reason  x  --yes", 0, "2 messages"},
	{"queue  messages  -o  wide", 0, "once@example.test"},
}

func TestTypedBack(t *testing.T) {
	t.Setenv("TZ", "UTC") // elsewhere a printed time is ambiguous once a year
	c := harness.Up(t, fmt.Sprintf(organization, harness.Ports(t, 1)))
	const from, to = "ada@example.test", "bob@shop.example"
	for _, id := range []string{"once@example.test", "twice@example.test", "twice@example.test"} {
		harness.Eventually(t, time.Minute, func() error {
			return c.Send("Paris-1", from, id, "text", to)
		})
	}
	// With the socket named, a node that is slow to answer is waited for.
	ctl := func(args ...string) harness.Result {
		return c.AtNode("Paris-1", "", append(args, "--timeout", "1 min")...)
	}
	var queue map[string]string
	harness.Eventually(t, time.Minute, func() error {
		list := ctl("queue", "list").Stdout
		if queue = firstRow(list); queue["MESSAGES"] != "3" || queue["DESTINATION"] == "-" || queue["STATE"] != "scheduled" {
			return fmt.Errorf("not all is routed:\n%s", list)
		}
		return nil
	})
	cells := []string{"$(id in capitals)", strings.ToUpper(queue["ID"])}
	for _, row := range []map[string]string{queue, firstRow(ctl("queue", "messages", "-o", "wide").OK(t).Stdout)} {
		for head, cell := range row {
			cells = append(cells, "$("+head+")", cell)
		}
	}
	printed := strings.NewReplacer(cells...)
	for _, cmd := range commands {
		line, want := printed.Replace(cmd.line), printed.Replace(cmd.want)
		r := ctl(columns.Split(line, -1)...)
		if r.Code != cmd.code || !strings.Contains(r.Stdout+r.Stderr, want) {
			t.Errorf("%s: exit code %d, want %d and %q:\n%s%s", line, r.Code, cmd.code, want, r.Stdout, r.Stderr)
		}
	}
}
