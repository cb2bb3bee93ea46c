package review

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/postroad/postroad/node/mail"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
	"github.com/postroad/postroad/store/directory"
)

func TestLossesComeFirstWithTheirUndo(t *testing.T) {
	stored := objects{}
	stored.apply(t, relay+"\n"+connector("shop", `addressSpaces: ["SMTP:*"], smartHosts: [smtp.provider.test], senders: ["@shop.test"]`))
	got := Of(t.Context(), Request{
		Stored: stored.inMemory(), Changes: stored.apply(t, "delete SMTPConnector shop"), Origin: Edited,
		Validated: true, Validation: []directory.Problem{{Rule: "of the store"}, {Rule: "of the store"}}, Undo: func() string { return "run undo" },
	}).Texts()
	if len(got) != 2 || !strings.HasSuffix(got[0], "instead of SMTPConnector/shop; to undo the change, run undo") || got[1] != "of the store" {
		t.Errorf("got %q", got)
	}
}

func TestOnlyAFileResetsByMistake(t *testing.T) {
	const provider = `addressSpaces: ["SMTP:*"], smartHosts: [smtp.provider.test]`
	for origin, want := range map[Origin]int{Written: 1, Edited: 0, Restored: 0} {
		stored := objects{}
		stored.apply(t, relay+"\n"+connector("internet", provider+", restrictions: {maxMessageSize: 10MB}"))
		req := Request{Stored: stored.inMemory(), Changes: stored.apply(t, connector("internet", provider)), Origin: origin}
		if got := Of(t.Context(), req).Texts(); len(got) != want {
			t.Errorf("origin %d: got %q", origin, got)
		}
	}
}

func TestARestoreIsReviewedOnAnEmptyOrDamagedCluster(t *testing.T) {
	damaged := &directory.Object{
		Metadata: &directoryv1.Metadata{Kind: directory.KindServer, Name: "broken", Guid: "no GUID"},
		Spec:     &directoryv1.Object_Server{Server: &directoryv1.Server{}},
	}
	for name, c := range map[string]struct {
		stored  []*directory.Object
		unknown bool
	}{"empty": {}, "damaged": {[]*directory.Object{damaged}, true}} {
		changes := objects{}.apply(t, relay)
		for _, o := range c.stored {
			changes = append(changes, directory.Change{Action: directoryv1.Action_ACTION_DELETED, Before: o})
		}
		got := Of(t.Context(), Request{Stored: InMemory(c.stored), Changes: changes, Origin: Restored, Undo: func() string { return "run undo" }}).Texts()
		says := func(text string) bool {
			return slices.ContainsFunc(got, func(w string) bool { return strings.Contains(w, text) })
		}
		if says("configuration cannot be read") != c.unknown || says("run undo") {
			t.Errorf("%s: got %q", name, got)
		}
	}
}

func TestAReviewSurvivesItsChecks(t *testing.T) {
	stored := objects{}
	stored.apply(t, relay)
	req := Request{Stored: stored.inMemory(), Changes: stored.apply(t, "delete SMTPConnector internet"), Validated: true, Validation: []directory.Problem{{Rule: "of the store"}}}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	for _, c := range []struct {
		run  func(*comparison, context.Context)
		want string
	}{
		{func(*comparison, context.Context) { panic("a fault") }, "(a fault)"},
		{func(*comparison, context.Context) {
			cancel()
			<-t.Context().Done()
		}, "timed out"},
	} {
		got := review(ctx, req, []check{
			{run: c.run},
			{run: (*comparison).validation},
			{run: func(c *comparison, _ context.Context) { c.lossf("a loss") }, instant: true},
		})
		texts := got.Texts()
		if len(texts) != 3 || !slices.Equal(texts[:2], []string{"a loss", "of the store"}) || !strings.Contains(texts[2], c.want) || !got.MayBounce {
			t.Errorf("got %+v, want %q", got, c.want)
		}
	}
}

func TestAccountsOfDeletedRecipients(t *testing.T) {
	const account = "{kind: Account, name: BO@example.test, spec: {password: correct-horse-battery}}"
	for change, want := range map[string]int{
		"delete Recipient bo":                                 1,
		"delete Recipient ada":                                0,
		"delete Recipient bo\ndelete Account BO@example.test": 0,
		"delete Recipient bo\n" + recipient("bob", "bo@example.test", "mailbox: {homeServer: mail}"): 0,
	} {
		stored := objects{}
		stored.apply(t, relay+"\n"+account)
		if got := only(t, (*comparison).accountsLeft, Request{Stored: stored.inMemory(), Changes: stored.apply(t, change)}); len(got) != want {
			t.Errorf("%s: got %q", change, got)
		}
	}
}

func TestARedactedReviewQuotesNoSession(t *testing.T) {
	stored := objects{}
	stored.apply(t, relay+"\n"+clientsMX(officeRelay)+annAccount)
	changes := stored.apply(t, clientsMX("relay: {authenticatedMayNot: true}"))
	nodes := sessionsAtMail(sessionFrom("10.0.0.7"), sessionFrom("10.0.0.8", asAnn))
	got := only(t, (*comparison).recentClients, Request{Stored: stored.inMemory(), Changes: changes, Nodes: nodes, Redacted: true})
	if len(got) != 1 || got[0].Error() != "this change refuses 2 recent clients: 10.0.0.7, account ann, with 550 5.7.1 (relay of VirtualServer/mx)" {
		t.Errorf("got %q", got)
	}
}

func TestARedactedReviewQuotesNoBounce(t *testing.T) {
	stored := objects{}
	stored.apply(t, relay+"\n"+clientsMX(officeRelay))
	changes := stored.apply(t, connector("internet", `addressSpaces: ["SMTP:*"], smartHosts: [smtp.provider.test], restrictions: {maxMessageSize: 1000}`))
	nodes := sessionsAtMail(sessionFrom("10.0.0.7", withHabits("no SIZE")))
	got := only(t, (*comparison).recentClients, Request{Stored: stored.inMemory(), Changes: changes, Nodes: nodes, Redacted: true})
	if len(got) != 1 || got[0].Error() != "this change bounces the mail of 1 recent client: 10.0.0.7, with 5.2.3" {
		t.Errorf("got %q", got)
	}
}

// The counts for a series of rules would spell out the addresses that `queue list` hides.
func TestARedactedReviewCannotSearchQuotedAddresses(t *testing.T) {
	for _, match := range []string{"error ~ *secret@*", "authentication ~ *secret@*"} {
		for redacted, want := range map[bool]int{false: 1, true: 0} {
			stored := objects{}
			stored.apply(t, relay)
			nodes := &queuedOn{queues: queueUp(t, stored, []waiting{{adjust: func(env *mail.Envelope, _ *queuev1.SampledQueue, e *queuev1.SampledEntry) {
				e.LastError, env.Authentication = "451 From secret@example.test is not allowed", "dkim=pass header.i=secret@example.test"
			}}})}
			changes := stored.apply(t, "{kind: MailRule, name: r, spec: {match: '"+match+"', action: hold}}")
			if got := only(t, (*comparison).queuedMail, Request{Stored: stored.inMemory(), Changes: changes, Nodes: nodes, Redacted: redacted}); len(got) != want {
				t.Errorf("%s, redacted %v: got %q", match, redacted, got)
			}
		}
	}
}
