package queue

import (
	"fmt"
	"io"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/codec"
	"github.com/postroad/postroad/store/spool"
)

// bodies counts the bodies that are opened, or fails to open them.
type bodies struct {
	Store
	opened int
	err    error
}

func (b *bodies) OpenBody(id spool.ID) (*spool.BodyReader, error) {
	if b.err != nil {
		return nil, b.err
	}
	b.opened++
	return b.Store.OpenBody(id)
}

func TestFiltersSeeTheHeader(t *testing.T) {
	sp := openSpool(t, t.TempDir())
	defer sp.Close()
	env := envelope(1, "b@x")
	body := sp.NewBody()
	io.WriteString(body, "Subject: =?iso-8859-1?q?Gr=FC=DFe?=\r\n aus Wien\r\nX-Tag: a\r\nx-tag : b\r\nX-Empty:\r\n\r\nX-Body: 1\r\n")
	if err := sp.Accept(spool.Incoming{ID: spool.ID(env.ID), Body: body, Envelope: codec.EncodeEnvelope(env), Recipients: 1}); err != nil {
		t.Fatal(err)
	}
	store := &bodies{Store: sp}
	it := Item{Envelope: env, details: &details{c: &Config{Store: store}, id: env.ID}}
	if Matcher(messageFilter(t, "sender = x@y and header = X-Tag"), "", nil)(it) || store.opened != 0 {
		t.Error("the header was read though the sender decides")
	}
	for text, want := range map[string]bool{
		`header.subject = "grüße aus wien"`:     true,
		`header.X-Tag = a and header.X-Tag = b`: true,
		`header.X-Tag != b`:                     false,
		`header.* =~ "^X-Tag: b$"`:              true,
		`header.* =~ "^X-Body"`:                 false,
		`header = X-Empty`:                      true,
		`header ~ x-t*`:                         true,
		`header != X-Body`:                      true,
		`header.X-Body = ""`:                    true,
		`header.X-Body ~ *`:                     false,
	} {
		if Matcher(messageFilter(t, text), "", nil)(it) != want || store.opened != 1 {
			t.Errorf("%s is not %v; read %d times", text, want, store.opened)
		}
	}
}

func TestUnreadableHeaderIsNotAbsent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig()
		f := messageFilter(t, "header != X-Scanned")
		back := ruleOf("back", withReport)
		back.Action.Match = Matcher(f, "", nil)
		defer g.start(func(c *Config) {
			c.Store = &bodies{Store: g.store, err: io.ErrUnexpectedEOF}
			c.Rules = []Rule{back}
		}).stop()
		g.send(1, "b@x")
		pass(time.Minute)
		equal(t, "delivered, returned or found", slices.Concat(g.agent.got(), g.reporter.got(), found(t, g.Runner, Search{Limit: 9, Filter: f})), nil)
		if got := g.act(t, Selection{Match: back.Action.Match}, withReport); got.Messages != 0 || len(got.Refused) != 1 {
			t.Errorf("deleting: %+v", got)
		}
		g.SetRules(nil)
		pass(time.Hour)
		equal(t, "without the rule", g.agent.got(), []string{"x b@x"})
	})
}

func TestFiltersSeeTheSource(t *testing.T) {
	mx := mail.GUID{1}
	node := mail.GUID{2}
	d := &details{c: &Config{VirtualServer: func(g mail.GUID) string { return map[mail.GUID]string{mx: "mx"}[g] }}}
	handed := mail.Envelope{FromNode: node, ClientHost: "10.0.0.1", Entry: mail.Source{VirtualServer: mx, Client: "2001:db8::1"}, Authentication: "spf=pass dmarc=fail"}
	for _, c := range []struct {
		env  mail.Envelope
		text string
		want filter.Verdict
	}{
		{handed, "virtualserver = MX and client = 2001:db8::/32 and client = [2001:db8:0::1] and submitter = stranger", filter.Yes},
		{handed, "client = 10.0.0.0/8 or authentication != dmarc=fail or authentication = spf=fail", filter.No},
		{mail.Envelope{ClientHost: "::ffff:10.0.0.1", Trusted: true}, "client = 10.0.0.0/8 and submitter = relay", filter.Yes},
		{mail.Envelope{Local: true}, `submitter = local and virtualserver != mx and client != 0.0.0.0/0 and authentication = ""`, filter.Yes},
		{mail.Envelope{FromNode: node, Account: "ada"}, "submitter = user and account = ada", filter.Yes},
		{mail.Envelope{FromNode: node}, "submitter = stranger or virtualserver != mx or client != ::1", filter.Unknown},
	} {
		if got := messageFilter(t, c.text).Judge(&itemRecord{Item: &Item{Envelope: &c.env, details: d}}); got != c.want {
			t.Errorf("%s: %v, want %v", c.text, got, c.want)
		}
	}
}

// paddedHeader stores a message whose Subject has padding between two words.
func paddedHeader(t testing.TB, padding string) (Store, *mail.Envelope) {
	sp := openSpool(t, t.TempDir())
	t.Cleanup(func() { _ = sp.Close() })
	env := envelope(1, "b@x")
	body := sp.NewBody()
	line := " " + strings.Repeat(padding, 900/len(padding)) + "\r\n"
	io.WriteString(body, "Subject: Urgent\r\n"+strings.Repeat(line, 1100)+" INVOICE 999 due\r\n\r\ntext\r\n")
	if err := sp.Accept(spool.Incoming{ID: spool.ID(env.ID), Body: body, Envelope: codec.EncodeEnvelope(env), Recipients: 1}); err != nil {
		t.Fatal(err)
	}
	return sp, env
}

// matching asks 1,000 rules about the Subject of a message, and returns the numbers of those that match.
func matching(t testing.TB, store Store, env *mail.Envelope, pattern string) (numbers []int) {
	it := Item{Envelope: env, details: &details{c: &Config{Store: store}, id: env.ID}}
	for n := range 1000 {
		f, err := filter.Parse(filter.Messages, fmt.Sprintf(`header.Subject ~ "`+pattern+`"`, n))
		if err != nil {
			t.Fatal(err)
		}
		if Matcher(f, "", nil)(it) {
			numbers = append(numbers, n)
		}
	}
	return numbers
}

// A long field is decoded once for all rules, and all of it counts.
func TestManyRulesShareALongSubject(t *testing.T) {
	store, env := paddedHeader(t, "invoice ")
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	got := matching(t, store, env, "urgent*invoice?%d d*")
	runtime.ReadMemStats(&after)
	if !slices.Equal(got, []int{999}) {
		t.Errorf("rules %v match", got)
	}
	if octets := after.TotalAlloc - before.TotalAlloc; octets > 100<<20 {
		t.Errorf("%d MiB were allocated for a Subject of 1 MB", octets>>20)
	}
}

func BenchmarkRulesOnALongSubject(b *testing.B) {
	for _, padding := range []string{"x", "invoice ", "äi"} {
		for _, pattern := range []string{"*invoice %d d*", "*invoice?%d*due", "*%d*urgent*"} {
			b.Run(padding+"/"+pattern, func(b *testing.B) {
				store, env := paddedHeader(b, padding)
				for b.Loop() {
					matching(b, store, env, pattern)
				}
			})
		}
	}
}
