package review

import (
	"slices"
	"strings"
	"testing"

	"github.com/postroad/postroad/linkstate"
	"github.com/postroad/postroad/node/mail"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
	"github.com/postroad/postroad/store/directory"
)

func (stored objects) guid(t *testing.T, kind, name string) mail.GUID {
	t.Helper()
	guid, err := mail.ParseGUID(stored[directory.Key{Kind: kind, Name: name}].GetMetadata().GetGuid())
	if err != nil {
		t.Fatal(kind, name, err)
	}
	return guid
}

// linkState has a record of each server. Each state is "down CONNECTOR" or "degraded CONNECTOR" at the server mail, or "stopped SERVER".
func (stored objects) linkState(t *testing.T, states ...string) *linkstate.Table {
	t.Helper()
	records := map[string]*linkstate.Record{}
	for key, o := range stored {
		if key.Kind == directory.KindServer {
			records[key.Name] = &linkstate.Record{Server: linkstate.GUID(stored.guid(t, key.Kind, key.Name)), Status: linkstate.Alive}
			if isDrained(o) {
				records[key.Name].Drain = linkstate.DrainHard
			}
		}
	}
	for _, text := range states {
		state, name, _ := strings.Cut(text, " ")
		if state == "stopped" {
			records[name].Status = linkstate.Down
			continue
		}
		s := linkstate.ConnectorState{Connector: linkstate.GUID(stored.guid(t, directory.KindSMTPConnector, name)), Down: true}
		if state == "degraded" {
			s.Degraded, s.SuppressedUntil = linkstate.Deferring, 1
		}
		list := append(records["mail"].Connectors, s)
		slices.SortFunc(list, func(a, b linkstate.ConnectorState) int { return a.Connector.Compare(b.Connector) })
		records["mail"].Connectors = list
	}
	var all []*linkstate.Record
	for _, r := range records {
		all = append(all, r)
	}
	return linkstate.TableOf(all)
}

