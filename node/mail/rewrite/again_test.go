package rewrite_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/header"
	"github.com/postroad/postroad/node/mail/rewrite"
)

// stored returns a message as a later node has it after the rules, with only its last recipient.
func stored(set rewrite.Set, m rewrite.Message) rewrite.Message {
	res := set.Apply(rewrite.Arrival, m)
	env := *m.Envelope
	env.From = res.Sender
	env.RewriteTrail = res.Trail(m)
	env.Resolved = true
	m.Envelope = &env
	m.Sender = res.Sender
	m.Recipients = res.Recipients[len(res.Recipients)-1:]
	m.Header = append(header.Fields{"Received: by us\r\n"}, res.Header...)
	return m
}

const scanHeader = "From: scan@mfp3.local\nX-Secret: 1\nSubject: contract\n"

func TestAgainUndoesTheOldRules(t *testing.T) {
	const prefix = `headers {replace: "Subject" pattern: "(.*)" value: "[scan] ${1}"} `
	const first = `match: "recipient = first@far.test" `
	old := first + `addresses {to: "wrong@example.test"} keep_in_reply_to: true headers {remove: "X-Secret"} ` + prefix
	for name, c := range map[string]struct{ now, sender, head string }{
		"corrected": {first + oneAddress + prefix, "devices@example.test", "From: devices@example.test\nSubject: [scan] contract\nX-Secret: 1\n"},
		"unchanged": {old, "wrong@example.test", "From: wrong@example.test\nSubject: [scan] contract\nReply-To: scan@mfp3.local\n"},
		"ended":     {`match: "sender = other@mfp3.local" ` + oneAddress, "scan@mfp3.local", "From: scan@mfp3.local\nSubject: contract\nX-Secret: 1\n"},
	} {
		m := stored(rules(t, old), message(t, "scan@mfp3.local", scanHeader, "first@far.test", "second@far.test"))
		for round := range 2 { // the message may fail a second time
			fix, ok := rules(t, c.now).Again(m)
			if got := text(fix.Header); !ok || fix.Sender.String() != c.sender || got != "Received: by us\n"+c.head {
				t.Errorf("%s, round %d: %v, from %s:\n%s", name, round, ok, fix.Sender, got)
			}
			m.Envelope.From = fix.Sender
			m.Envelope.RewriteTrail = fix.Trail
			m.Header = fix.Header
		}
	}
}

func TestAgainReplacesOnlyWhatTheClientNamed(t *testing.T) {
	table := func(from, to string) string {
		return fmt.Sprintf(`fields: "recipient" addresses {address: %q to: %q}`, from, to)
	}
	const named = "fax@example.test"
	wrong := table(named, "wrong@far.test")
	right := table(named, "right@far.test")
	unrelated := table("other@far.test", "right@far.test")
	for name, c := range map[string]struct{ old, now, failed, original, want string }{
		"a corrected entry":            {wrong, right, "wrong@far.test", named, "right@far.test"},
		"an unchanged entry":           {wrong, wrong, "wrong@far.test", named, "stays"},
		"a new entry":                  {unrelated, right, named, "", "right@far.test"},
		"a forward of the wrong one":   {wrong, right, "home@far.test", named, "right@far.test"},
		"a member of a group":          {unrelated, table("member@far.test", "right@far.test"), "member@far.test", named, "stays"},
		"an ORCPT that the client set": {wrong, unrelated, "third@far.test", "other@far.test", "stays"},
	} {
		m := stored(rules(t, c.old), message(t, "scan@mfp3.local", scanHeader, named))
		r := mail.Recipient{Address: address(c.failed)}
		m.Recipients = []mail.Address{r.Address}
		if c.original != "" {
			r.Original = address(c.original).Original()
		}
		fix, _ := rules(t, c.now).Again(m)
		others, stays := fix.Instead(r)
		var got []string
		for _, o := range others {
			got = append(got, o.Address.String())
		}
		if stays {
			got = append(got, "stays")
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%s: %v, want %s", name, got, c.want)
		}
	}
}

func TestAgainAppliesNothingTwice(t *testing.T) {
	set := rules(t, `headers {replace: "Subject" pattern: "(.*)" value: "[scan] ${1}"}`)
	long := stored(set, message(t, "scan@mfp3.local", "Subject: "+strings.Repeat("long ", 4000)+"\n", "a@far.test"))
	edited := stored(set, message(t, "scan@mfp3.local", "Subject: contract\n", "a@far.test"))
	edited.Header[1] = "Subject: [spam] [scan] contract\r\n"
	for name, m := range map[string]rewrite.Message{"too long for a trail": long, "edited by a milter": edited} {
		if _, ok := set.Again(m); ok || len(m.Envelope.RewriteTrail) > 200 {
			t.Errorf("%s: the rules were applied again, or the trail has %d bytes", name, len(m.Envelope.RewriteTrail))
		}
	}
	m := stored(set, message(t, "scan@mfp3.local", "Subject: contract\n", "a@far.test"))
	for trail := m.Envelope.RewriteTrail; len(trail) > 1; {
		trail = trail[:len(trail)-1]
		m.Envelope.RewriteTrail = trail
		if _, ok := set.Again(m); ok {
			t.Errorf("the cut trail %q was used", trail)
		}
	}
}

func TestAgainBringsNoBccBack(t *testing.T) {
	m := stored(rules(t, `headers {remove: "Bcc"}`), message(t, "scan@mfp3.local", "Bcc: boss@example.test\nSubject: a\n", "a@far.test"))
	if fix, ok := rules(t).Again(m); !ok || strings.Contains(text(fix.Header), "boss") {
		t.Errorf("%v:\n%s", ok, text(fix.Header))
	}
}
