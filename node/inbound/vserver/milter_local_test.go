package vserver

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	mt "github.com/postroad/postroad/node/border/milter/miltertest"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/draft"
)

func TestMiltersJudgeLocalMail(t *testing.T) {
	var tracked []string
	s, f, discards := milterSite(t, "", mt.Script{
		"M<no@": {"r"}, "M<later@": {"t"}, "M<drop@": {"d"}, "R<x@": {"y551 5.1.6 moved|"}, "E": {"hX-Seen|yes|", "-bob@example.test|", "a"},
	}, func(d *Deps) { d.Refused = func(e mail.Event) { tracked = append(tracked, e.Sender+" "+e.Detail) } })
	s.book.set(t, strings.Replace(base, "fqdn: paris-1.example.test", "fqdn: paris-1.example.test, localMilters: [{name: m, address: /m, onFailure: accept}]", 1))
	submit := func(ctx context.Context, from, to string) string {
		d, err := draft.Read(strings.NewReader("Subject: cron\r\n\r\ntext\r\n"), t.TempDir())
		if err != nil {
			t.Fatal(err)
		}
		defer d.Close()
		address := func(local string) mail.Address { return mail.Address{Local: local, Domain: "example.test"} }
		e := &mail.Envelope{From: address(from), Recipients: []mail.Recipient{{Address: address("bob")}, {Address: address(to)}}, Local: true}
		err = s.set.SubmitLocal(ctx, &mail.Submission{Envelope: e, By: "paris-1.example.test", Complete: true}, d)
		if r, ok := errors.AsType[*LocalRefusal](err); ok {
			return fmt.Sprint(r.Temporary, " ", r)
		}
		return fmt.Sprint(err)
	}
	stopped, stop := context.WithCancel(t.Context())
	stop()
	for got, want := range map[string]string{
		submit(t.Context(), "no", "ada"):    "false milter m: 550",
		submit(t.Context(), "later", "ada"): "true milter m: 451",
		submit(t.Context(), "root", "x"):    "false milter m: 551 moved",
		submit(stopped, "root", "ada"):      "true the node is stopping",
	} {
		if !strings.HasPrefix(got, want) {
			t.Errorf("got %q, expected %q", got, want)
		}
	}
	if len(tracked) != 2 || tracked[1] != "root@example.test milter m: 551 moved; the message is kept in the folder pickup/bad" {
		t.Errorf("tracked %q, want the two permanent refusals", tracked)
	}
	got := fmt.Sprintln(submit(t.Context(), "drop", "ada"), submit(t.Context(), "root", "ada"), <-discards, <-discards, len(s.tray.got))
	if got != "<nil> <nil> bob discarded by milter m bob removed by a milter 1\n" || !strings.Contains(s.tray.text[0], "X-Seen: yes") {
		t.Errorf("%s%q", got, s.tray.text)
	}
	wantHeard(t, f, "Clocalhost|", "LMessage-ID|", "LDate|")
}