func TestAChangeDuringAnOutage(t *testing.T) {
	const (
		provider = `addressSpaces: ["SMTP:*"], smartHosts: [smtp.provider.test]`
		second   = `addressSpaces: ["SMTP:*;50"], smartHosts: [backup.test]`
		down     = " during the present outage (SMTPConnector/internet is down)"
		degraded = " during the present outage (SMTPConnector/internet is degraded)"
		noRoute  = "!this change leaves mail to the Internet waiting in the queue, without a working route"
	)
	var (
		backup  = connector("backup", second)
		third   = connector("third", `addressSpaces: ["SMTP:*;70"], smartHosts: [third.test]`)
		partner = connector("partner", `addressSpaces: ["SMTP:partner.test"], smartHosts: [mx.partner.test]`)
		remote  = "{kind: SMTPConnector, name: backup, spec: {routingGroup: oslo, " + second + "}}\n" +
			"{kind: RoutingGroupConnector, name: back, spec: {sourceGroup: paris, targetGroup: oslo}}\n"
		server = func(more string) string {
			return "{kind: Server, name: mail, spec: {routingGroup: paris, fqdn: mail.example.test" + more + "}}\n"
		}
	)
	for name, c := range map[string]struct {
		setup, change string
		links         []string
		on            string // the server that has the one queued message
		failedOverTo  string
		want          []string // each warning up to its example; ! marks a loss
	}{
		"the only working exit is deleted": {setup: backup, links: []string{"down internet"}, change: "delete SMTPConnector backup",
			want: []string{"!this change holds 1 queued message without a working route" + down, noRoute + down}},
		"it is drained": {setup: backup, links: []string{"down internet"}, change: connector("backup", second+", drain: hard"), on: "branch",
			want: []string{"!this change holds 1 queued message without a working route" + down, noRoute + down}},
		"the only healthy exit is drained": {setup: backup, links: []string{"degraded internet"}, change: connector("backup", second+", drain: hard"),
			want: []string{"!this change sends mail to the Internet through SMTPConnector/internet instead of SMTPConnector/backup" + degraded,
				"this change sends 1 queued message through SMTPConnector/internet instead of SMTPConnector/backup"}},
		"the link to the working exit is deleted": {setup: remote, links: []string{"down internet"}, change: "delete RoutingGroupConnector back",
			want: []string{"!this change holds 1 queued message without a working route" + down,
				"!this change leaves mail from mail to the routing group oslo waiting in the queue, without a working route",
				"!this change leaves mail from mail to the Internet waiting in the queue, without a working route" + down}},
		"the other bridgehead has stopped": {setup: remote, links: []string{"stopped mail"}, change: "delete SMTPConnector backup", on: "branch",
			want: []string{"!this change holds 1 queued message without a working route during the present outage (Server/mail is down)",
				"!this change leaves mail from branch to the Internet waiting in the queue, without a working route during the present outage (Server/mail is down)"}},
		"failover is turned off": {setup: backup, links: []string{"down internet"}, change: connector("internet", provider+", onLinkDown: hold"),
			want: []string{"!this change holds 1 queued message without a working route" + down, noRoute + down}},
		"a backup takes the backlog": {links: []string{"down internet"}, change: backup,
			want: []string{"this change sends 1 queued message through SMTPConnector/backup instead of SMTPConnector/internet"}},
		"a partner takes mail from the backup": {setup: backup, links: []string{"down internet"}, change: partner, on: "branch",
			want: []string{"this change sends 1 queued message through SMTPConnector/partner instead of SMTPConnector/backup"}},
		"the failed exit is deleted": {setup: backup, links: []string{"down internet"}, change: "delete SMTPConnector internet", failedOverTo: "backup",
			want: []string{"!this change may send 1 queued message through SMTPConnector/backup instead of SMTPConnector/internet once all connectors work again",
				"!this change sends mail to the Internet through SMTPConnector/backup instead of SMTPConnector/internet"}},

		"the failed exit is drained, and the backup is down too": {setup: backup, links: []string{"down internet", "down backup"},
			change: connector("internet", provider+", drain: hard"),
			want:   []string{"this change may send 1 queued message through SMTPConnector/backup instead of SMTPConnector/internet once all connectors work again"}},
		"a drain hides the new exit": {setup: connector("third", `addressSpaces: ["SMTP:*;70"], smartHosts: [third.test], drain: hard`) + connector("internet", `addressSpaces: ["SMTP:*;9"], smartHosts: [smtp.provider.test]`),
			change: connector("third", `addressSpaces: ["SMTP:*"], smartHosts: [third.test], drain: hard`),
			want:   []string{"this change may send 1 queued message through SMTPConnector/third instead of SMTPConnector/internet once all connectors work again"}},

		"a new backup may take deferred mail": {change: backup,
			want: []string{"this change may send 1 queued message through SMTPConnector/backup if SMTPConnector/internet fails"}},
		"the next backup moves up": {setup: backup + third, change: "delete SMTPConnector backup",
			want: []string{"this change may send 1 queued message through SMTPConnector/third if SMTPConnector/internet fails"}},
		"a backup of a connector that holds its mail": {setup: connector("internet", provider+", onLinkDown: hold"), change: backup},

		"an idle backup is deleted":       {setup: backup, change: "delete SMTPConnector backup"},
		"a failed backup is deleted":      {setup: backup, links: []string{"down backup"}, change: "delete SMTPConnector backup"},
		"the failed exit gets a new host": {setup: backup, links: []string{"down internet"}, change: connector("internet", `addressSpaces: ["SMTP:*"], smartHosts: [new.test]`)},
		"the backup is drained softly":    {setup: backup, links: []string{"down internet"}, change: connector("backup", second+", drain: soft")},
		"the drain of a server ends": {setup: remote + server(", drain: hard"), links: []string{"down backup"}, on: "branch",
			change: server("") + "delete SMTPConnector backup",
			want: []string{"!this change sends 1 queued message through SMTPConnector/internet instead of SMTPConnector/backup",
				"!this change sends mail from branch to the Internet through SMTPConnector/internet instead of SMTPConnector/backup"}},
	} {
		t.Run(name, func(t *testing.T) {
			stored := objects{}
			stored.apply(t, relay+"\n"+c.setup)
			nodes := &queuedOn{queues: queueUp(t, stored, []waiting{{on: c.on, adjust: func(_ *mail.Envelope, q *queuev1.SampledQueue, _ *queuev1.SampledEntry) {
				if c.failedOverTo != "" {
					own, at := stored.guid(t, directory.KindSMTPConnector, "internet"), stored.guid(t, directory.KindSMTPConnector, c.failedOverTo)
					q.Connector, q.Visited = at[:], [][]byte{own[:]}
				}
			}}})}
			req := Request{Stored: stored.inMemory(), Links: stored.linkState(t, c.links...), Nodes: nodes, Changes: stored.apply(t, c.change), Undo: func() string { return "" }}
			if got := marked(review(t.Context(), req, []check{{run: (*comparison).queuedMail}, {run: (*comparison).routes}})); !slices.Equal(got, c.want) {
				t.Errorf("got  %q\nwant %q", got, c.want)
			}
		})
	}
}

// marked returns each warning without its example, and with ! before a loss.
func marked(r Report) (texts []string) {
	for i, text := range r.Texts() {
		text, _, _ = strings.Cut(text, ", such as ")
		if i < r.Losses {
			text = "!" + text
		}
		texts = append(texts, text)
	}
	return texts
}

func TestTheQueuesOfASilentNodeAreCalledUnknownIfMailMoves(t *testing.T) {
	for change, moves := range map[string]bool{
		connector("partner", `addressSpaces: ["SMTP:partner.test"], smartHosts: [mx.partner.test]`): true,
		connector("backup", `addressSpaces: ["SMTP:*;50"], smartHosts: [backup.test]`):              true,
		connector("internet", `addressSpaces: ["SMTP:*"], smartHosts: [new.test]`):                  false,
	} {
		stored := objects{}
		stored.apply(t, relay)
		req := Request{Stored: stored.inMemory(), Changes: stored.apply(t, change), Nodes: &queuedOn{missing: map[string]string{"branch": "timed out"}}}
		got := strings.Join(Report{Warnings: only(t, (*comparison).queuedMail, req)}.Texts(), "\n")
		if said := got == "some queued mail was not checked, because there is no answer from branch"; said != moves || !moves && got != "" {
			t.Errorf("%s: got %q", change, got)
		}
	}
}
