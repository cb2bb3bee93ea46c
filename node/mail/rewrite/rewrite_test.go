package rewrite_test

import (
	"cmp"
	"fmt"
	netmail "net/mail"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/prototext"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/header"
	"github.com/postroad/postroad/node/mail/rewrite"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

const oneAddress = `addresses {to: "devices@example.test"} `

func compile(t testing.TB, name, text string) (*rewrite.Rule, []rewrite.Fault) {
	t.Helper()
	var spec directoryv1.MailRule
	var match *filter.Filter
	err := prototext.Unmarshal([]byte(text), &spec)
	if err == nil && spec.GetMatch() != "" {
		match, err = filter.Parse(filter.Messages, spec.GetMatch())
	}
	if err != nil {
		t.Fatal(err)
	}
	return rewrite.Compile(name, &spec, match, time.Time{})
}

// rules compiles specs in the text form of protocol buffers. The rules are called r0, r1 and so on.
func rules(t testing.TB, specs ...string) (set rewrite.Set) {
	t.Helper()
	for i, text := range specs {
		rule, faults := compile(t, fmt.Sprint("r", i), text)
		if faults != nil {
			t.Fatal(faults)
		}
		set = append(set, rule)
	}
	return set
}

func address(text string) mail.Address {
	a, _ := mail.ParseAddress(text)
	return a
}

// message comes from a trusted client. Its header has LF for line ends.
func message(t testing.TB, from, head string, to ...string) rewrite.Message {
	t.Helper()
	fields, _, err := header.Read(strings.NewReader(strings.ReplaceAll(head+"\n", "\n", "\r\n")))
	if err != nil {
		t.Fatal(err)
	}
	m := rewrite.Message{Envelope: &mail.Envelope{From: address(from), Trusted: true, ClientHost: "10.20.4.11"}, Sender: address(from), Header: fields, Server: "paris-1"}
	for _, a := range to {
		m.Recipients = append(m.Recipients, address(a))
	}
	return m
}

func text(h header.Fields) string { return strings.ReplaceAll(string(h.Bytes()), "\r\n", "\n") }

func TestTable(t *testing.T) {
	set := rules(t, `
		addresses {address: "Root@db1.corp.example" to: "dba@example.test"}
		addresses {address: "keep@corp.example" to: "keep@corp.example"}
		addresses {pattern: '^(.+)@(\\w+)\\.lab\\.corp\\.example$' to: "${1}+${2}@example.test"}
		addresses {address: "@db1.corp.example" to: "db@example.test"}
		addresses {domain: "corp.example" to: "@example.test"}
		addresses {address: "late@corp.example" to: "never@example.test"}
		addresses {domain: "bücher.example" to: "@büro.example"}
		addresses {pattern: '@(\\w+)\\.local$' to: "@${1}.example.test"}
		addresses {pattern: '^(.*)=(.*)@split\\.test$' to: "${1}@${2}"}`)
	for old, want := range map[string]string{
		"ROOT@DB1.corp.example":      "dba@example.test",
		"keep@corp.example":          "keep@corp.example",
		"Ada@X1.lab.corp.example":    "Ada+X1@example.test",
		"cron@db1.corp.example":      "db@example.test",
		"cron@a.db1.corp.example":    "cron@example.test",
		"late@corp.example":          "late@example.test",
		`"a b"@corp.example`:         `"a b"@example.test`,
		"ada@xcorp.example":          "ada@xcorp.example",
		"ada@xn--bcher-kva.example":  "ada@xn--bro-hoa.example",
		"scan@mfp3.local":            "scan@mfp3.example.test",
		`"a@b.test,c=d"@split.test`:  `"a@b.test,c=d"@split.test`, // the result is no address
		"a=@split.test":              "a=@split.test",
		"ada=other.test@split.test":  "ada@other.test",
		"ada@lab.corp.example.other": "ada@lab.corp.example.other",
	} {
		if got := set.Apply(rewrite.Arrival, message(t, old, "")).Sender.String(); got != want {
			t.Errorf("%s becomes %s, want %s", old, got, want)
		}
	}
}

func TestFromOfDevices(t *testing.T) {
	const to = "<devices@example.test>"
	set := rules(t, oneAddress+`keep_in_reply_to: true`)
	for _, c := range []struct{ head, from, replyTo string }{
		{"From: Scanner <scan@mfp3.local>\n", "Scanner " + to, "Scanner <scan@mfp3.local>"},
		{"From: =?iso-8859-1?Q?B=FCro?=\n\t<scan@mfp3.local>\n", "=?iso-8859-1?Q?B=FCro?=\t" + to, "=?iso-8859-1?Q?B=FCro?=\t<scan@mfp3.local>"},
		{"From: \"a@b.test, \\\"c\\\"\" <scan@mfp3.local>\n", `"a@b.test, \"c\"" ` + to, `"a@b.test, \"c\"" <scan@mfp3.local>`},
		{"From: scan@mfp3.local (Floor 3, a@b.test)\n", "devices@example.test (Floor 3, a@b.test)", "scan@mfp3.local (Floor 3, a@b.test)"},
		{"From: <\"scan 3\"@[10.20.4.11]>\n", to, `<"scan 3"@[10.20.4.11]>`},
		{"From: scan@mfp3.local <scan@mfp3.local>\n", `"scan@mfp3.local" ` + to, `"scan@mfp3.local" <scan@mfp3.local>`},
		{"From: Scanner, Floor 3 <scan@mfp3.local>\n", `"Scanner, Floor 3" ` + to, `"Scanner, Floor 3" <scan@mfp3.local>`},
		{"From: \"Scanner <scan@mfp3.local\n", `"Scanner" ` + to, `"Scanner" <scan@mfp3.local>`},
		{"From: Scanner scan@mfp3.local\n", `"Scanner" ` + to, `"Scanner" <scan@mfp3.local>`},
		{"From: B\xfcro <scan@mfp3.local>\n", "=?utf-8?q?B=C3=BCro?= " + to, "=?utf-8?q?B=C3=BCro?= <scan@mfp3.local>"},
		{"From: =?utf-8?q?Scanner_=3Cscan=40mfp3.local=3E?=\n", `"Scanner" ` + to, `"Scanner" <scan@mfp3.local>`},
		{"From: =?utf-8?q?a=0D=0ABcc:_b?= <>\n", `"a  Bcc: b" ` + to, `"a  Bcc: b" <envelope@mfp3.local>`},
		{"From: MFP 3\n", `"MFP 3" ` + to, `"MFP 3" <envelope@mfp3.local>`},
		{"From: <scan>\n", to, "<envelope@mfp3.local>"},
		{"from :\n", to, "<envelope@mfp3.local>"},
		{"Subject: no From\n", to, "<envelope@mfp3.local>"},
		{"From: scan@mfp3.local\nReply-To: <>\n", "devices@example.test", "scan@mfp3.local"},
		{"From: scan@mfp3.local\nReply-To: ada@example.test\n", "devices@example.test", "ada@example.test"},
		{"From: Devices@example.test\n", "devices@example.test", ""},
	} {
		h := set.Apply(rewrite.Arrival, message(t, "envelope@mfp3.local", c.head)).Header
		if from, replyTo := strings.Join(h.Values("From"), "|"), strings.Join(h.Values("Reply-To"), "|"); from != c.from || replyTo != c.replyTo {
			t.Errorf("%q becomes\n%s", c.head, text(h))
		}
	}
}

func TestRules(t *testing.T) {
	const (
		head      = "From: Joe <joe@far.test>\n"
		departure = `stage: REWRITE_STAGE_DEPARTURE `
		percent   = `fields: "recipient" addresses {pattern: '^(.+)%(.+)@' to: "${1}@${2}"} addresses {address: "info@example.test" to: "owner@far.test"}`
	)
	stranger := func(m *rewrite.Message) { m.Envelope.Trusted = false }
	null := func(m *rewrite.Message) {
		m.Envelope.From = mail.Address{}
		m.Sender = mail.Address{}
	}
	for name, c := range map[string]struct {
		rules []string
		head  string
		to    []string
		with  func(*rewrite.Message)
		want  string // the envelope, then the header
	}{
		"conditions see the message as it came, and tables the result of earlier rules": {
			rules: []string{oneAddress, `match: "sender = joe@far.test" addresses {domain: "example.test" to: "@new.test"}`, `match: "sender = devices@example.test"` + oneAddress},
			want:  "devices@new.test []\nFrom: Joe <devices@new.test>\n"},
		"another network": {rules: []string{`match: "client = 10.99.0.0/16"` + oneAddress}, want: "joe@far.test []\n" + head},
		"another server":  {rules: []string{`servers: "oslo-1"` + oneAddress}, want: "joe@far.test []\n" + head},
		"a condition on the header": {rules: []string{`match: 'header.Subject = "Grüße"' fields: "sender"` + oneAddress}, head: "Subject: =?utf-8?q?Gr=C3=BC=C3=9Fe?=\n",
			want: "devices@example.test []\nSubject: =?utf-8?q?Gr=C3=BC=C3=9Fe?=\n"},
		"only the recipients that match": {rules: []string{`match: "recipient = b@x.test" fields: ["sender", "recipient"]` + oneAddress}, to: []string{"a@x.test", "b@x.test"},
			want: "devices@example.test [a@x.test devices@example.test]\n" + head},
		"lists and groups keep their form": {rules: []string{`fields: "To" addresses {domain: "x.test" to: "@y.test"}`},
			head: "TO: team: a@x.test,\n \"b@x.test\" <b@X.test>;, c@z.test\nCc: d@x.test\n", want: "joe@far.test []\nTO: team: a@y.test,\n \"b@x.test\" <b@y.test>;, c@z.test\nCc: d@x.test\n"},
		"the null sender of a client stays": {rules: []string{oneAddress}, with: null, want: " []\nFrom: Joe <devices@example.test>\n"},
		"our report gets a sender": {rules: []string{departure + oneAddress}, with: func(m *rewrite.Message) { null(m); m.Envelope.System = true },
			want: "devices@example.test []\nFrom: Joe <devices@example.test>\n"},

		"a stranger keeps sender and authors": {
			rules: []string{oneAddress + `headers {replace: "from" value: "ceo@example.test"} headers {add: "Sender" value: "ceo@example.test"} headers {add: "X-Outside" value: "yes"}`},
			with:  stranger, want: "joe@far.test []\n" + head + "X-Outside: yes\n"},
		"a stranger behind a relay keeps them too, and the evidence": {rules: []string{oneAddress + `headers {remove: "Authentication-Results"}`},
			head: head + "Authentication-Results: x\n", with: func(m *rewrite.Message) { m.Foreign = true }, want: "joe@far.test []\n" + head + "Authentication-Results: x\n"},
		"a rule for strangers, at departure": {rules: []string{departure + `match: "submitter = stranger"` + oneAddress}, with: stranger,
			want: "devices@example.test []\nFrom: Joe <devices@example.test>\n"},
		"not at arrival":      {rules: []string{`match: "submitter = stranger"` + oneAddress}, with: stranger, want: "joe@far.test []\n" + head},
		"not by the way":      {rules: []string{departure + `match: "submitter != user"` + oneAddress}, with: stranger, want: "joe@far.test []\n" + head},
		"not for forged mail": {rules: []string{departure + `match: "submitter = stranger"` + oneAddress}, with: func(m *rewrite.Message) { stranger(m); m.Forged = true }, want: "joe@far.test []\n" + head},
		"a stranger reaches an alias, but cannot relay": {rules: []string{percent}, to: []string{"a%far.test@example.test", "info@example.test"}, with: stranger,
			want: "joe@far.test [a%far.test@example.test owner@far.test]\n" + head},
		"a trusted client can": {rules: []string{percent}, to: []string{"a%far.test@example.test"}, want: "joe@far.test [a@far.test]\n" + head},

		"edits": {rules: []string{`headers {remove: "x-originating-ip"} headers {remove: "Received" pattern: "INNER"} headers {add: "Subject" value: "none"}
			headers {replace: "Subject" pattern: "^(.*)$" value: "[scan] ${1} $$5"} headers {replace: "Subject" value: "later"} headers {add: "X-Cost" value: "$1"}`},
			head: "Received: from inner\nReceived: from outer\nX-Originating-IP: 1\nSubject: =?utf-8?q?a?=\n b\nX-Originating-IP: 2\n",
			want: "joe@far.test []\nReceived: from outer\nSubject: [scan] =?utf-8?q?a?= b $5\nX-Cost: $1\n"},
		"values are encoded": {rules: []string{`headers {replace: "Subject" pattern: "(.*)" value: "Büro ${1}"} headers {add: "Reply-To" value: "Büro <a@example.test>"}`},
			head: "Subject: =?utf-8?q?a=0D=0Ab?=\n", want: "joe@far.test []\nSubject: =?utf-8?q?B=C3=BCro_a__b?=\nReply-To: =?utf-8?q?B=C3=BCro?= <a@example.test>\n"},
		"a capture in Latin-1 does not spoil the value": {rules: []string{`headers {replace: "Subject" pattern: "(.*)" value: "Büro ${1}"}`},
			head: "Subject: K\xf6ln\n", want: "joe@far.test []\nSubject: =?utf-8?q?B=C3=BCro_K=C3=B6ln?=\n"},
		"a capture ends no field": {rules: []string{`headers {replace: "Subject" pattern: "(?s)(.*)" value: "${1}"}`}, head: "Subject: a\rBcc: b@far.test\x00\n",
			want: "joe@far.test []\nSubject: a Bcc: b@far.test \n"},
	} {
		t.Run(name, func(t *testing.T) {
			set := rules(t, c.rules...)
			m := message(t, "joe@far.test", cmp.Or(c.head, head), c.to...)
			if c.with != nil {
				c.with(&m)
			}
			before := fmt.Sprint(m.Recipients, m.Header)
			res := set.Apply(set[0].Stage, m)
			if got := fmt.Sprintf("%s %v\n%s", res.Sender, res.Recipients, text(res.Header)); got != c.want {
				t.Errorf("got\n%s\nwant\n%s\n%s", got, c.want, res.Summary())
			}
			if res.HeaderChanged() == slices.Equal(res.Header, m.Header) {
				t.Errorf("HeaderChanged is %v", res.HeaderChanged())
			}
			if fmt.Sprint(m.Recipients, m.Header) != before {
				t.Error("the message itself was changed")
			}
		})
	}
}

func TestDerivedAddresses(t *testing.T) {
	set := rules(t, `addresses {address: "fixed@a.test" to: "all@b.test"} addresses {domain: "a.test" to: "@b.test"}`,
		`match: "connector = provider" addresses {domain: "b.test" to: "@c.test"}`, `match: "account = other" addresses {to: "@d.test"}`)
	for old, want := range map[string]string{"ada@a.test": "[ada@b.test ada@c.test]", "fixed@a.test": "[]", "ada@z.test": "[]"} {
		var got []mail.Address
		for _, s := range set.Derived(message(t, old, ""), "FROM", address(old)) {
			got = append(got, s.New)
		}
		if fmt.Sprint(got) != want {
			t.Errorf("%s may become %v, want %s", old, got, want)
		}
	}
}

func TestFaults(t *testing.T) {
	for spec, want := range map[string]string{
		``: "addresses: is missing",
		`addresses {address: "a@b.test" domain: "b.test" to: "@c.test"}`:    "addresses[0]: has more than one",
		`addresses {address: "root" to: "@c.test"}`:                         `addresses[0].address: address "root"`,
		`addresses {domain: "*.b.test" to: "@c.test"}`:                      `addresses[0].domain: "*.b.test" is no domain`,
		`addresses {domain: "b.test"}`:                                      "addresses[0].to: is missing",
		`addresses {to: "c.test"}`:                                          "addresses[0].to: \"c.test\" is no valid address",
		`addresses {to: "jörg@c.test"}`:                                     "ASCII",
		`addresses {to: "${1}@c.test"}`:                                     "there is no pattern",
		`addresses {pattern: "(.*)@" to: "$1@c.test"}`:                      "has $1; write ${1}",
		`addresses {pattern: "(.*)@" to: "${2}@c.test"}`:                    "no such group",
		`addresses {pattern: "(?!a)" to: "@c.test"}`:                        "addresses[0].pattern: invalid or unsupported Perl syntax",
		`fields: "Subject"` + oneAddress:                                    `fields[0]: is "Subject"`,
		`fields: "To" keep_in_reply_to: true ` + oneAddress:                 "keepInReplyTo: counts only",
		`fields: "From" reports_to: "a@b.test"` + oneAddress:                "reportsTo: counts only",
		`match: "attempts > 1"` + oneAddress:                                "match: has the field attempts",
		`match: "connector = x" stage: REWRITE_STAGE_ARRIVAL ` + oneAddress: "stage: is arrival",
		`headers {add: "A" remove: "B"}`:                                    "headers[0]: must have exactly one",
		`headers {add: "X-A: b" value: "c"}`:                                "is no name of a header field",
		`headers {add: "X-A" value: "b\r\nBcc: c"}`:                         "headers[0].value: has a line break",
		`headers {add: "X-A" value: "b" pattern: "c"}`:                      "headers[0].pattern: counts only",
		`headers {replace: "X-A"}`:                                          "headers[0].value: is missing",
	} {
		if _, faults := compile(t, "r", spec); len(faults) != 1 || !strings.Contains(faults[0].Error(), want) {
			t.Errorf("%s: %v, want %s", spec, faults, want)
		}
	}
}

// Whatever a client writes, the header keeps its fields, and From has the one address of the rule.
func FuzzApply(f *testing.F) {
	set := rules(f, oneAddress+`keep_in_reply_to: true fields: ["From", "To"] headers {replace: "Subject" pattern: "(?s)(.*)" value: "ü ${1}"}`)
	for _, seed := range []string{"a <b@c>", "\"a\rb\" <c@d", "(a@b) c@[1.2.3.4]", "=?utf-8?q?=0A?= x", "g: \"a\"@b;", "a.\"b\"@c"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, value string) {
		if strings.Contains(value, "\n") {
			return // it would be several fields to begin with
		}
		res := set.Apply(rewrite.Arrival, message(t, "a@b.test", "From:"+value+"\nTo:"+value+"\nSubject:"+value+"\n"))
		again, _, err := header.Read(strings.NewReader(string(res.Header.Bytes()) + "\r\n"))
		if err != nil || !slices.Equal(again, res.Header) || len(again) > 4 || strings.Contains(again[2].Unfolded(), "\r") {
			t.Fatalf("%q, %v", res.Header, err)
		}
		from := again.Values("From")[0]
		if list, err := netmail.ParseAddressList(from); err == nil && len(value) < 500 {
			for _, a := range list {
				if a.Address != "devices@example.test" {
					t.Fatalf("From is %q", from)
				}
			}
		}
	})
}

func BenchmarkTableOfPairs(b *testing.B) {
	for _, size := range []int{10, 10_000, 100_000} {
		var spec strings.Builder
		for i := range size {
			fmt.Fprintf(&spec, `addresses {address: "user%d@corp.example" to: "person%d@example.test"}`, i, i)
		}
		last := fmt.Sprintf("user%d@corp.example", size-1)
		set := rules(b, spec.String())
		m := message(b, last, "From: Ada <"+last+">\n")
		b.Run(fmt.Sprint(size), func(b *testing.B) {
			for b.Loop() {
				if set.Apply(rewrite.Arrival, m).Sender.Domain != "example.test" {
					b.Fatal("the sender stays")
				}
			}
		})
	}
}
