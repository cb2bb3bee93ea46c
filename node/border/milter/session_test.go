package milter

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	mt "github.com/postroad/postroad/node/border/milter/miltertest"
	"github.com/postroad/postroad/node/mail"
)

const (
	passes      = "s > p q"
	unavailable = "milter a: 451 4.7.1 The mail filter is not available, try again later"
)

func TestDialogue(t *testing.T) {
	run(t, nil, func(r *rig) {
		r.send(letter)
		synctest.Wait()
		r.is(strings.ReplaceAll(r.a.Heard(), mail.ID{}.String(), "ID"), `O
DCj|mx.test|{daemon_name}|mx.test|v|Postroad 1|_|unknown [192.0.2.1]|
C[192.0.2.1]|4AB192.0.2.1|
Hc.test|
DMi|ID|{mail_addr}|s@x.test|{mail_host}|x.test|{mail_mailer}|smtp|{client_addr}|192.0.2.1|{client_name}|unknown|
M<s@x.test>|SIZE=9|SMTPUTF8|
DRi|ID|{rcpt_addr}|p@x.test|{rcpt_host}|x.test|{rcpt_mailer}|smtp|
R<p@x.test>|
DRi|ID|{rcpt_addr}|q@x.test|{rcpt_host}|x.test|{rcpt_mailer}|smtp|
R<q@x.test>|NOTIFY=NEVER|
DTi|ID|
T
LX|1|
LSubject| two
	lines|
Lx|2|
LX|3|
DNi|ID|
N
Btext`+"\r\n"+`
DEi|ID|
E
A
Q`)
	})
}

func TestNegotiation(t *testing.T) {
	large := letter + strings.Repeat("line\r\n", 100_000)
	own := script{"O": {mt.Options(6, 0) + mt.Number(0) + "{client_addr} {j}|"}}
	for name, c := range map[string]struct {
		script      script
		text, heard string
		times       int
	}{
		"no replies":    {script{"O": {mt.Options(6, 0xff080)}, "C": nil, "H": nil, "M": nil, "R": nil, "T": nil, "L": nil, "N": nil, "B": nil}, large, "\nB", 10},
		"skip":          {script{"O": {mt.Options(6, 0x400)}, "B": {"s"}}, large, "\nB", 1},
		"no body":       {script{"O": {mt.Options(6, 0x10)}}, large, "\nB", 0},
		"empty body":    {nil, "X: 1\r\n\r\n", "\nB", 0},
		"huge field":    {nil, "X: " + strings.Repeat("y\r\n ", 50_000) + "y\r\n\r\n", "\nLX|y", 1},
		"version 2":     {script{"O": {mt.Options(2, 0)}}, letter, "\nT", 0},
		"leading space": {script{"O": {mt.Options(6, 0x100000)}}, letter, "LX| 1|\nLSubject|  two\n\tlines|\nLx|2|", 1},
		"own macros":    {own, letter, "DC{client_addr}|192.0.2.1|{j}|mx.test|\n", 1},
		"other stages":  {own, letter, "DMi|", 1},
		"progress":      {script{"M": {mt.Sleep, "p", mt.Sleep, "p", mt.Sleep, "c"}}, letter, "\nM", 1},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, c.script, func(r *rig) {
				got, _ := r.send(c.text)
				r.is(got, passes)
				r.heard(&r.a, c.heard, c.times)
				r.heard(&r.a, "\nE", 1)
			})
		})
	}
}

