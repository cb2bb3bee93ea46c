package vserver

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/xdg-go/scram"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
)

// guarded allows an address 4 wrong passwords, and so an account 20.
const guarded = `, authentication: {basicInClear: true}, protocol: {xclientNetworks: [127.0.0.0/8]},
  limits: {maxAuthFailuresPerAddress: 4, authFailureDelay: 1ms}`

// from connects as a client at an address.
func (s *site) from(address string) *typist {
	s.t.Helper()
	p := s.connect()
	p.begin()
	p.say("XCLIENT ADDR="+address, "220")
	p.begin()
	return p
}

// proof begins SCRAM and gives the line that would prove the password.
func (p *typist) proof(user, password string) string {
	p.t.Helper()
	client, err := scram.SHA256.NewClient(user, password, "")
	if err != nil {
		p.t.Fatal(err)
	}
	talk := client.NewConversation()
	first, _ := talk.Step("") // fails only without random numbers
	challenge := p.say("AUTH SCRAM-SHA-256 "+b64(first), "334 ")
	text, _ := base64.StdEncoding.DecodeString(challenge[len("334 "):]) // Step refuses what is left of bad base64
	last, err := talk.Step(string(text))
	if err != nil {
		p.t.Fatal(err)
	}
	return b64(last)
}

// atOnce opens n dialogues up to their last line, sends all those lines, and counts the codes of the replies.
func atOnce(n int, open func(i int) (p *typist, last string)) string {
	clients := make([]*typist, n)
	lines := make([]string, n)
	for i := range n {
		clients[i], lines[i] = open(i)
	}
	for i, p := range clients {
		io.WriteString(p.conn, lines[i]+"\r\n")
	}
	codes := map[string]int{}
	for _, p := range clients {
		codes[p.reply()[:3]]++
	}
	return fmt.Sprint(codes)
}

func TestOpenDialoguesShareTheLimit(t *testing.T) {
	for name, begin := range map[string]func(*typist) string{
		"PLAIN": func(p *typist) string { p.say("AUTH PLAIN", "334"); return plain("alice", p.conn.LocalAddr().String()) },
		"LOGIN": func(p *typist) string { p.say("AUTH LOGIN "+b64("alice"), "334"); return b64("wrong") },
		"SCRAM": func(p *typist) string { return p.proof("alice", "wrong") },
	} {
		s := newSite(t, guarded, accounts)
		got := atOnce(12, func(int) (*typist, string) {
			p := s.from("192.0.2.1")
			return p, begin(p)
		})
		want := "map[454:8 535:4]"
		if name == "SCRAM" {
			want = "map[454:10 535:2]"
		}
		if got != want {
			t.Errorf("%s: %s", name, got)
		}
	}
}

// A webmail host signs in many times at once.
func TestRightPasswordsAtOnceAllPass(t *testing.T) {
	s := newSite(t, guarded, accounts)
	got := atOnce(30, func(int) (*typist, string) { return s.from("192.0.2.1"), "AUTH PLAIN " + plain("alice", "s3cret") })
	if got != "map[235:30]" {
		t.Error(got)
	}
}

func TestVirtualServersCountTogether(t *testing.T) {
	s := newSite(t, guarded, accounts+"---\nkind: VirtualServer\nname: second\nspec: {server: paris-1, bindings: ['127.0.0.2:0']"+guarded+"}\n")
	for i, want := range []string{"535", "535", "535", "535", "454", "454"} {
		p := dial(t, s.set.Addresses()[i%2].Addr.String())
		p.begin()
		p.say("XCLIENT ADDR=192.0.2.1", "220")
		p.begin()
		p.say("AUTH PLAIN "+plain(fmt.Sprint("user", i), "wrong"), want)
	}
}

func TestGuessesDoNotStopANodeAtTheSameAddress(t *testing.T) {
	s := newSite(t, guarded, accounts)
	p := s.connect()
	p.begin()
	for i, want := range []string{"535", "535", "535", "535", "454"} {
		p.say("AUTH PLAIN "+plain("alice", fmt.Sprint("wrong", i)), want)
	}
	node := s.connect()
	node.startTLS(serial(t, nodeSerial))
	node.say("AUTH EXTERNAL =", "235")
}

