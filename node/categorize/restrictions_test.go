package categorize_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/postroad/postroad/node/categorize"
	"github.com/postroad/postroad/node/mail"
)

// people makes recipients of lines "NAME SPEC"; each has NAME@example.test unless it says otherwise.
func people(lines string) (yaml string) {
	for line := range strings.Lines(strings.TrimSpace(lines)) {
		name, spec, _ := strings.Cut(strings.TrimSpace(line), " ")
		if !strings.Contains(spec, "addresses") {
			spec += ", addresses: [" + name + "@example.test]"
		}
		yaml += fmt.Sprintf("---\n{kind: Recipient, name: %s, spec: {%s}}\n", name, strings.ReplaceAll(spec, "BOX", "mailbox: {homeServer: paris-1}"))
	}
	return yaml
}

func guardedBook(t testing.TB) *book {
	crowd := ""
	for i := range 25 {
		crowd += fmt.Sprintf("c%d BOX, person: {office: Hall}\n", i)
	}
	return newBook(t, people(crowd+`crowd group: {filter: office = Hall}
		closed group: {members: [alice]}, restrictions: {authenticatedSendersOnly: true}, addresses: [closed@example.test, "*@rest.test"]
		open group: {members: [closed, bob, shy]}
		door mailbox: {homeServer: paris-1, forwardTo: closed@example.test}
		shy BOX, restrictions: {authenticatedSendersOnly: true}, addresses: [shy@example.test, postmaster@rest.test]
		small BOX, restrictions: {maxReceiveSize: 1000, maxSendSize: 2000, maxRecipients: 2}
		herald BOX, restrictions: {maxRecipients: 30}
		picky BOX, restrictions: {acceptFrom: [all, crowd, "@friend.test", "@*.below.test", dave@example.test], rejectFrom: [c1, foe@friend.test]}
		deaf BOX, restrictions: {rejectFrom: ["<>"]}
		tb contact: {targetAddress: TB@contoso.test}, addresses: [tb@contoso.test, tim@example.test]
		unix contact: {targetAddress: unix@shared.test}, addresses: [unix@shared.test]
		self contact: {targetAddress: self@example.test}
		partners group: {members: [tb, unix]}
		news group: {members: [alice, bob, tb, picky], owner: chief, reportToOwner: true}
		digest group: {members: [news, c0], owner: herald, reportToOwner: true}
		both group: {members: [news, c0]}
		void group: {members: [empty], owner: chief, reportToOwner: true}
		voids group: {members: [void], owner: chief, reportToOwner: true}
		wheel group: {members: [spoke], owner: chief, reportToOwner: true}
		spoke mailbox: {homeServer: paris-1, forwardTo: hub@example.test}
		hub group: {members: [wheel, spoke]}
		spiral group: {members: [turn, ping], owner: chief, reportToOwner: true}
		turn mailbox: {homeServer: paris-1, forwardTo: exit@example.test}
		exit group: {members: [turn, bob]}
		orphan group: {members: [alice], owner: gone, reportToOwner: true}
		masses group: {members: [crowd], owner: herald, reportToOwner: true}`), `---
{kind: RecipientPolicy, name: rest, spec: {domains: [{domain: rest.test}]}}
---
{kind: Account, name: press, spec: {sendAs: [herald@example.test, closed@example.test]}}
`)
}

// message reads "SENDER RECIPIENT... OPTION...". A name alone is in example.test.
func message(t testing.TB, text string) *mail.Envelope {
	e := &mail.Envelope{}
	for i, word := range strings.Fields(text) {
		switch option, value, _ := strings.Cut(word, "="); option {
		case "<>":
		case "account":
			e.Account = value
		case "size":
			fmt.Sscan(value, &e.SentSize)
			e.Size = e.SentSize + 300
		case "local":
			e.Local = true
		case "report":
			e.System = true
		case "node":
			e.FromNode = paris2
		case "resolved":
			e.Resolved = true
		default:
			if !strings.Contains(word, "@") {
				word += "@example.test"
			}
			to := envelope(t, word).Recipients[0]
			if i == 0 {
				e.From = to.Address
			} else {
				e.Recipients = append(e.Recipients, to)
			}
		}
	}
	return e
}

// fate is who gets a message and who does not, and the same for its copies: "a b:5.7.1 [owner: c]".
func fate(t *testing.T, c *categorize.Categorizer, e *mail.Envelope) string {
	t.Helper()
	r, err := c.Resolve(e)
	if err != nil {
		t.Fatal(err)
	}
	var words []string
	for _, to := range r.Targets {
		words = append(words, to.Address.Local)
	}
	if len(words) > 9 {
		words = []string{fmt.Sprint(len(words))}
	}
	for _, f := range r.Failed {
		words = append(words, f.Address.Local+":"+f.Outcome.Status.String())
	}
	for _, e := range r.Copies {
		words = append(words, "["+e.From.Local+": "+fate(t, c, e)+"]")
	}
	return strings.Join(words, " ")
}

func fates(t *testing.T, cases map[string]string) {
	t.Helper()
	c := categorize.New(guardedBook(t), paris1)
	for text, want := range cases {
		if got := fate(t, c, message(t, text)); got != want {
			t.Errorf("%s: %q, want %q", text, got, want)
		}
	}
}