// Each script meets two messages of one session.
func TestVerdicts(t *testing.T) {
	const rejected = "milter a: 550 5.7.1 Command rejected"
	for _, c := range []struct {
		script script
		want   string
	}{
		{script{"C": {"r"}}, rejected},
		{script{"C": {"a"}, "M": {"r"}}, passes},
		{script{"H": {"d"}}, passes},
		{script{"H": {"4"}}, "milter a: 421 4.7.0 Closing the connection"},
		{script{"M": {"a"}, "E": {"r"}}, passes},
		{script{"M": {"y450 100%% sure\x1b|"}}, `milter a: 450 4.7.1 100% sure\u001b`},
		{script{"R<p": {"t"}}, "s > q"},
		{script{"R<q": {"d"}}, "discarded by milter a"},
		{script{"T": {"r"}}, rejected},
		{script{"Lx": {"r"}}, rejected},
		{script{"B": {"r"}}, rejected},
		{script{"E": {"hA|1|", "bnew", "y554-5.6.0 one\r\n554 5.6.0 two|"}}, "milter a: 554 5.6.0 one two"},
		{script{"E": {"qa\r\nvirus|", "c"}}, "milter a: a virus"},
		{script{"E": {"q|", "a"}}, "milter a: no reason given"},
		{script{"E": {"-<p@X.test>|", "+<q@x.test>|", "2n@x.test|NOTIFY=NEVER|", "-<z@x.test>|", "e<o@x.test>|", "a"}}, "o > q n"},
		{script{"E": {"-<p>|", "+n|", `+<"a@b">|`, "e<o>|", "a"}}, "o > q n a@b"},
		{script{"E": {"e<>|", "-p@x.test|", "+p@x.test|", "a"}}, " > p q"},
		{script{"E": {"-p@x.test|", "-q@x.test|", "a"}}, "discarded by milter a"},
	} {
		run(t, c.script, func(r *rig) {
			s := r.session()
			for range 2 {
				m := r.begin(s, letter)
				r.is(fate(s, m), c.want)
				r.is(textOf(m.Draft), letter)
			}
			r.heard(&r.a, "\nC", 1)
			r.is(r.faults(), "[]")
		})
	}
}

func TestChanges(t *testing.T) {
	change := func(n uint32, rest string) string { return "m" + mt.Number(n) + rest }
	insert := func(n uint32, rest string) string { return "i" + mt.Number(n) + rest }
	large := strings.Repeat("0123456789\n", 2<<20)
	for _, c := range []struct {
		changes []string
		want    string
		above   int
	}{
		{[]string{"hA|1\n 2\n\nBcc: 3\r4\r\n|"}, "X: 1/x: 2/X: 3/A: 1/ 2/\tBcc: 3 4//text/", 0},
		{[]string{insert(0, "A|1|")}, "A: 1/X: 1/x: 2/X: 3//text/", 1},
		{[]string{insert(1, "A|1|"), insert(3, "B|1|"), insert(1<<32-1, "C|1|")}, "A: 1/X: 1/B: 1/x: 2/X: 3/C: 1//text/", 0},
		{[]string{change(2, "X|new|"), change(4, "X|4|"), change(1, "Y||")}, "X: 1/X: new/X: 3/X: 4//text/", 0},
		{[]string{change(1, "X||"), change(2, "X||")}, "X: 3//text/", 0},
		{[]string{change(2, "X||"), change(0, "X||")}, "X: 3//text/", 0},
		{[]string{change(1, "X||"), change(1, "X||")}, "X: 3//text/", 0},
		{[]string{insert(0, "X|0|"), change(1, "X||")}, "X: 0/x: 2/X: 3//text/", 1},
		{[]string{"ba\r", "b\nb\n.\rc|"}, "X: 1/x: 2/X: 3//a/b/./c/", 0},
		{[]string{"b"}, "X: 1/x: 2/X: 3//", 0},
		{[]string{"b" + large}, "X: 1/x: 2/X: 3//" + strings.ReplaceAll(large, "\n", "/"), 0},
	} {
		run(t, script{"E": append(c.changes, "c")}, func(r *rig) {
			_, m := r.send("X: 1\r\nx: 2\r\nX: 3\r\n\r\ntext\r\n")
			r.is(strings.ReplaceAll(textOf(m.Draft), "\r\n", "/"), c.want)
			r.is(m.Above, c.above)
		})
	}
}

func TestNextFilterSeesChanges(t *testing.T) {
	run(t, script{"O": {mt.Options(6, 0x100000)}, "R<p": {"r"}, "E": {"hA|tight|", "bnew", "a"}}, func(r *rig) {
		_, m := r.send("\r\n")
		r.is(textOf(m.Draft), "A:tight\r\n\r\nnew\r\n")
		r.heard(&r.b, "R<p", 0)
		r.heard(&r.b, "LA|tight|", 1)
		r.heard(&r.b, "Bnew", 1)
	})
}

