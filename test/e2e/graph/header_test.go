//go:build integration

package graph

import (
	"encoding/base64"
	"io"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/header"
	"github.com/postroad/postroad/node/outbound/graph"
	"github.com/postroad/postroad/test/standin"
)

// people may stand in any field and in the envelope. blind stands only in the envelope and in Bcc.
func people() []mail.Address {
	return []mail.Address{
		{Local: "ann", Domain: "a.test"}, {Local: "Bob.B+tag", Domain: "b.test"}, {Local: "o'neil", Domain: "xn--bcher-kva.test"},
		{Local: "two words", Domain: "a.test"}, {Local: "x@y.test,z", Domain: "c.test"}, {Local: "SRS0=x=y=a.test=b", Domain: "c.test"},
	}
}

func drawMailbox(t *rapid.T) string {
	address := rapid.SampledFrom(people()).Draw(t, "address").String()
	if rapid.Bool().Draw(t, "capitals") {
		address = strings.ToUpper(address)
	}
	return strings.Replace(rapid.SampledFrom([]string{
		"%", "<%>", "Ann <%>", `"Berg, Ann" <%>`, "Berg, Ann <%>", "% (eve@e.test)", "eve@e.test <%>", `"\"<eve@e.test>, " <%>`, "Jürgen Groß <%>",
		"=?utf-8?q?M=C3=BCller=2C_J?= <%>", "=?utf-8?q?=3Ceve=40e.test=3E=2C?= <%>", "=?utf-8?q?a=0D=0ACc=3A_eve?= <%>", "\xe4\xff <%>", `"a: (b; " <%>`,
		"<@hop.test:%>", "team: %, eve@e.test;", "nobody:;", "<%", `"open <%>`, "(open %", "% eve@e.test", "root", "<>", "",
		strings.Repeat("long ", 300) + "<%>", strings.Repeat("ü", 75) + " <%>",
	}).Draw(t, "form"), "%", address, 1)
}

func drawField(t *rapid.T) string {
	name := rapid.SampledFrom([]string{
		"To:", "To:", "Cc:", "TO :", "cc\t:", "Bcc:", "BCC :", "Resent-To:", "Resent-Cc:", "Resent-Bcc:", "Resent-From:", "Apparently-To:", "Reply-To:",
		"X-Note: a\rTo:", "X-Note: a\r\rCc:", "X-Note: a\x00Cc:", "X-Note: a\nCc:", "X-Note: a\r\n \r\nTo:", "a stray line\r\nTo:", " To:", "From eve\r\nCc:",
	}).Draw(t, "name")
	list := rapid.SliceOfN(rapid.Custom(drawMailbox), 0, 4).Draw(t, "mailboxes")
	if strings.Contains(strings.ToLower(name), "bcc") {
		list = append(list, "blind@d.test")
	}
	return name + " " + strings.Join(list, rapid.SampledFrom([]string{", ", ",\r\n\t", "; ", ",,"}).Draw(t, "separator")) + "\r\n"
}

type text string

func (s text) Open() (io.ReadCloser, error) { return io.NopCloser(strings.NewReader(string(s))), nil }
func (s text) Size() int64                  { return int64(len(s)) }

func TestTheHeaderNamesExactlyTheRecipients(t *testing.T) {
	read := standin.ReadWithPython(t)
	rapid.Check(t, func(t *rapid.T) {
		must := func(err error) {
			if err != nil {
				t.Fatal(err)
			}
		}
		old := text(strings.Join(rapid.SliceOfN(rapid.Custom(drawField), 0, 6).Draw(t, "fields"), "") + "\r\nTo: eve@e.test\r\n")
		everybody := append(people(), mail.Address{Local: "blind", Domain: "d.test"})
		recipients := rapid.SliceOfN(rapid.SampledFrom(everybody), 1, 8).Draw(t, "recipients")

		fields, err := header.Of(old)
		must(err)
		content, err := header.Replace(old, graph.Address(fields, recipients))
		must(err)
		body, err := graph.OpenBody(content)
		must(err)
		sent, err := io.ReadAll(base64.NewDecoder(base64.StdEncoding, body))
		must(err)
		m, err := read(string(sent))
		must(err)

		var want []string
		for _, a := range recipients {
			want = append(want, a.Local+"@"+a.Domain)
		}
		slices.Sort(want)
		slices.Sort(m.To)
		if !slices.Equal(m.To, slices.Compact(want)) {
			t.Fatalf("the recipients are %q in\n%s", m.To, sent)
		}
		if shown, _, _ := strings.Cut("\r\n"+m.Content, "\r\n\r\n"); strings.Contains(shown, "blind@") {
			t.Fatalf("the blind recipient is shown in\n%s", m.Content)
		}
	})
}