func TestAuthenticatedSendersOnly(t *testing.T) {
	fates(t, map[string]string{
		"bob closed":                      "closed:5.7.1",
		"bob closed account=bob":          "alice",
		"bob closed local":                "alice",
		"<> closed":                       "closed:5.7.1",
		"bob closed+tag":                  "closed+tag:5.7.1",
		"bob any@rest.test":               "any:5.7.1",
		"bob door":                        "closed:5.7.1",
		"bob open":                        "bob closed:5.7.1 shy:5.7.1",
		"bob shy open":                    "bob shy:5.7.1 closed:5.7.1",
		"bob postmaster@rest.test":        "shy",
		"bob shy closed node":             "shy:5.7.1 closed:5.7.1",
		"bob shy closed node account=bob": "shy alice",
		"bob shy closed node resolved":    "shy closed:5.7.1",
	})
}

func TestAcceptAndRejectFrom(t *testing.T) {
	const yes, no = "picky", "picky:5.7.1"
	fates(t, map[string]string{
		"a picky":                     yes, // another address of a member
		"partner picky":               yes, // in a group of the group
		"c0 picky":                    yes, // by query
		"c1 picky":                    no,
		"c1+x picky":                  no,
		"dave+x picky":                yes,
		"all picky":                   no, // the group is none of its members
		"x@Friend.test picky":         yes,
		"foe@friend.test picky":       no,
		"x@nofriend.test picky":       no,
		"x@a.below.test picky":        yes,
		"x@below.test picky":          no,
		"<> picky":                    no,
		"<> deaf":                     "deaf:5.7.1",
		"x@outside.test deaf":         "deaf",
		"alice picky account=chief":   no,
		"alice picky account=gateway": yes, // nobody knows whose that is
	})
}

func TestReportsAndRestrictions(t *testing.T) {
	fates(t, map[string]string{
		"<> shy picky deaf small report size=9000": "shy picky deaf small",
		"<> closed report":                         "closed:5.7.1",
		"<> door report":                           "closed:5.7.1",
		"<> open report":                           "bob closed:5.7.1 shy:5.7.1",
		"<> closed report local":                   "alice",
	})
	c := categorize.New(guardedBook(t), paris1)
	for text, want := range map[string]bool{"closed": false, "closed account=bob": false, "closed account=gateway": false, "closed account=press": true} {
		if got := c.Genuine(message(t, text)); got != want {
			t.Errorf("%s: genuine is %v", text, got)
		}
	}
}

func TestLimitsOfRecipients(t *testing.T) {
	fates(t, map[string]string{
		"bob small alice size=1000":                "small alice",
		"bob small alice size=1001":                "alice small:5.2.3",
		"small alice size=2000":                    "alice",
		"small alice size=2001":                    "alice:5.2.3",
		"<> alice size=2001 account=small":         "alice:5.2.3",
		"small alice a bob":                        "alice bob",
		"small all":                                "all:5.5.3",
		"bob all account=Small":                    "all:5.5.3",
		"herald crowd":                             "crowd:5.5.3",
		"herald crowd node":                        "crowd:5.5.3",
		"herald crowd account=bob":                 "crowd:5.5.3",
		"herald crowd account=gateway":             "crowd:5.5.3",
		"herald crowd account=herald":              "25",
		"herald crowd account=herald@example.test": "25",
		"herald crowd account=press":               "25",
		"herald crowd local":                       "25",
	})
}

func TestContactsWithTheirOwnTarget(t *testing.T) {
	fates(t, map[string]string{
		"bob tb@contoso.test tim":           "TB",
		"bob partners":                      "TB unix",
		"bob unix+x@shared.test":            "unix+x",
		"bob tb@contoso.test node resolved": "TB",
		"bob self":                          "self",
	})
}

func TestForwardingIsFollowedOnce(t *testing.T) {
	fates(t, map[string]string{"bob dave node": "dave out", "bob dave node resolved": "dave", "bob carol node resolved": "bob"})
}

func TestExplainRestrictions(t *testing.T) {
	c := categorize.New(guardedBook(t), paris1)
	from := func(name string) mail.Address { return message(t, name).From }
	for _, k := range []struct {
		to      string
		q       categorize.Question
		targets int
		line    string
	}{
		{"closed", categorize.Question{Anybody: true}, 1, "without --sender, an allowed sender is assumed"},
		{"closed", categorize.Question{Envelope: mail.Envelope{From: from("bob")}}, 0, "closed takes mail only from authenticated senders"},
		{"picky", categorize.Question{Envelope: mail.Envelope{From: from("c1")}}, 0, "the entry c1 names the sender"},
		{"small", categorize.Question{Anybody: true, Envelope: mail.Envelope{SentSize: 1001}}, 0, "small takes messages of up to 1000 bytes"},
		{"crowd", categorize.Question{Anybody: true}, 0, "25 recipients fit the filter of crowd: office = Hall"},
		{"crowd", categorize.Question{Envelope: mail.Envelope{From: from("herald"), Local: true}}, 25, "the sender may write to 30 recipients at a time"},
		{"news", categorize.Question{Anybody: true}, 4, "news is a list: its members get the message from its owner chief@example.test, who gets the reports"},
	} {
		x, err := c.Explain(k.to+"@example.test", k.q)
		targets := 0
		for _, m := range x.Messages {
			targets += len(m.Targets)
		}
		if err != nil || targets != k.targets || !slices.Contains(x.Lines, k.line) {
			t.Errorf("%s: %v, %d targets, %q", k.to, err, targets, x.Lines)
		}
	}
}