// Bound on the answers of a milter: packets of 1 MiB, and 16 MiB for an answer. A new body goes to a file of twice the
// message and 64 MiB. Beyond the bound, the milter has failed.
func TestFailures(t *testing.T) {
	for _, c := range []struct {
		script script
		fault  string
		takes  time.Duration
	}{
		{script{"O": {mt.Hang}}, "new connection in time", defaultConnect},
		{script{"O": {mt.Raw + "220 mx ESMTP\r\n"}}, "not the milter protocol", 0},
		{script{"R<q": {mt.Hang}}, "recipient in time", defaultCommand},
		{script{"E": {"bnew", mt.Hang}}, "content in time", defaultContent},
		{script{"M": slices.Repeat([]string{"p", mt.Sleep}, 99)}, "sender in time", maxProgress * defaultCommand},
		{script{"E": {"hA|1|", mt.Close}}, "closed the connection", 0},
		{script{"M": {mt.Raw + mt.Number(0) + "c"}}, "not the milter protocol", 0},
		{script{"M": {"y250 fine|"}}, "invalid SMTP code", 0},
		{script{"E": slices.Repeat([]string{"hA|" + strings.Repeat("x", 1<<19) + "|"}, 40)}, "does not end", 0},
		{script{"E": {"hA|1|", "bnew", "+<a b>|", "a"}}, "bad recipient", 0},
		{script{"E": {"-p@x.test|", "e<\"a\r\n\"@x.test>|", "a"}}, "bad sender", 0},
		{script{"E": {"hA: B|1|", "a"}}, `the name "A: B"`, 0},
	} {
		for policy, want := range map[string]string{"tempfail": unavailable, "accept": passes, "refuse": "milter a: 550 5.7.1", "quarantine": "not filtered: milter a failed: "} {
			run(t, c.script, func(r *rig) {
				r.configure(policy)
				s := r.session()
				began := time.Now()
				m := r.begin(s, letter)
				if got := fate(s, m); !strings.HasPrefix(got, want) || !strings.Contains(fmt.Sprint(r.faults()), c.fault) {
					r.Fatalf("%s, %s: %s; %s", c.fault, policy, got, r.faults())
				}
				r.is(time.Since(began), c.takes)
				r.is(textOf(m.Draft), letter)
				r.a.Follow(nil)
				r.is(fate(s, r.begin(s, letter)), passes)
				r.is(r.faults(), "[]")
			})
		}
	}
}

// Otherwise a client could wait until the filter has hung up, and pass unseen.
func TestClosedConnectionIsOpenedAgain(t *testing.T) {
	run(t, script{"E": {"d"}}, func(r *rig) {
		r.configure("accept")
		s := r.session()
		m := r.begin(s, letter)
		r.a.Restart()
		r.is(fate(s, m), "discarded by milter a")
		r.heard(&r.a, "\nR<", 4)
	})
}

func TestOwnFaultsLetNothingPass(t *testing.T) {
	run(t, script{"E": {"b" + strings.Repeat("x", 1<<20), mt.Hang}}, func(r *rig) {
		r.configure("accept")
		s := r.session()
		m := r.begin(s, letter)
		m.Folder = r.TempDir() + "/missing"
		r.is(fate(s, m), unavailable)

		ctx, stop := context.WithTimeout(r.Context(), time.Second)
		defer stop()
		s = NewSession(ctx, r.set.Of(virtualServer), Client{})
		r.is(fate(s, r.begin(s, letter)), unavailable)
		r.is(r.faults(), "[]")
	})
}

func TestProbes(t *testing.T) {
	run(t, script{"O": {mt.Close}}, func(r *rig) {
		go r.set.Run(r.Context())
		time.Sleep(2*probeDown + time.Second)
		r.is(r.faults(), "[milter a: it closed the connection]")
		r.a.Follow(script{"E": {mt.Hang}})
		time.Sleep(2 * probeDown)
		r.is(r.faults(), "[]")
		r.send(letter)
		time.Sleep(2 * probeIdle)
		r.is(r.faults(), "[milter a: no answer about the content in time]")
	})
}

// Whatever a filter says, the message keeps its form and replies stay lines.
func FuzzAnswers(f *testing.F) {
	f.Add("", "hA|1\n\n2|", "m|||\x01X||", "a", "")
	f.Add("|||\x02i j|", "bx\ry", "2<a@x.test>|ORCPT=rfc822;a|", "y550-5.7.1 a\r\n550 b|", "\x00\x00\x00\x01p")
	f.Fuzz(func(t *testing.T, macros, a, b, c, raw string) {
		run(t, script{"O": {mt.Options(6, 0) + macros}, "E": {mt.Raw + raw, a, b, c, mt.Close}}, func(r *rig) {
			got, m := r.send(letter)
			text := textOf(m.Draft)
			r.is(r.draft(text).Header, m.Draft.Header)
			if strings.ContainsAny(got+strings.ReplaceAll(text, "\r\n", ""), "\r\n\x00") {
				r.Fatalf("%q, %q", got, text)
			}
		})
	})
}