func TestGuessesAreCountedByAccount(t *testing.T) {
	s := newSite(t, guarded, accounts+"---\nkind: Account\nname: bob\nspec: {password: s3cret}\n")
	try := func(address, user, password, want string) {
		t.Helper()
		s.from(address).say("AUTH PLAIN "+plain(user, password), want)
	}
	const home, hotel, train = "198.51.100.1", "198.51.100.2", "198.51.100.3"
	try(home, "alice", "s3cret", "235")

	// A few addresses cannot lock Alice out anywhere, not even after a slip of her finger.
	for i, want := range []string{"535", "535", "535", "535", "454"} {
		try("192.0.2.1", "alice", fmt.Sprint("wrong", i), want)
	}
	for i, want := range []string{"535", "535", "454"} {
		try("192.0.2.2", "ALICE", fmt.Sprint("wrong", i), want)
	}
	try(hotel, "alice", "s3crte", "535")
	try(hotel, "alice", "s3cret", "235")

	// Many addresses get the 13 guesses that are left, and an unknown name is answered by the same rule.
	for n, c := range [][2]string{{"alice", "map[454:17 535:13]"}, {"nobody", "map[454:10 535:20]"}} {
		got := atOnce(30, func(i int) (*typist, string) {
			return s.from(fmt.Sprint("203.0.113.", 100*n+i)), "AUTH PLAIN " + plain(c[0], "wrong")
		})
		if got != c[1] {
			t.Errorf("%s: %s, want %s", c[0], got, c[1])
		}
	}
	try(train, "alice", "s3cret", "454 4.7.0 Too many failed attempts for this account")
	try(train, "bob", "s3cret", "235")
	try(home, "alice", "s3cret", "235")
	try(hotel, "alice", "s3cret", "235")
}

func TestWrongProofIsLoggedAsAWrongPassword(t *testing.T) {
	core, logged := observer.New(zap.InfoLevel)
	s := newSite(t, guarded, accounts, func(d *Deps) { d.Logger = zap.New(core) })
	p := s.from("192.0.2.1")
	p.say(p.proof("alice", "wrong"), "535")
	failed := logged.FilterMessage("smtp_auth_failed").All()
	if len(failed) != 1 || failed[0].ContextMap()["account"] != "alice" || strings.Contains(fmt.Sprint(logged.All()), "smtp_session_failed") {
		t.Errorf("%+v", logged.All())
	}
}

func TestSessionLogNamesTheClient(t *testing.T) {
	core, logged := observer.New(zap.InfoLevel)
	s := newSite(t, guarded, accounts, func(d *Deps) { d.Logger = zap.New(core) })
	s.from("192.0.2.1").say("AUTH PLAIN "+plain("alice", "wrong"), "535")
	failed := logged.FilterMessage("smtp_auth_failed").All()
	if len(failed) != 1 || !strings.HasPrefix(fmt.Sprint(failed[0].ContextMap()["client"]), "192.0.2.1:") {
		t.Errorf("%+v", logged.All())
	}
}

// A repeated password counts once. The guard knows it again by a hash with a random key.
func TestStalePasswordLocksOutNobodyElse(t *testing.T) {
	const office = "192.0.2.1"
	for name, stale := range map[string]func(*typist) string{
		"PLAIN":            func(*typist) string { return "AUTH PLAIN " + plain("alice", "stale") },
		"LOGIN":            func(p *typist) string { p.say("AUTH LOGIN "+b64("alice"), "334"); return b64("stale") },
		"SCRAM":            func(p *typist) string { return p.proof("alice", "stale") },
		"deleted account":  func(*typist) string { return "AUTH PLAIN " + plain("scanner", "stale") },
		"another identity": func(*typist) string { return "AUTH PLAIN " + b64("scanner\x00alice\x00s3cret") },
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t, guarded, accounts)
			for i := range 25 { // more than the limits of the address and of the account
				want := ""
				if i >= 4 {
					want = "454 4.7.0 Too many repeats"
				}
				p := s.from(office)
				p.say(stale(p), want)
			}
			s.from(office).say("AUTH PLAIN "+plain("alice", "s3cret"), "235")
			s.from("192.0.2.2").say("AUTH PLAIN "+plain("alice", "s3cret"), "235")

			// The repeats have earned the address no further guesses.
			got := atOnce(8, func(i int) (*typist, string) {
				return s.from(office), "AUTH PLAIN " + plain("alice", fmt.Sprint("guess", i))
			})
			if want := cmp.Or(map[string]string{"SCRAM": "map[454:6 535:2]"}[name], "map[454:5 535:3]"); got != want {
				t.Errorf("%s, want %s", got, want)
			}
		})
	}
}
